// A log's database on real files, for tests that damage them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include "log_samples.hpp"
#include "storage/rocks/rocks_engine.hpp"

namespace raft::real_log {

inline Result<std::unique_ptr<storage::RocksEngine>> open_log(const std::string& folder) {
  storage::RocksOptions options;
  options.folder = folder;
  options.write_buffer_bytes = std::size_t{256} << 10;
  return storage::RocksEngine::open(options);
}

/// The file with the highest number whose name has this part.
inline std::filesystem::path newest(const std::string& folder, const std::string& part) {
  std::filesystem::path found;
  for (const auto& file : std::filesystem::directory_iterator(folder)) {
    const std::string name = file.path().filename();
    if (name.find(part) == std::string::npos || name.ends_with(".trash")) continue;
    found = std::max(found, file.path());
  }
  REQUIRE_FALSE(found.empty());
  return found;
}

inline Bytes content_of(const std::filesystem::path& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}

inline void overwrite(const std::filesystem::path& path, const Bytes& content) {
  REQUIRE(std::ofstream(path, std::ios::binary) << content << std::flush);
}

inline void flip_bit(const std::filesystem::path& path, std::uintmax_t offset) {
  Bytes content = content_of(path);
  content.at(offset) = static_cast<char>(content.at(offset) ^ 0x80);
  overwrite(path, content);
}

}  // namespace raft::real_log
