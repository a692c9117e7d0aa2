// A scenario with messages that no correct member sends.
#include <chrono>
#include <optional>
#include <string>

#include "scenarios/scenarios.hpp"

namespace raft::sim::scenarios {
namespace {

using std::chrono::milliseconds;

/// Delivers a forged message directly to its recipient, bypassing the network and the checkers.
void forge(Stage& stage, const Message& message) {
  World& world = stage.world;
  world.on_node(message.to, Duration{0}, [&world, message] {
    world.node(message.to).process->host().Host::received(GroupId{}, message);
  });
  world.run_for(milliseconds(20));
}

}  // namespace

// Sends forged messages that a real node could send only after its disk has lost data.
void contradicts(Stage& stage) {
  World& world = stage.world;
  const NodeId leader = stage.leader();
  const NodeId follower = stage.spare();
  if (!follower || !stage.write(leader).result || !stage.settles()) return;
  const auto is_proven = [&](NodeId at, NodeId peer) {
    return world.node(at).process->host().driver().transport().is_proven(peer);
  };
  if (!is_proven(leader, follower) || !is_proven(follower, leader)) return;
  const core::Core& core = world.replica(leader)->core();
  const Term term = core.term();
  const EntryId last = core.log().last();
  const EntryId wrong{term.next(), last.index};
  const LeaderMark mark{core.leader_state()->peers.at(follower).session, {}, last.index};
  SnapshotInfo snapshot;
  snapshot.meta = {wrong, {}, core.membership()};
  const MessageBody claims[] = {AppendRequest{mark, last, {}}, Heartbeat{mark},
                                SnapshotOffer{mark, snapshot}};
  NodeId rival = follower;
  while (rival == follower) rival = stage.follower();

  struct Lie {
    const char* what;
    Message message;
    NodeId stops;
  };
  const Lie lies[] = {
      {"a second leader", {rival, follower, term, claims[stage.random.between(0, 3)]}, follower},
      {"another committed entry", {leader, follower, term, AppendRequest{mark, wrong, {}}}, leader},
      {"another snapshot", {leader, follower, term, claims[2]}, leader},
      {"more than was sent",
       {follower, leader, term, AppendAccepted{{mark.session, {}, {}}, last.index.next()}},
       leader},
      {"a round that has not begun",
       {follower, leader, term, HeartbeatReply{{mark.session, ReadRound{~std::uint64_t{0}}, {}}}},
       leader}};
  const Lie& lie = lies[stage.random.between(0, std::size(lies))];
  if (!is_proven(lie.message.to, lie.message.from)) return;
  world.node(lie.stops).is_lost = true;
  forge(stage, lie.message);
  for (const NodeId id : world.ids()) {
    const std::optional<Error> failure = stage.status(id).failure;
    stage.require((failure && failure->code == Errc::corrupt) == (id == lie.stops), "O2",
                  std::string("after ") + lie.what + ", " + node_name(id) +
                      (failure ? " stops" : " runs on"));
  }
}

}  // namespace raft::sim::scenarios
