// Linearizable reads on the leader: rounds and leases (thesis 6.4).
#include <algorithm>

#include "core/core.hpp"
#include "core/quorum.hpp"
#include "util/assert.hpp"

namespace raft::core {
namespace {

/// Whether a forwarded read needs no round. When the read began, neither the asker nor this node
/// had voted in a later term. If the two are a majority, no later leader had been elected by then.
/// The asker has promised nothing about its future votes, so this extends no lease.
bool confirms_read(const Core& core, NodeId asker) {
  const Leader& leader = *core.leader_state();
  if (!asker || !leader.serves_reads(core.commit())) return false;
  // On a new connection, only an answer says whether the asker is a copy.
  const Progress* const peer = leader.find(asker);
  const bool has_answered = peer != nullptr && (peer->shown != Index{} || peer->contact.is_lost());
  const auto is_witness = [&](NodeId id) {
    return id == core.id() || (id == asker && has_answered);
  };
  return is_quorum(*core.membership().membership, is_witness, leader);
}

}  // namespace

Result<std::uint64_t> Core::request_read(bool lease, Instant now, NodeId asker) {
  now_ = std::max(now_, now);
  dirty_ = true;
  Leader* leader = leading();
  if (leader == nullptr) return Errc::not_leader;
  const bool has_lease = lease && options_.lease_reads && leader->serves_reads(hard_.commit) &&
                         leader->lease.runs_at(now_);
  if (has_lease || confirms_read(*this, asker)) {
    const std::uint64_t ticket = next_ticket_++;
    if (has_lease) ++lease_reads_;
    ready_.reads.push_back({ticket, hard_.commit});
    return ticket;
  }
  const std::uint64_t ticket = leader->reads.join(next_ticket_);
  next_ticket_ = std::max(next_ticket_, ticket + 1);
  return ticket;
}

// This turn's appends carry the number of the round. A voter that gets no append is sent a
// heartbeat, unless it is a spare.
void Core::begin_read_round() {
  Leader& leader = *leading();
  if (!leader.reads.has_waiting() && !barrier_needs_round(leader)) return;
  if (!leader.reads.may_begin(now_)) return;
  if (!leader.serves_reads(hard_.commit)) return;
  leader.reads.begin(hard_.commit, now_);
  note(NoteKind::read_round_started, {}, hard_.commit);
  for (auto& [id, peer] : leader.peers) {
    if (!membership().membership->is_voter(id) || peer.spare.for_reads) continue;
    const bool append_goes = peer.state == Progress::State::replicate && !peer.fetching &&
                             !peer.inflight.is_full() &&
                             peer.next <= leader.group_commit.released() &&
                             peer.next >= log_.memory_first() && !peer.spare.for_appends;
    if (!append_goes) send_heartbeat(id, peer);
  }
  confirm_read_round();
}

// An answer to a round confirms the earlier ones too.
void Core::confirm_read_round() {
  Leader* leader = leading();
  while (leader != nullptr && leader->reads.under_way()) {
    const ReadRound number = leader->reads.under_way()->number;
    const auto confirmed = [&](NodeId id) {
      if (id == options_.id) return true;
      const auto peer = leader->peers.find(id);
      return peer != leader->peers.end() && peer->second.acked_round >= number;
    };
    if (!is_quorum(*membership().membership, confirmed, *leader)) return;
    const ReadQueue::Round round = leader->reads.confirm(now_);
    choose_read_spares(leader->peers, *membership().membership, number, allows_spares(*this), now_);
    note(NoteKind::read_round_confirmed, {}, round.index);
    if (options_.lease_reads) {
      leader->lease.extend(round.begun, options_.timing.election_timeout);
      note(NoteKind::lease_extended);
    }
    if (round.ticket) ready_.reads.push_back({*round.ticket, round.index});
  }
}

void Core::tell_commit(NodeId peer) {
  Leader* leader = leading();
  if (leader == nullptr) return;
  const auto found = leader->peers.find(peer);
  if (found == leader->peers.end() || found->second.commit_sent >= hard_.commit) return;
  dirty_ = true;
  send_heartbeat(peer, found->second);
}

}  // namespace raft::core
