// What each version of the library has added. docs/server/upgrading.md says how a version is
// raised.
#pragma once

#include <cstdint>

#include <libraft/types.hpp>

namespace raft {

/// The value of each is the first version that has it.
enum class Feature : std::uint8_t {
  versions = 2,           ///< Members tell their versions, and commands may need one.
  versioned_records = 2,  ///< A record that an earlier release cannot run says so on disk.
  extensible_hello = 2,   ///< A hello may end with fields that the reader does not know.
  comparisons = 2,        ///< Replicas compare digests of their states.
  healing = 2,            ///< A replica borrows the snapshot of any member.
  sleep = 2,              ///< Idle groups sleep, and nodes send heartbeats for them.
  erasure = 2,            ///< An erased replica keeps a tombstone, and may return.
  more_sessions = 2,      ///< See Sessions::raise().
  copies = 3,             ///< A digest says whether its state is a copy.
  trust = 3,              ///< A person may settle a split.
  log_reading = 3,        ///< The state records which commands were not executed.
  newcomers_apart = 3,    ///< See Sessions::count_newcomers_apart().
};

/// The version that has none of them.
inline constexpr std::uint32_t first_library_version = 1;

/// `library`: the version of a connection, or the newest one of a node; 0 has nothing.
constexpr bool has(std::uint32_t library, Feature feature) {
  return library >= static_cast<std::uint32_t>(feature);
}

constexpr bool has(const ClusterVersion& version, Feature feature) {
  return has(version.library, feature);
}

}  // namespace raft
