// Finds the smallest example of a failure among the commands of a run.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>

#include "sim/explain/trial.hpp"

namespace raft::sim {

inline constexpr std::chrono::seconds reducing_time_max{3};

struct Reduced {
  Example example;     ///< No single command can be removed, unless the search was cut short.
  TrialResult result;  ///< Of a run of it that has failed.
  std::size_t reruns = 0;
  std::size_t failed_reruns = 0;
  bool is_cut_short = false;
  bool is_simplified = false;  ///< The time has sufficed to try it without B, its step and so on.
  /// For each command that a client makes of a reply: the command that gives this reply.
  std::map<Index, Index> parents{};
  bool needs_two_dates = false;        ///< It passes if A and B read the same wall clock.
  bool needs_earlier_version = false;  ///< It passes if all commands have the newest version.
};

/// Absent: the commands do not fail without the cluster. The example refers to the transcript.
std::optional<Reduced> reduce(const Transcript& transcript, Symptom symptom,
                              const Subject& subject);

}  // namespace raft::sim
