// Finds the settings with which a test would pass without testing what its author has asked for.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <vector>

#include <libraft/sim.hpp>

namespace raft::sim {

/// The faults that a run with Subject::durable_machine never draws.
inline constexpr std::array faults_without_store{Fault::damage, Fault::group_stop,
                                                 Fault::group_erase, Fault::large_commands};

/// Returns why neither a search nor a TestCluster can test the subject's machines. `upgrades`:
/// nodes may run the earlier release.
std::optional<std::string> objection_to_machines(const Subject& subject, bool upgrades);
std::optional<std::string> objection_to_search(const Subject& subject, const Options& options);

/// Describes each setting that the choice of Options::faults leaves unused. That is no error,
/// because one subject may serve several searches.
std::vector<std::string> unused_settings(const Subject& subject, const Options& options);

}  // namespace raft::sim
