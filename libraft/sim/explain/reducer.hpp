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
  /// Whether the reducer had time to try all simpler setups, such as running one state machine
  /// instead of two.
  bool is_simplified = false;
  /// Maps a command's log index to the index of its parent: the earlier command whose reply the
  /// client used to build it.
  std::map<Index, Index> parents{};
  /// Whether the failure occurs only if the example's two state machines see different wall clocks.
  bool needs_two_dates = false;
  /// Whether the failure disappears when all commands are marked with the newest state machine
  /// version.
  bool needs_earlier_version = false;
};

/// Reduces the transcript to a minimal failing example, by replaying its commands on standalone
/// state machines. Returns nullopt if that replay does not reproduce the failure. The result points
/// into `transcript`.
std::optional<Reduced> reduce(const Transcript& transcript, Symptom symptom,
                              const Subject& subject);

}  // namespace raft::sim
