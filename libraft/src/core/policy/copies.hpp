// The rule for voters that run on a copy of their data directory. Safety depends on it.
//
// A copy may be older than its original, and lack votes and entries that the original had
// acknowledged. So until it has caught up with a leader, its votes and acknowledgements count only
// if all voters agree. See docs/internals/decisions/0008-a-vote-is-bound-to-a-data-directory.md.
//
// Following a leader is not enough to catch up, because that leader may have been deposed with the
// vote that the copy has forgotten. So a leader that hears of a copy sets a barrier: its next read
// round, and the end of its log. If that round is confirmed without the copy's help, no later
// leader existed when the copy started. The log up to there then has all that the original can have
// acknowledged. A round needs no write, so a voter with a full disk can confirm it.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <vector>

#include <libraft/membership.hpp>
#include <libraft/types.hpp>
#include "core/leader.hpp"
#include "core/quorum.hpp"

namespace raft::core {

/// Whether `has` is true for a majority without the copies, or for all voters.
template <class Has, class IsCopy>
bool has_quorum(const Membership& membership, Has has, IsCopy is_copy) {
  if (has_quorum(membership, [&](NodeId id) { return has(id) && !is_copy(id); })) return true;
  bool have_all = has_quorum(membership, has);
  const auto ask = [&](NodeId id) { have_all = have_all && has(id); };
  for_each_incoming(membership, ask);
  for_each_outgoing(membership, ask);
  return have_all;
}

/// The result of the votes so far, of which `copies` were given by copies.
Verdict tally(const Membership& membership, const std::map<NodeId, bool>& votes,
              const std::set<NodeId>& copies);

/// Sets a barrier for a peer that has just answered, if it is a copy and has none.
void set_barrier(Progress& peer, Leader& leader, Index last_index);
/// Whether a barrier needs a read round that has not begun.
bool barrier_needs_round(const Leader& leader);
/// Whether the peer's barrier is confirmed and in its log, so that it stops being a copy.
bool has_passed_barrier(const Progress& peer, const Leader& leader);
/// Whether the peer's answers count only if all voters agree.
bool is_unconfirmed_copy(NodeId id, const Leader& leader);

/// Whether the voters for which `has` is true prove that the leader still leads.
template <class Has>
bool is_quorum(const Membership& membership, Has has, const Leader& leader) {
  return has_quorum(membership, has, [&](NodeId id) { return is_unconfirmed_copy(id, leader); });
}

/// The highest index that a majority without the unconfirmed copies has reached, or all voters.
Index quorum_index(const Membership& membership, const std::function<Index(NodeId)>& match,
                   const Leader& leader);

/// Knows whether this node is a copy. It also remembers which voters have answered this node's
/// requests for votes, to explain why no leader is elected. No decision depends on those answers.
class CopyStatus {
 public:
  void set(bool is_copied) { is_copied_ = is_copied; }
  void voter_answered(NodeId voter, bool is_copy, Instant now) { answers_[voter] = {is_copy, now}; }
  void leader_heard(const LeaderMark& mark);
  /// This node has won an election, which shows that its log is complete.
  void elected();

  bool is_copied() const { return is_copied_; }
  /// Returns the copies among the voters that have answered since then, if those voters are a
  /// majority and still cannot elect a leader. Otherwise the result is empty.
  std::vector<NodeId> blocking_copies(const Membership& membership, Instant since) const;

 private:
  struct Answer {
    bool is_copy = false;
    Instant at{};
  };

  bool is_copied_ = false;
  std::map<NodeId, Answer> answers_;
};

}  // namespace raft::core
