// What a crash would leave of a database that is still open.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <system_error>
#include <utility>

namespace raft {

/// Copies the folder as it is at one instant. RocksDB writes and deletes files in the background,
/// so a copy counts only if no file has changed meanwhile.
inline void copy_as_crashed(const std::filesystem::path& from, const std::filesystem::path& to) {
  namespace fs = std::filesystem;
  const auto list = [&] {
    std::map<fs::path, std::pair<std::uintmax_t, fs::file_time_type>> files;
    for (const auto& file : fs::recursive_directory_iterator(from)) {
      if (file.is_regular_file()) files[file.path()] = {file.file_size(), file.last_write_time()};
    }
    return files;
  };
  for (;;) {
    fs::remove_all(to);
    fs::create_directory(to, from);
    try {
      const auto before = list();
      fs::copy(from, to, fs::copy_options::recursive);
      if (list() == before) return;
    } catch (const fs::filesystem_error& error) {
      if (error.code() != std::errc::no_such_file_or_directory) throw;
    }
  }
}

}  // namespace raft
