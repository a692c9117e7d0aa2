// The contents of a folder after a crash.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <libraft/types.hpp>
#include "core/random.hpp"

namespace raft::sandbox {

enum class Kind : std::uint8_t { file, folder, link };

/// The state of a file at its last sync.
struct Synced {
  Bytes content;
  bool was_emptied = false;  ///< The file was truncated to size 0 after that sync.
};

struct Item {
  Kind kind = Kind::file;
  Bytes content;                   ///< For a symbolic link, this is its target.
  std::optional<Synced> synced{};  ///< Absent if all of `content` is synced.
};

/// The contents of a folder, keyed by relative path.
using Items = std::map<std::string, Item>;

struct Image {
  Items items;
  /// Unsynced file creations, renames and removals survive a process kill. A power cut after the
  /// kill can still undo them. This holds the folder's contents with those changes undone. Set only
  /// if the crash was a process kill.
  std::optional<Items> with_synced_names{};
  /// Describes the data lost in a power cut, with one sentence for each file.
  std::vector<std::string> losses{};
};

/// Returns random content that a power cut could leave in a file that now contains `written`. If
/// `tears` is set, an unsynced append may keep its full length but end in zeros.
Bytes settle(const Synced& synced, Bytes written, bool tears, core::Random& random);

/// Compares the files before and after a power cut, for Image::losses.
std::vector<std::string> losses_between(const Items& before, const Items& after);

}  // namespace raft::sandbox
