#include "core/policy/copies.hpp"

#include <algorithm>

namespace raft::core {
namespace {

bool is_confirmed(const Progress::CopyBarrier& barrier, const ReadQueue& reads) {
  const auto oldest = reads.under_way();
  return oldest ? barrier.round < oldest->number : barrier.round <= reads.newest();
}

}  // namespace

void set_barrier(Progress& peer, Leader& leader, Index last_index) {
  if (!peer.report.health.is_copied || peer.copy_barrier) return;
  leader.has_heard_of_copy = true;
  peer.copy_barrier = {ReadRound{leader.reads.newest().value + 1}, last_index};
}

bool barrier_needs_round(const Leader& leader) {
  return leader.has_heard_of_copy && std::ranges::any_of(leader.peers, [&](const auto& item) {
           const auto& barrier = item.second.copy_barrier;
           return barrier && barrier->round > leader.reads.newest();
         });
}

bool has_passed_barrier(const Progress& peer, const Leader& leader) {
  const auto& barrier = peer.copy_barrier;
  return barrier && is_confirmed(*barrier, leader.reads) && barrier->index <= peer.shown;
}

bool is_unconfirmed_copy(NodeId id, const Leader& leader) {
  if (!leader.has_heard_of_copy) return false;
  const Progress* const peer = leader.find(id);
  if (peer == nullptr || !peer->report.health.is_copied) return false;
  return !peer->copy_barrier || !is_confirmed(*peer->copy_barrier, leader.reads);
}

Index quorum_index(const Membership& membership, const std::function<Index(NodeId)>& match,
                   const Leader& leader) {
  Index of_all = quorum_index(membership, match);
  if (!leader.has_heard_of_copy) return of_all;
  const auto lower = [&](NodeId id) { of_all = std::min(of_all, match(id)); };
  for_each_incoming(membership, lower);
  for_each_outgoing(membership, lower);
  const auto without_copies = [&](NodeId id) {
    return is_unconfirmed_copy(id, leader) ? Index{} : match(id);
  };
  return std::max(of_all, quorum_index(membership, without_copies));
}

Verdict tally(const Membership& membership, const std::map<NodeId, bool>& votes,
              const std::set<NodeId>& copies) {
  const Verdict verdict = tally(membership, votes);
  if (verdict != Verdict::won || copies.empty()) return verdict;
  const auto has_granted = [&](NodeId id) { return votes.contains(id) && votes.at(id); };
  const auto may_grant = [&](NodeId id) { return !votes.contains(id) || votes.at(id); };
  const auto is_copy = [&](NodeId id) { return copies.contains(id); };
  if (has_quorum(membership, has_granted, is_copy)) return Verdict::won;
  return has_quorum(membership, may_grant, is_copy) ? Verdict::pending : Verdict::lost;
}

void CopyStatus::leader_heard(const LeaderMark& mark) {
  if (mark.has_caught_up) is_copied_ = false;
  answers_.clear();
}

void CopyStatus::elected() {
  is_copied_ = false;
  answers_.clear();
}

std::vector<NodeId> CopyStatus::blocking_copies(const Membership& membership, Instant since) const {
  const auto has_answered = [&](NodeId id) {
    return answers_.contains(id) && answers_.at(id).at >= since;
  };
  const auto is_copy = [&](NodeId id) { return has_answered(id) && answers_.at(id).is_copy; };
  std::vector<NodeId> copies;
  if (!has_quorum(membership, has_answered) || has_quorum(membership, has_answered, is_copy)) {
    return copies;
  }
  for (const Member& member : membership.members) {
    if (membership.is_voter(member.id) && is_copy(member.id)) copies.push_back(member.id);
  }
  return copies;
}

}  // namespace raft::core
