// Distinguishes a slow link from a dead peer. Heartbeats share a connection with large entries and
// with other groups, and may be queued behind them for seconds.
//
// While bytes keep arriving from a peer, timeouts therefore use the peer's send timestamps instead
// of arrival times. For example, if its last message for this group was sent at 10 s, and its last
// message for any group at 12 s, it has been silent in this group for 2 s. A replica that stops
// while the peer's other groups keep sending is thus still detected promptly.
//
// Nothing in this file grants or extends a lease, or confirms a read.
#include <algorithm>

#include "core/core.hpp"

namespace raft::core {
namespace {

/// In election timeouts: the longest time that a message is expected to wait on a link.
constexpr int link_delay_max = 20;

}  // namespace

void Core::peer_is_sending(NodeId id, Duration clock, Instant at, Instant now) {
  now_ = std::max(now_, now);
  // Converts `heard`, a message's send time on the peer's clock, to a local arrival time. It
  // assumes the link's current delay: data sent at `clock` has arrived at `at`.
  const auto delayed = [&](Duration heard) {
    return heard == Duration{0} ? Instant::min() : at - std::max(clock - heard, Duration{0});
  };
  // Caps `heard`, the recorded send time of the peer's last message, at `clock`, the peer's latest
  // timestamp. `heard` can be too high after this process was suspended, because stood_still() adds
  // the length of the suspension to it.
  //
  // The cap is skipped soon after an idle group wakes up. At that time, `clock < heard` more likely
  // means that a congested link has delivered an old timestamp.
  const auto correct = [&](Duration& heard, Instant contact, Instant woken) {
    if (at > contact && now_ - woken > link_delay_max * options_.timing.election_timeout) {
      heard = std::min(heard, clock);
    }
  };
  if (Leader* leader = leading()) {
    const auto found = leader->peers.find(id);
    if (found == leader->peers.end()) return;
    Progress& peer = found->second;
    correct(peer.heard_clock, peer.last_heard, leader->waking_until);
    peer.last_heard = std::max(peer.last_heard, delayed(peer.heard_clock));
    peer.bytes_arrived = at;
    return;
  }
  if (id != leader_ || leader_lost_) return;
  correct(leader_heard_.clock, last_leader_contact_, leader_heard_.next_due);
  const Instant contact = now_ < leader_heard_.next_due ? at : delayed(leader_heard_.clock);
  if (contact <= last_leader_contact_) return;
  election_deadline_ += contact - last_leader_contact_;
  last_leader_contact_ = contact;
  reassure_leader(now_);
}

/// Returns the deadline for a peer's first reply in a new term or on a new connection. Until then,
/// any bytes from the peer's node count as contact. This grace period is needed because the peer
/// cannot report a slow link until the leader's first message has reached it.
Instant Core::first_answer_due() const {
  return now_ + link_delay_max * options_.timing.election_timeout;
}

// Gives peers a grace period to send their first message after an idle group wakes up.
//
// The period is shorter than at the start of a term (first_answer_due()), to limit the wait for a
// replica that has stopped. For example, a follower that shuts down wakes the leader, but never
// answers it.
void Core::await_first_answers(Instant now) {
  constexpr int queue_max = 5;
  now_ = std::max(now_, now);
  const Instant due = now_ + queue_max * options_.timing.election_timeout;
  if (Leader* leader = leading()) {
    leader->waking_until = due;
    for (auto& [id, peer] : leader->peers) peer.first_answer_due = due;
  } else {
    // Give the leader a grace period too. It sent no messages while the group was asleep, and that
    // silence must not count as a leader failure.
    leader_heard_.next_due = due;
  }
}

bool Core::is_in_contact(const Progress& peer) const {
  const Instant contact = now_ < peer.first_answer_due
                              ? std::max(peer.last_heard, peer.bytes_arrived)
                              : peer.last_heard;
  return now_ - contact < options_.timing.election_timeout;
}

void Core::reassure_leader(Instant now) {
  now_ = std::max(now_, now);
  if (is_leader() || !leader_at_hand()) return;
  if (now_ - leader_heard_.answered < 2 * options_.timing.heartbeat) return;
  leader_heard_.answered = now_;
  dirty_ = true;
  claim(leader_, HeartbeatReply{echo({leader_heard_.session, ReadRound{}, Index{}})});
}

/// Sends a heartbeat before a large probing append, which may be slow to arrive. From the heartbeat
/// the peer learns the leader's id and the replication session. It needs both to report that it is
/// still receiving the append.
void Core::announce(NodeId id, Progress& peer, const std::vector<EntryPtr>& entries) {
  constexpr std::size_t quick_bytes_max = std::size_t{8} << 10;
  std::size_t bytes = 0;
  for (const EntryPtr& entry : entries) bytes += size_of(*entry);
  if (peer.state == Progress::State::probe && bytes > quick_bytes_max) send_heartbeat(id, peer);
}

}  // namespace raft::core
