// A folder that is opened once, so that no write reaches a disk which is mounted there later.
#pragma once

#include <memory>
#include <string>

#include <libraft/error.hpp>
#include "util/log.hpp"

namespace raft::storage {

/// A path that leads to an open folder while its descriptor is open, whatever is mounted or
/// renamed. On a system without /proc it is `path`, by which the folder was opened.
std::string pinned_path(int folder, const std::string& path);

/// Copies share one descriptor. Any thread.
class OpenFolder {
 public:
  /// Errors: data_missing if the path leads nowhere; storage_full, storage_failed.
  static Result<OpenFolder> open(const std::string& path);
  /// First makes the folder as make_private_folder() does.
  static Result<OpenFolder> make(const std::string& path);
  /// The same for a name in this folder, which may be a mount point or a link.
  Result<OpenFolder> open_within(const std::string& name) const;
  Result<OpenFolder> make_within(const std::string& name) const;

  /// The path by which the folder was opened, for messages.
  const std::string& path() const { return path_; }
  /// Its pinned_path(). Once all copies are gone, that may lead to any other folder.
  const std::string& pinned() const { return pinned_; }

  /// These replace pinned() by path() in a text, in an error, and in each line of a log.
  std::string shown(std::string text) const;
  template <class Value>
  Result<Value> shown(Result<Value> result) const {
    if (result) return result;
    return Error{result.code(), shown(result.error().detail), result.error().cause};
  }
  util::Log shown(util::Log log) const;

  /// Errors: stopped if path() now names another folder. A path that cannot be followed is no
  /// error, and neither is an empty folder in place of a deleted one.
  Result<void> check_path() const;
  /// Whether the folder is still where path() leads, even if a mount hides it there.
  bool is_in_place() const;
  bool is_deleted() const;

  /// Reserves the folder for one database until the last copy is gone. False: it is taken. RocksDB
  /// recognizes the databases of its own process by their paths, and pinned() differs for each.
  bool try_lock() const;
  /// Takes all rights from other users. In a folder that is shared or belongs to another user, the
  /// database's files get mode 0600 instead.
  void hide_from_others() const;

 private:
  struct Descriptor;

  OpenFolder(std::shared_ptr<const Descriptor> descriptor, std::string path);
  static Result<OpenFolder> open_as(const std::string& place, std::string path);

  std::shared_ptr<const Descriptor> descriptor_;
  std::string path_;
  std::string pinned_;
};

/// Creates a missing file with mode 0600 if other users may enter its folder. RocksDB would create
/// it with mode 0644.
void create_private_if_exposed(const std::string& file);

}  // namespace raft::storage
