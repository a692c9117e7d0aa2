// The features that each cluster version adds to the cache's state machine. Only the formats and
// the folder old ask for them; the machine follows its Rules.
#pragma once

#include <cstdint>

#include "kvserver/store/command.hpp"

namespace kv {

/// Each enumerator's value is the first cluster version that has the feature.
enum class Feature : std::uint8_t {
  eviction_order = 2,  ///< Keys are evicted by usage instead of by expiry time.
  /// An encoded command may begin with a hash (fingerprint) of the client's request.
  fingerprints = 2,
  /// The replies that a session caches for retries omit the value returned by a `get` or `touch`.
  short_replies = 2,
  founding_index = 2,    ///< The store records the log index at which the cluster was founded.
  weighed_eviction = 3,  ///< The eviction queues are measured in bytes instead of keys.
  /// Eviction examines only a limited number of keys to find rarely used ones. With this feature,
  /// if that frees too few bytes for a write, other keys are evicted too.
  certain_room = 3,
  /// The state machine enforces the data size limit: a full store refuses commands that add data.
  refused_growth = 4,
  /// The cluster executes the retry of a command that it refused for lack of space, instead of
  /// repeating the refusal.
  new_attempts = 4,
  /// Commands have format 2. A pin protects a key from eviction, and its last minute does not.
  pins = pins_version,
  /// Small keys share the records of their deadlines and of the eviction order.
  segments = 6,
};

constexpr bool has(std::uint64_t version, Feature feature) {
  return version >= static_cast<std::uint64_t>(feature);
}

}  // namespace kv
