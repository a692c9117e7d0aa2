// A disk that never fails, for the fuzz targets: files and an engine in memory.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/file_system.hpp"
#include "storage/kv_engine.hpp"
#include "util/crc32c.hpp"

namespace raft::fuzz {

/// Ends the file with the right checksum, so that what the checksum guards is tested too. Every
/// eighth size stays as it is.
inline Bytes mend_checksum(Bytes file, Bytes (*encode)(std::uint32_t crc)) {
  constexpr std::size_t crc_bytes = 4;
  if (file.size() < crc_bytes || file.size() % 8 == 0) return file;
  file.resize(file.size() - crc_bytes);
  return file + encode(util::crc32c(file));
}

class MemoryFiles final : public storage::FileSystem {
 public:
  std::map<std::string, Bytes> files;

  Result<std::unique_ptr<Writer>> create(const std::string& name) override {
    files[name].clear();
    return reopen(name);
  }
  Result<std::unique_ptr<Writer>> reopen(const std::string& name) override {
    return std::unique_ptr<Writer>(std::make_unique<FileWriter>(files.at(name)));
  }
  Result<Bytes> read(const std::string& name, std::uint64_t offset,
                     std::size_t max) const override {
    const auto found = files.find(name);
    if (found == files.end()) return Error{Errc::corrupt, name + " is not there"};
    return found->second.substr(std::min<std::uint64_t>(offset, found->second.size()), max);
  }
  Result<void> rename(const std::string& from, const std::string& to) override {
    files[to] = std::move(files.at(from));
    files.erase(from);
    return {};
  }
  Result<void> remove(const std::string& name) override {
    files.erase(name);
    return {};
  }
  Result<void> sync_folder() override { return {}; }
  Result<std::vector<std::string>> list() const override {
    std::vector<std::string> names;
    for (const auto& [name, content] : files) names.push_back(name);
    return names;
  }
  Result<std::uint64_t> size(const std::string& name) const override {
    const auto found = files.find(name);
    if (found == files.end()) return Error{Errc::corrupt, name + " is not there"};
    return std::uint64_t{found->second.size()};
  }
  std::uint64_t free_bytes() const override { return ~std::uint64_t{0}; }
  std::string path_of(const std::string& name) const override { return name; }

 private:
  class FileWriter final : public Writer {
   public:
    explicit FileWriter(Bytes& file) : file_(file) {}
    Result<void> append(BytesView bytes) override {
      file_.append(bytes);
      return {};
    }
    Result<void> sync() override { return {}; }

   private:
    Bytes& file_;
  };
};

/// Is filled by hand and only read.
class MemoryEngine final : public storage::KvEngine {
 public:
  std::map<Bytes, Bytes, std::less<>> values;

  Result<void> write(const storage::KvBatch&, bool) override { return Errc::storage_failed; }
  Result<std::optional<Bytes>> get(BytesView key) const override {
    const auto found = values.find(key);
    if (found == values.end()) return std::optional<Bytes>{};
    return std::optional(found->second);
  }
  Result<void> scan(const storage::KeyRange& range, const Visit& visit) const override {
    auto at = values.upper_bound(std::max(range.first, range.from));
    if (at != values.begin() && std::prev(at)->first >= range.first) --at;
    for (; at != values.end() && at->first < range.last; ++at) {
      if (!visit(at->first, at->second)) break;
    }
    return {};
  }
  Result<void> resume() override { return {}; }
};

}  // namespace raft::fuzz
