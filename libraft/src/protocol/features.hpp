// What each version of the library has added. docs/server/upgrading.md says how a version is
// raised.
#pragma once

#include <cstdint>

#include <libraft/types.hpp>

namespace raft {

/// Each enumerator's value is the first library version that has the feature.
enum class Feature : std::uint8_t {
  versions = 2,           ///< Members report their versions, and a command may require one.
  versioned_records = 2,  ///< A stored record is flagged if it needs a newer release.
  extensible_hello = 2,   ///< A handshake may end with fields that the receiver does not know.
  comparisons = 2,        ///< Replicas compare digests of their states.
  healing = 2,            ///< A damaged replica can fetch a snapshot from any member.
  sleep = 2,              ///< Idle groups stop their heartbeats, and rely on those of the nodes.
  erasure = 2,            ///< An erased replica keeps a tombstone, and may rejoin its group.
  more_sessions = 2,      ///< The limits and records of sessions change: see Sessions::raise().
  copies = 3,             ///< A digest says whether the state came from a peer's snapshot.
  trust = 3,              ///< If states differ without a majority, an operator may choose one.
  log_reading = 3,        ///< The state records which commands were not executed.
  newcomers_apart = 3,    ///< Sessions with only one request have a separate limit.
};

/// The library version that has none of the features above.
inline constexpr std::uint32_t first_library_version = 1;

/// Whether a library version has the feature. `library` is the version of a connection, or the
/// newest version that a node supports. Version 0 has no features.
constexpr bool has(std::uint32_t library, Feature feature) {
  return library >= static_cast<std::uint32_t>(feature);
}

constexpr bool has(const ClusterVersion& version, Feature feature) {
  return has(version.library, feature);
}

}  // namespace raft
