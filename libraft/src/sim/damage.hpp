// States that differ or cannot be read, and the checks that they heal.
#pragma once

#include <cstdint>
#include <optional>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace raft::sim {

class World;

/// What is wrong with one replica's state, until it is restored while its process runs. It shows in
/// digests and in damage() alone, so that all other checks hold for a damaged replica too.
struct Damage {
  enum class Kind : std::uint8_t { none, differs, unreadable };

  Kind kind = Kind::none;
  bool has_struck = false;  ///< At any time in this data directory.

  std::optional<Error> error() const {
    if (kind != Kind::unreadable) return std::nullopt;
    return Error{Errc::corrupt, "the state cannot be read"};
  }
};

/// Does nothing while another replica of the group is damaged, or the group cannot heal yet.
void damage_state(World& world, NodeId id, GroupId group, bool is_unreadable);
void ask_for_comparison(World& world, NodeId id, GroupId group);
/// H2: without faults, a comparison is all that a damaged replica needs.
void check_healing(World& world);

}  // namespace raft::sim
