// All options of a replica: those of the program, and those that only simulations and tests vary.
#pragma once

#include <utility>

#include <libraft/options.hpp>
#include "core/tuning.hpp"

namespace raft {

struct TunedOptions : GroupOptions {
  TunedOptions() = default;
  TunedOptions(GroupOptions options) : GroupOptions(std::move(options)) {}

  core::Tuning tuning{};
  bool pre_vote = true;      ///< Off only to study disruption.
  bool check_quorum = true;  ///< Off only to study partitions. Lease reads need it.
};

}  // namespace raft
