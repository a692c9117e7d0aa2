// Promises that the library does not keep yet. A run that breaks one counts as having reached
// "known gap ID" instead of failing.
#pragma once

#include <string_view>

namespace raft::sim {

struct KnownGap {
  std::string_view invariant;
  bool ends_run;  ///< Else the run continues as if the promise had been kept.
};

inline constexpr KnownGap known_gaps[] = {
    {"H3", true},    // A wrong state and its copy outvote a right one.
    {"H4", false},   // A restart puts a replica that is known to differ back into service.
    {"H5", true},    // No call resolves a split.
    {"H6", true},    // Healing waits for a source that hangs.
    {"H7", true},    // Healing needs a sound voter.
    {"A2", false},   // The memberships of a former life are reported.
    {"A9", false},   // A deposed leader confirms a change that its old membership satisfies.
    {"A10", true},   // A capture that throws for a backup or a digest stops no replica.
    {"D12", false},  // One caller's commands are reordered.
    {"R8", false},   // Stale reads are served during the replay.
    {"V14", true},   // A leader whose machine hangs or lags leads on.
    {"V15", true},   // A damaged leader leads on while all disks are short.
    {"V17", true},   // A slow link deposes the leader.
    {"V18", true},   // A leader sleeps without a majority.
    {"V19", false},  // A start fails while a restore lacks space.
    {"capture after an empty commit",
     false},                          // A commit is repeated although a later one has succeeded.
    {"rot before a restore", false},  // Not drawn: a restore does not verify what it reads.
};

/// Null: the promise must be kept.
inline const KnownGap* known_gap(std::string_view invariant) {
  for (const KnownGap& gap : known_gaps) {
    if (gap.invariant == invariant) return &gap;
  }
  return nullptr;
}

}  // namespace raft::sim
