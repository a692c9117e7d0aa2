// A slow link is not a dead peer. Heartbeats share a connection with large entries and with other
// groups, and may wait behind them for seconds. So while bytes arrive, a peer's silence is measured
// by its own clock: up to the last message that has come from its node, for whichever group. A
// group that has stopped on a busy node is thus missed as soon as ever. None of this promises or
// extends a lease, or confirms a read.
#include <algorithm>

#include "core/core.hpp"

namespace raft::core {

void Core::peer_is_sending(NodeId id, Duration clock, Instant at, Instant now) {
  now_ = std::max(now_, now);
  // When the last message would have come, had it been held up as long as the bytes of now.
  const auto delayed = [&](Duration heard) {
    return heard == Duration{0} ? Instant::min() : at - std::max(clock - heard, Duration{0});
  };
  if (Leader* leader = leading()) {
    const auto found = leader->peers.find(id);
    if (found == leader->peers.end()) return;
    Progress& peer = found->second;
    peer.last_heard = std::max(peer.last_heard, delayed(peer.heard_clock));
    return;
  }
  if (id != leader_ || leader_lost_) return;
  const Instant contact = delayed(leader_heard_.clock);
  if (contact <= last_leader_contact_) return;
  election_deadline_ += contact - last_leader_contact_;
  last_leader_contact_ = contact;
  reassure_leader(now_);
}

void Core::reassure_leader(Instant now) {
  now_ = std::max(now_, now);
  if (is_leader() || !leader_at_hand()) return;
  if (now_ - leader_heard_.answered < 2 * options_.timing.heartbeat) return;
  leader_heard_.answered = now_;
  dirty_ = true;
  claim(leader_, HeartbeatReply{echo({leader_heard_.session, ReadRound{}, Index{}})});
}

/// A peer can tell that bytes arrive only once it knows the leader and the session.
void Core::announce(NodeId id, Progress& peer, const std::vector<EntryPtr>& entries) {
  constexpr std::size_t quick_bytes_max = std::size_t{8} << 10;
  std::size_t bytes = 0;
  for (const EntryPtr& entry : entries) bytes += size_of(*entry);
  if (peer.state == Progress::State::probe && bytes > quick_bytes_max) send_heartbeat(id, peer);
}

}  // namespace raft::core
