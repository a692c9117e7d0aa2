// Tells a slow link from a dead peer. Heartbeats share a connection with large entries and with
// other groups, and may wait behind them for seconds. So while bytes arrive, a peer's silence is
// measured by the timestamps in its messages: from this group's last message to the last message of
// any group. A group that has stopped on a busy node is therefore still detected in time. None of
// this promises or extends a lease, or confirms a read.
#include <algorithm>

#include "core/core.hpp"

namespace raft::core {
namespace {

/// In election timeouts: the longest time that a message is expected to wait on a link.
constexpr int link_delay_max = 20;

}  // namespace

void Core::peer_is_sending(NodeId id, Duration clock, Instant at, Instant now) {
  now_ = std::max(now_, now);
  // Computes when the peer's last message would have arrived with the link's present delay.
  const auto delayed = [&](Duration heard) {
    return heard == Duration{0} ? Instant::min() : at - std::max(clock - heard, Duration{0});
  };
  // stood_still() advances `heard` as if the peer's clock ran as fast as ours. If `heard` is now
  // ahead of the peer's clock, set it back. Do not do so just after the group has slept, when an
  // old timestamp more likely comes from a congested link.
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

/// A peer cannot report that messages are held up before it has received one from this leader. So
/// at the start of a term or a connection, any bytes from its node count as contact until the
/// returned time.
Instant Core::first_answer_due() const {
  return now_ + link_delay_max * options_.timing.election_timeout;
}

// The wait is shorter than at the start of a term, because the followers may have woken this leader
// only to say that they are stopping.
void Core::await_first_answers(Instant now) {
  constexpr int queue_max = 5;
  now_ = std::max(now_, now);
  const Instant due = now_ + queue_max * options_.timing.election_timeout;
  if (Leader* leader = leading()) {
    leader->waking_until = due;
    for (auto& [id, peer] : leader->peers) peer.first_answer_due = due;
  } else {
    // The leader's node has sent nothing for this group while it slept, and that is no silence.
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

/// Sends a heartbeat ahead of a large probe, because a peer can report arriving bytes only once it
/// knows the leader and the session.
void Core::announce(NodeId id, Progress& peer, const std::vector<EntryPtr>& entries) {
  constexpr std::size_t quick_bytes_max = std::size_t{8} << 10;
  std::size_t bytes = 0;
  for (const EntryPtr& entry : entries) bytes += size_of(*entry);
  if (peer.state == Progress::State::probe && bytes > quick_bytes_max) send_heartbeat(id, peer);
}

}  // namespace raft::core
