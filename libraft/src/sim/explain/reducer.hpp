// Finds a small example of a failure among the commands of a run.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>

#include "sim/explain/trial.hpp"

namespace raft::sim {

inline constexpr std::chrono::seconds reducing_time_max{3};

struct Reduced {
  /// The reduced example. Unless `is_cut_short` is set, removing any one command makes it pass.
  Example example;
  TrialResult result;  ///< The result of a failing run of `example`.
  std::size_t reruns = 0;
  std::size_t failed_reruns = 0;
  bool is_cut_short = false;
  /// Whether the reducer finished trying simpler setups, such as one without machine B, before its
  /// time limit.
  bool is_simplified = false;
  /// Dependencies between commands. If a client built a command from the reply to an earlier
  /// command, maps the later command's log index to the earlier one's.
  std::map<Index, Index> parents{};
  /// The example passes if machines A and B read the same wall clock.
  bool needs_two_dates = false;
  /// The example passes if all commands have the newest version.
  bool needs_earlier_version = false;
};

/// Reduces the transcript to a minimal failing example. Returns nullopt if the failure does not
/// occur without a cluster. The result points into `transcript`.
std::optional<Reduced> reduce(const Transcript& transcript, Symptom symptom,
                              const Subject& subject);

}  // namespace raft::sim
