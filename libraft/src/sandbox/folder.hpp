// A real temporary folder that knows what was synced in it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <libraft/types.hpp>
#include "core/random.hpp"

namespace raft::sandbox {

enum class Kind : std::uint8_t { file, folder, link };

/// The contents of a folder, by relative path.
struct Image {
  struct Item {
    Kind kind = Kind::file;
    Bytes content;  ///< Of a symbolic link: its target.
  };
  std::map<std::string, Item> items;
  bool has_lost = false;  ///< A power cut has taken something.
};

/// Syncs of its files do not reach the disk: the folder records what they cover. Any thread may
/// change the files. Errors of the real disk are thrown.
class Folder {
 public:
  /// Begins with `image`, all of it synced. `loses`: whether power cuts take unsynced data.
  Folder(const Image& image, bool loses, std::uint64_t seed);
  /// Removes the folder.
  ~Folder();
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;

  const std::string& path() const { return path_; }
  /// Draws what a power cut would leave now.
  Image after_power_cut();

  /// Draws what a power cut would leave before one of the syncs and renames that `call` causes.
  /// Absent: the draw fell on the end of the call.
  std::optional<Image> after_power_cut_in(const std::function<void()>& call);

  // --- for system_calls.cpp ---
  /// False: the descriptor belongs to no folder.
  static bool sync(int descriptor);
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
  Image cut();
  void step();

  // One mutex guards the fields of all folders.
  std::string path_;
  bool loses_;
  core::Random random_;
  /// By inode, while they have a name now or had one at the last sync.
  std::map<std::uint64_t, std::weak_ptr<File>> files_;
  Names synced_names_;
  std::uint64_t syncs_ = 0;
  std::optional<std::uint64_t> steps_;  ///< So far in after_power_cut_in(); absent outside it.
  std::optional<Image> drawn_;
};

}  // namespace raft::sandbox
