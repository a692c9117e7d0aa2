// The rule for voters that run on a copy of their data directory. Safety depends on it.
//
// A copy may be older than its original, and lack votes and entries that the original had
// acknowledged. So until it has caught up with a leader, its votes and acknowledgements count only
// if all voters agree. See docs/internals/decisions/0008-a-vote-is-bound-to-a-data-directory.md.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <vector>

#include <libraft/membership.hpp>
#include <libraft/types.hpp>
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

/// The highest index that a majority without the copies has reached, or all voters.
Index quorum_index(const Membership& membership, const std::function<Index(NodeId)>& match,
                   const std::function<bool(NodeId)>& is_copy);

/// The result of the votes so far, of which `copies` were given by copies.
Verdict tally(const Membership& membership, const std::map<NodeId, bool>& votes,
              const std::set<NodeId>& copies);

/// Remembers which voters have answered this node's requests for votes, to explain why no leader is
/// elected. No decision depends on it.
class VoteAnswers {
 public:
  void add(NodeId voter, bool is_copy, Instant now) { answers_[voter] = {is_copy, now}; }
  void clear() { answers_.clear(); }
  /// Returns the copies among the voters that have answered since then, if those voters are a
  /// majority and still cannot elect a leader. Otherwise the result is empty.
  std::vector<NodeId> blocking_copies(const Membership& membership, Instant since) const;

 private:
  struct Answer {
    bool is_copy = false;
    Instant at{};
  };

  std::map<NodeId, Answer> answers_;
};

}  // namespace raft::core
