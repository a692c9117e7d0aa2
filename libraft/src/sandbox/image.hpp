// What a crash leaves of a folder.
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

/// What the disk has of a file.
struct Synced {
  Bytes content;
  bool was_emptied = false;  ///< The file has been truncated to nothing since.
};

struct Item {
  Kind kind = Kind::file;
  Bytes content;                   ///< Of a symbolic link: its target.
  std::optional<Synced> synced{};  ///< Absent: the disk has all of `content`.
};

/// By relative path.
using Items = std::map<std::string, Item>;

struct Image {
  Items items;
  /// After a kill: what a power cut leaves if it undoes the changes of names since the last sync.
  std::optional<Items> with_synced_names{};
  /// What a power cut has taken, a sentence for each file.
  std::vector<std::string> losses{};
};

/// Draws what a power cut leaves of a file whose present content is `written`. `tears`: as
/// Subject::tears_appends.
Bytes settle(const Synced& synced, Bytes written, bool tears, core::Random& random);

/// Compares the files before and after a power cut, for Image::losses.
std::vector<std::string> losses_between(const Items& before, const Items& after);

}  // namespace raft::sandbox
