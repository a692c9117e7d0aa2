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
#include "sandbox/image.hpp"

namespace raft::sandbox {

/// A sync of a file in this folder does not reach the disk; the folder only records the synced
/// content. Any thread may change the files. Errors of the real disk are thrown as exceptions.
class Folder {
 public:
  /// Fills a new folder from `image`. If `loses` is set, power cuts lose unsynced data. For
  /// `tears`, see settle().
  Folder(const Image& image, bool loses, std::uint64_t seed, bool tears = false);
  /// Removes the folder.
  ~Folder();
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;

  const std::string& path() const { return path_; }
  /// Returns a random state that a power cut could leave now.
  Image after_power_cut();
  /// Returns the state that a killed process leaves: all data is there, but some is still unsynced.
  Image after_kill();

  /// Runs `call`, and returns the state after a power cut just before a randomly chosen sync or
  /// rename in it. Returns nothing if the end of the call was chosen instead. `at_cut` runs at each
  /// provisional choice, so its last run belongs to the result. While it runs, the syncs and
  /// renames of all folders wait.
  std::optional<Image> after_power_cut_in(const std::function<void()>& call,
                                          const std::function<void()>& at_cut = {});

  // --- for system_calls.cpp ---
  // Records a sync. Returns false if the descriptor belongs to no Folder.
  static bool sync(int descriptor);
  /// Syncs all files of the Folder that contains `descriptor`. If no Folder contains it, syncs all
  /// Folders on its file system; without a descriptor, all Folders. Returns whether any was synced.
  static bool sync_all(std::optional<int> descriptor);
  /// `to` is relative to the descriptor `base`, as for renameat().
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
  /// The files by inode: those that have a name, had one at the last sync, or are in `unnamed_`.
  std::map<std::uint64_t, std::weak_ptr<File>> files_;
  /// The latest files that were synced while they had no name. An O_TMPFILE file is linked later.
  std::deque<std::shared_ptr<File>> unnamed_;
  Names synced_names_;
  /// The initial image's `with_synced_names`. The first sync clears it.
  std::optional<Items> inherited_;
  std::uint64_t syncs_ = 0;
  /// The number of syncs and renames so far in after_power_cut_in(). Absent outside that call.
  std::optional<std::uint64_t> steps_;
  std::function<void()> at_cut_;
  std::optional<Image> drawn_;
};

}  // namespace raft::sandbox
