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
  TrialResult result;  ///< The result of a failing run of `example`.
  std::size_t reruns = 0;
  std::size_t failed_reruns = 0;
  bool is_cut_short = false;
  /// There was enough time to try simpler setups, such as one without machine B.
  bool is_simplified = false;
  /// For each command that a client derived from a reply: the index of the command that produced
  /// the reply.
  std::map<Index, Index> parents{};
  bool needs_two_dates = false;        ///< It passes if A and B read the same wall clock.
  bool needs_earlier_version = false;  ///< It passes if all commands have the newest version.
};

/// Returns nothing if the failure does not occur without a cluster. The result points into
/// `transcript`.
std::optional<Reduced> reduce(const Transcript& transcript, Symptom symptom,
                              const Subject& subject);

}  // namespace raft::sim
