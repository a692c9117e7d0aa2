// What each version of the cache's state machine has added.
#pragma once

#include <cstdint>

namespace kv {

/// The value of each is the first version that has it.
enum class Feature : std::uint8_t {
  eviction_order = 2,    ///< Keys are evicted by their use, and not by their deadlines.
  present_limit = 2,     ///< The default data limit is lower than in version 1.
  fingerprints = 2,      ///< A command may begin with the fingerprint of its request.
  short_replies = 2,     ///< Sessions remember replies without their values.
  founding_index = 2,    ///< The state records the index at which its cluster was founded.
  weighed_eviction = 3,  ///< The eviction order counts bytes instead of keys.
  certain_room = 3,      ///< A write evicts worse candidates if the bounded search finds too few.
  renamed_sessions = 3,  ///< An opaque Idempotency-Key may map to another session name than before.
  ordered_writes = 3,    ///< The writes of one connection keep their order without waiting.
  refused_growth = 4,    ///< The state machine refuses a command whose data does not fit.
  new_attempts = 4,      ///< A retry of a command that was refused for lack of room is executed.
};

constexpr bool has(std::uint64_t version, Feature feature) {
  return version >= static_cast<std::uint64_t>(feature);
}

}  // namespace kv
