// The transient states of a replica. The simulator aims faults at them, counts how often runs reach
// them, and shows them in the timeline.
#pragma once

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace raft::sim {

/// Transient states of a replica that are observable from outside. A replica may be in several
/// phases at once.
enum class Phase : std::uint8_t {
  replaying,     ///< It has not yet applied up to the commit index that it read at startup.
  joining,       ///< No membership in its log includes it, or it is rejoining after being erased.
  campaigning,   ///< It asks for votes.
  elected,       ///< It leads, and has committed nothing in its term.
  joint,         ///< Its membership is joint.
  transferring,  ///< It hands its leadership over.
  receiving,     ///< It is receiving the chunks of a snapshot.
  restoring,     ///< Its state machine has not yet loaded the snapshot that precedes its log.
  healing,
  blocked,  ///< Its state machine has returned storage_full.
  asleep,
  stopping,
  count_  ///< Not a phase.
};

inline constexpr auto phase_count = static_cast<std::size_t>(Phase::count_);
using Phases = std::bitset<phase_count>;

inline constexpr std::array<const char*, phase_count> phase_names = {
    "replaying", "joining",   "campaigning", "elected", "joint",  "transferring",
    "receiving", "restoring", "healing",     "blocked", "asleep", "stopping"};

inline const char* to_string(Phase phase) {
  return phase_names.at(static_cast<std::size_t>(phase));
}

inline std::optional<Phase> phase_from(std::string_view name) {
  for (std::size_t at = 0; at < phase_count; ++at) {
    if (name == phase_names.at(at)) return static_cast<Phase>(at);
  }
  return std::nullopt;
}

}  // namespace raft::sim
