#include "storage/rocks/manifest_summary.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include <libraft/bytes.hpp>
#include "storage/rocks/manifest_check.hpp"
#include "storage/rocks/manifest_fields.hpp"
#include "storage/rocks/posix_files.hpp"
#include "storage/rocks/wal_framing.hpp"

namespace raft::storage {
namespace {

using namespace manifest;

constexpr std::uint64_t long_manifest_bytes = std::uint64_t{32} << 20;

// Replays a manifest, and keeps the fields that still apply. A file stays listed until a later
// field deletes it.
class LiveFields {
 public:
  /// Returns false if the record has an unknown field, or contradicts earlier records.
  bool apply(BytesView record) {
    while (!record.empty()) {
      const std::optional<Field> field = take_field(record);
      if (!field || !apply(*field)) return false;
    }
    return true;
  }

  /// Forgets the write-ahead logs that RocksDB will not read. Returns whether there were any.
  bool drop_flushed_wals() {
    const std::uint64_t oldest = settings_[oldest_log_number].numbers[0];
    return std::erase_if(wals_, [&](const auto& wal) { return wal.first < oldest; }) > 0;
  }

  /// Encodes the fields. RocksDB needs each blob file listed before the tables that refer to it.
  Bytes to_manifest() const {
    Bytes settings;
    for (const auto& [tag, field] : settings_) settings += field.bytes;
    Bytes file;
    append_record(file, settings);
    for (const Fields* files : {&blob_files_, &tables_, &wals_}) {
      for (const auto& [number, field] : *files) append_record(file, field.bytes);
    }
    return file;
  }

 private:
  using Fields = std::map<std::uint64_t, Field>;

  bool apply(const Field& field) {
    const auto [first, second] = field.numbers;
    switch (field.tag) {
      case added_table:
        return tables_.emplace(second, field).second;
      case deleted_table: {
        const auto table = tables_.extract(second);
        return table && table.mapped().numbers[0] == first;
      }
      case added_blob_file:
        return blob_files_.emplace(first, field).second;
      case blob_garbage: {
        const auto file = blob_files_.find(first);
        if (file == blob_files_.end() || file->second.numbers[1] < second) return false;
        file->second.bytes += field.bytes;
        file->second.numbers[1] -= second;
        if (file->second.numbers[1] == 0) blob_files_.erase(file);
        return true;
      }
      case added_wal:
        if (first >= oldest_wal_) wals_[first].bytes += field.bytes;
        return true;
      case deleted_wals:
        oldest_wal_ = std::max(oldest_wal_, first);
        wals_.erase(wals_.begin(), wals_.lower_bound(oldest_wal_));
        return true;
      default:  // A numeric setting keeps its highest value, and a string setting its last.
        Field& known = settings_[field.tag];
        if (layout_of(field.tag) == "s" || first >= known.numbers[0]) known = field;
        return true;
    }
  }

  Fields settings_;  ///< Keyed by tag. The maps below are keyed by file number.
  Fields tables_;
  /// The live blob files. In each entry, `bytes` holds the file's added_blob_file field followed by
  /// its blob_garbage fields, and `numbers[1]` counts the file's remaining live blobs.
  Fields blob_files_;
  Fields wals_;
  std::uint64_t oldest_wal_ = 0;
};

class FileInMemory final : public rocksdb::FSSequentialFile {
 public:
  explicit FileInMemory(Bytes content) : content_(std::move(content)) {}

  rocksdb::IOStatus Read(std::size_t bytes, const rocksdb::IOOptions&, rocksdb::Slice* result,
                         char* scratch, rocksdb::IODebugContext*) override {
    *result = {scratch, rest_.copy(scratch, bytes)};
    return Skip(bytes);
  }
  rocksdb::IOStatus Skip(std::uint64_t bytes) override {
    rest_.remove_prefix(std::min<std::uint64_t>(bytes, rest_.size()));
    return rocksdb::IOStatus::OK();
  }

 private:
  const Bytes content_;
  BytesView rest_ = content_;
};

}  // namespace

std::unique_ptr<rocksdb::FSSequentialFile> summarize_manifest(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  const std::string name = path.substr(slash + 1);
  const auto files = PosixFiles::open_present(path.substr(0, slash));
  const Result<std::uint64_t> size = files ? (*files)->size(name) : files.error();
  LiveFields live;
  bool is_known = true;
  const auto apply = [&](BytesView record) { is_known = is_known && live.apply(record); };
  const auto torn = size ? visit_records(**files, name, apply) : size.error();
  if (!torn) return nullptr;
  if (is_known && (live.drop_flushed_wals() || *size >= long_manifest_bytes)) {
    return std::make_unique<FileInMemory>(live.to_manifest());
  }
  if (!*torn) return nullptr;
  Result<Bytes> whole_records = (*files)->read(name, 0, **torn);
  return whole_records ? std::make_unique<FileInMemory>(*std::move(whole_records)) : nullptr;
}

}  // namespace raft::storage
