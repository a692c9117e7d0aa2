// A renamed folder stands for a disk that is mounted late, since only root could mount one.
#pragma once

#include <filesystem>
#include <map>
#include <string>

namespace raft::late_folder {

using Times = std::map<std::filesystem::path, std::filesystem::file_time_type>;

/// When the folder and each file in it were last changed.
inline Times times_in(const std::string& folder) {
  Times times{{folder, std::filesystem::last_write_time(folder)}};
  for (const auto& file : std::filesystem::recursive_directory_iterator(folder)) {
    if (!file.is_symlink()) times[file.path()] = file.last_write_time();
  }
  return times;
}

/// Puts `disk` in the place of `point`, which becomes POINT.hidden. Returns the disk's times.
inline Times arrive(const std::string& disk, const std::string& point) {
  Times times;
  for (const auto& [path, time] : times_in(disk)) {
    times[point + path.native().substr(disk.size())] = time;
  }
  std::filesystem::rename(point, point + ".hidden");
  std::filesystem::rename(disk, point);
  return times;
}

}  // namespace raft::late_folder
