// A real temporary folder that tracks which of its data has been synced.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <libraft/types.hpp>
#include "core/random.hpp"
#include "sim/sandbox/image.hpp"

namespace raft::sandbox {

/// A temporary folder that simulates crashes. A sync of one of its files is intercepted: it only
/// records the synced content, and does not reach the real disk. Any thread may change the files.
/// Errors of the real disk are thrown as exceptions.
class Folder {
 public:
  /// Creates a folder with the contents of `image`. If `loses` is set, power cuts lose unsynced
  /// data. If `tears` is also set, an unsynced append may keep its full length but end in zeros.
  Folder(const Image& image, bool loses, std::uint64_t seed, bool tears = false);
  /// Removes the folder.
  ~Folder();
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;

  const std::string& path() const { return path_; }
  /// Returns the folder's contents after a simulated power cut, with a random loss of unsynced
  /// data.
  Image after_power_cut();
  /// Returns the state that a killed process leaves: all data is there, but some is still unsynced.
  Image after_kill();

  /// Runs `call` and simulates a power cut at a random point in it: just before a sync or rename,
  /// or at the end. Returns the resulting files, or nullopt if the end was chosen.
  ///
  /// `at_cut` lets the caller record its own state at the cut. It may run several times, because a
  /// later point can replace the one chosen so far (reservoir sampling). Only its last run matches
  /// the returned files. While it runs, syncs and renames block in all folders.
  std::optional<Image> after_power_cut_in(const std::function<void()>& call,
                                          const std::function<void()>& at_cut = {});

  // --- for system_calls.cpp ---
  // Records a sync. Returns false if the descriptor belongs to no Folder.
  static bool sync(int descriptor);
  /// Simulates syncfs(descriptor), or sync() if `descriptor` is nullopt. sync() syncs all Folders.
  /// syncfs() syncs the Folder that contains the descriptor's file or, if there is none, all
  /// Folders on that file system. Returns whether any Folder was synced.
  static bool sync_all(std::optional<int> descriptor);
  /// Runs the rename `real`, and treats it as a possible point for a simulated power cut. The
  /// destination `to` is relative to the descriptor `base`, as in renameat().
  static int rename(int base, const char* to, const std::function<int()>& real);

 private:
  class File;
  struct Name {
    Kind kind = Kind::file;
    std::shared_ptr<File> file;
    Bytes target;
  };
  using Names = std::map<std::string, Name>;

  static Folder* holding(const std::string& path);
  Names list();
  std::shared_ptr<File> file_behind(int descriptor);
  static Items written_items(const Names& names);
  Items settled_items(const Names& names);
  Items with_synced_names();
  Image cut();
  void step();
  void sync_names();
  void sync_everything();

  // One mutex guards the fields of all folders.
  std::string path_;
  bool loses_;
  bool tears_;
  core::Random random_;
  /// Tracked files by inode number. A file is tracked if it has a directory entry, had one at the
  /// last sync, or is in `unnamed_`.
  std::map<std::uint64_t, std::weak_ptr<File>> files_;
  /// The most recent files that were synced without a directory entry. They are kept because an
  /// O_TMPFILE file may be linked into the folder later.
  std::deque<std::shared_ptr<File>> unnamed_;
  Names synced_names_;
  /// The folder's contents after a power cut that undoes a killed process's unsynced creations,
  /// renames and removals. Set only if the folder was created from an after_kill() image. Cleared
  /// once the directory entries are synced.
  std::optional<Items> inherited_;
  std::uint64_t syncs_ = 0;
  /// Counts the syncs and renames during a call of after_power_cut_in(). Nullopt outside that call.
  std::optional<std::uint64_t> steps_;
  std::function<void()> at_cut_;
  std::optional<Image> drawn_;
};

}  // namespace raft::sandbox
