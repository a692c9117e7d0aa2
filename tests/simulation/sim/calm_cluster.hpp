// A founded cluster without faults, for tests that build their situation by hand.
#pragma once

#include <catch2/catch.hpp>
#include <string>
#include <utility>

#include "sim/run/cluster.hpp"

namespace raft::sim {

inline Profile profile_of(std::uint64_t nodes, std::uint64_t seed = 1) {
  Profile profile;
  profile.nodes = nodes;
  profile.seed = seed;
  return profile;
}

/// Comes before the cluster, which refers to it.
struct Registered {
  const Subject subject = register_subject();
};

struct CalmCluster : Registered, Cluster {
  explicit CalmCluster(const Profile& profile = profile_of(3), Trace::Sink sink = {})
      : Cluster(profile, subject, std::move(sink)) {
    REQUIRE(its_operator.set_up());
    liveness.converges();
    REQUIRE(violation().empty());
  }

  /// "V1: what"; empty: there is none.
  std::string violation() const {
    const auto& found = world.checkers().violation();
    return found ? found->invariant + ": " + found->what : std::string();
  }
  std::string violated() const { return violation().substr(0, violation().find(':')); }
  NodeId leader() const { return world.leader(); }
  NodeId follower() const { return NodeId{leader() == NodeId{1} ? 2U : 1U}; }
};

}  // namespace raft::sim
