// Lists the features that each cluster version adds. docs/server/upgrading.md explains how to raise
// the cluster version.
#pragma once

#include <cstdint>

#include <libraft/types.hpp>

namespace raft {

/// Each enumerator's value is the first library version that has the feature.
enum class Feature : std::uint8_t {
  /// Members report their versions, and a command may require a minimum cluster version.
  versions = 2,
  versioned_records = 2,  ///< A stored record is flagged if it needs a newer release.
  comparisons = 2,        ///< Replicas compare digests of their states.
  healing = 2,            ///< A damaged replica can fetch a snapshot from any member.
  /// Idle groups stop their own heartbeats, and rely on node-level heartbeats.
  sleep = 2,
  erasure = 2,        ///< An erased replica keeps a tombstone, and may rejoin its group.
  more_sessions = 2,  ///< Client sessions use version 2 of their limits and record format.
  /// If the replicas' states differ and no majority agrees, an operator may declare one replica's
  /// state correct.
  trust = 3,
  /// The replicated state lists the commands that were committed but not executed, such as
  /// duplicates, so that a reader of the log can tell them from the executed ones.
  log_reading = 3,
  /// Client sessions that have made only one request count against a separate session limit.
  newcomers_apart = 3,
  dates = 4,      ///< The hard state and backups say at which date the log's clock showed a time.
  deadlines = 4,  ///< A state machine that has a deadline is told the time of each no-op.
  /// On the wire, a refusal has a field for its cause, and a node one for declining to lead.
  causes = 5,
  /// A node says that its data directory is a copy, and its leader says when it has caught up.
  copied_directories = 5,
  monotonic_dates = 5,  ///< Beside its date, the hard state has a reading of the monotonic clock.
  /// Sessions do not age in an outage, load shortens them less, and they can be single or pooled.
  lasting_sessions = 5,
  quick_digests = 5,  ///< Comparisons use the driver's quick hash in place of FNV-1a.
};

/// A node refuses a peer that speaks only older wire versions. Stored data and a group's cluster
/// version may still be older.
inline constexpr std::uint16_t oldest_wire_version = 4;

/// Whether library version `library` has the feature. Pass the version negotiated for a connection,
/// or the newest version that a node supports. Version 0 has no features.
constexpr bool has(std::uint32_t library, Feature feature) {
  return library >= static_cast<std::uint32_t>(feature);
}

constexpr bool has(const ClusterVersion& version, Feature feature) {
  return has(version.library, feature);
}

}  // namespace raft
