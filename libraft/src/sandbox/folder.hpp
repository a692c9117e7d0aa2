// A real temporary folder that knows what was synced in it.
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

/// Syncs of its files do not reach the disk: the folder records what they cover. Any thread may
/// change the files. Errors of the real disk are thrown.
class Folder {
 public:
  /// Begins with `image`. `loses`: whether power cuts take unsynced data; `tears`: see settle().
  Folder(const Image& image, bool loses, std::uint64_t seed, bool tears = false);
  /// Removes the folder.
  ~Folder();
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;

  const std::string& path() const { return path_; }
  /// Draws what a power cut would leave now.
  Image after_power_cut();
  /// What the next process finds if this one is killed now: everything, but not all of it synced.
  Image after_kill();

  /// Draws what a power cut would leave before one of the syncs and renames that `call` causes.
  /// Absent: the draw fell on the end of the call. `at_cut` is called at each moment that is
  /// drawn, last at that of the result; no sync or rename of any folder proceeds meanwhile.
  std::optional<Image> after_power_cut_in(const std::function<void()>& call,
                                          const std::function<void()>& at_cut = {});

  // --- for system_calls.cpp ---
  /// False: the descriptor belongs to no folder.
  static bool sync(int descriptor);
  /// Syncs all files of the folder that a descriptor belongs to. With another descriptor of the
  /// same file system, or with none, that is every folder. False: no folder is concerned.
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
  /// By inode, while they have a name now or had one at the last sync, or are in `unnamed_`.
  std::map<std::uint64_t, std::weak_ptr<File>> files_;
  /// The last files that were synced without a name: one of O_TMPFILE gets it later.
  std::deque<std::shared_ptr<File>> unnamed_;
  Names synced_names_;
  std::optional<Items> inherited_;  ///< Image::with_synced_names, until the first sync.
  std::uint64_t syncs_ = 0;
  std::optional<std::uint64_t> steps_;  ///< So far in after_power_cut_in(); absent outside it.
  std::function<void()> at_cut_;
  std::optional<Image> drawn_;
};

}  // namespace raft::sandbox
