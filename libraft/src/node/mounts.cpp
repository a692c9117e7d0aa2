#include "node/mounts.hpp"

#include <mntent.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <system_error>

#include "util/printable.hpp"

namespace raft::node {
namespace mounts {
namespace {

namespace fs = std::filesystem;

fs::path without_last_slash(const fs::path& path) {
  const fs::path normal = path.lexically_normal();
  return normal.has_filename() ? normal : normal.parent_path();
}

// Returns the number of the line of each mount point. The listed paths are not looked at, because
// one on a dead file server would hang.
std::map<fs::path, int> lines_by_mount_point(const std::string& fstab) {
  std::map<fs::path, int> numbers;
  std::ifstream lines(fstab);
  int number = 0;
  for (std::string line; std::getline(lines, line);) {
    ++number;
    line += '\n';
    const std::unique_ptr<FILE, int (*)(FILE*)> stream(::fmemopen(line.data(), line.size(), "r"),
                                                       &std::fclose);
    std::string fields(line.size() + 1, '\0');
    mntent entry{};
    if (stream && ::getmntent_r(stream.get(), &entry, fields.data(),
                                static_cast<int>(fields.size())) != nullptr) {
      numbers.emplace(without_last_slash(entry.mnt_dir), number);
    }
  }
  return numbers;
}

// Follows links, also one whose target is missing because its disk is.
fs::path real_path_of(fs::path path) {
  constexpr int links_max = 40;
  std::error_code ignored;
  for (int links = 0; links < links_max; ++links) {
    fs::path link = path;
    while (link.has_relative_path() && !fs::is_symlink(link, ignored)) link = link.parent_path();
    if (!link.has_relative_path()) break;
    const fs::path folder = fs::weakly_canonical(link.parent_path(), ignored);
    path = without_last_slash(folder / fs::read_symlink(link, ignored) /
                              path.lexically_relative(link));
  }
  return path;
}

Error not_mounted(const std::string& path, const std::string& fstab, int line,
                  const fs::path& point) {
  return {Errc::stopped, path + " is on the disk of line " + std::to_string(line) + " of " + fstab +
                             ", which is not mounted; run mount " +
                             util::shell_word(point.native()) + ", or delete that line"};
}

}  // namespace
}  // namespace mounts

// rename(2) compares the mounts before it looks for the file. It needs neither /proc nor a right.
bool is_mount_point(const std::string& folder) {
  const std::string absent = "/.no-such-file";
  return std::rename((folder + absent).c_str(), (folder + "/.." + absent).c_str()) != 0 &&
         errno == EXDEV;
}

Result<void> check_mounted(const std::string& path, const std::string& fstab) {
  const auto listed = mounts::lines_by_mount_point(fstab);
  const std::filesystem::path given = mounts::without_last_slash(path);
  for (std::filesystem::path folder : {given, mounts::real_path_of(given)}) {
    const auto is_listed = [&](const auto& line) {
      const std::filesystem::path rest = folder.lexically_relative(line.first);
      return line.first.has_relative_path() && !rest.empty() && *rest.begin() != "..";
    };
    if (std::ranges::none_of(listed, is_listed)) continue;
    // What lies above a mounted disk does not matter.
    for (; folder.has_relative_path() && !is_mount_point(folder); folder = folder.parent_path()) {
      const auto line = listed.find(folder);
      if (line != listed.end()) return mounts::not_mounted(path, fstab, line->second, folder);
    }
  }
  return {};
}

}  // namespace raft::node
