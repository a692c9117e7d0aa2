// Judges by the simulated network, and not by what nodes report, whether a leader may stay in a
// joint membership. Codes such as M6 name the invariants in docs/internals/invariants.md.
#pragma once

#include <chrono>

#include <libraft/membership.hpp>
#include <libraft/options.hpp>
#include <libraft/types.hpp>

namespace raft::sim {

class World;

/// Whether `member` reaches `leader`, and a majority of the voters in each half of
/// `members`.
bool reaches_majority(const World& world, NodeId member, NodeId leader, const Membership& members,
                      GroupId group = {});

/// Whether `leader` is in a committed joint membership that takes its vote away, while no new voter
/// that has the entry reaches the leader and a majority of both the old and the new voters.
bool lacks_successor(const World& world, NodeId leader, GroupId group = {});

/// How long after lacks_successor() has become false the joint membership must have ended (M6,
/// V38). Silent connections must time out first, and be dialled again.
inline Duration time_to_find_successor(const Timing& timing) {
  return 20 * timing.election_timeout + std::chrono::seconds(10);
}

}  // namespace raft::sim
