// The files of a node in its data directory, for a program that checks or replaces that node.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include <libraft/abi.hpp>
#include <libraft/error.hpp>

namespace raft {

/// All calls block. The directory need not exist.
class LIBRAFT_STD_ABI NodeFiles {
 public:
  /// `own_names`: the files and folders that the program keeps there, such as a disk map.
  explicit NodeFiles(std::string directory, const std::vector<std::string>& own_names = {});

  /// The entries that keep the directory from being empty. Empty folders do not count, nor what a
  /// new volume has, nor what set_aside() has left.
  std::vector<std::string> used_names() const;
  /// Whether one of those entries is the node's.
  bool has_data() const;
  /// Finds a node's directory just above or anywhere within this one, if this one is no node's.
  std::optional<std::string> find_misplaced() const;

  /// The paths of the node's files and folders, present or not, with the log first.
  std::vector<std::string> paths() const;
  /// The files without which a node that has run before does not start.
  std::vector<std::string> vital_paths() const;
  std::string snapshots_path() const;

  /// Moves the files of a stopped node into a new folder "replaced-LABEL", and returns its path. A
  /// mount point or a link stays: its files move into such a folder on its own disk. After a crash
  /// no node starts on the rest, and the call may be repeated. Errors: invalid_argument (no
  /// permission), storage_full, storage_failed.
  Result<std::string> set_aside(const std::string& label) const;
  /// Whether set_aside() can move all files, and the disks of a new node are mounted. Changes
  /// nothing.
  Result<void> check_set_aside() const;
  /// The folders that set_aside() has made, by descending label.
  std::vector<std::string> set_aside_folders() const;

 private:
  bool is_of_node(const std::string& name) const;

  std::string directory_;
  std::vector<std::string> names_;
};

}  // namespace raft
