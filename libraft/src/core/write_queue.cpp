#include "core/write_queue.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include "util/assert.hpp"

namespace raft::core {
namespace {

/// Whether an answer to the leader says all that an earlier one of its kind does.
bool outdates(const Message& newer, const Message& older) {
  if (newer.to != older.to || newer.term != older.term) return false;
  const auto follows = [](const PeerMark& mark, const PeerMark& earlier) {
    return mark.session == earlier.session && mark.round >= earlier.round;
  };
  if (const auto* reply = std::get_if<HeartbeatReply>(&newer.body)) {
    return follows(reply->mark, std::get<HeartbeatReply>(older.body).mark);
  }
  const auto* accepted = std::get_if<AppendAccepted>(&newer.body);
  if (accepted == nullptr) return false;
  const auto& earlier = std::get<AppendAccepted>(older.body);
  return accepted->match == earlier.match && follows(accepted->mark, earlier.mark);
}

}  // namespace

void WriteQueue::send_after_sync(Message&& message, const HardState& hard, const Log& log,
                                 Ready& ready) {
  if (is_confirmed(message, hard, log)) return ready.send.push_back(std::move(message));
  // While the disk hangs, each read round of the leader would add an answer.
  const auto is_of_kind = [&](const Message& other) {
    return other.body.index() == message.body.index();
  };
  const auto last = std::find_if(claims_.rbegin(), claims_.rend(), is_of_kind);
  if (last != claims_.rend() && outdates(message, *last)) {
    *last = std::move(message);
  } else {
    claims_.push_back(std::move(message));
  }
}

bool WriteQueue::is_confirmed(const Message& message, const HardState& hard, const Log& log) const {
  // A pre-vote request promises nothing. If it waited, requests would pile up behind a slow disk.
  if (std::holds_alternative<PreVoteRequest>(message.body)) return true;
  if (durable_hard_.term != message.term) return false;
  if (const auto* vote = std::get_if<VoteReply>(&message.body); vote != nullptr && vote->granted) {
    return durable_hard_.vote == message.to;
  }
  if (std::holds_alternative<VoteRequest>(message.body)) {
    return durable_hard_.vote == message.from;
  }
  // A leader that has a rejection does not show again where its log ends.
  if (durable_hard_.erased != hard.erased) return false;
  // An answer to a read round may promise a lease: that promise must be on disk.
  if (durable_hard_.lease_seen < hard.lease_seen) return false;
  if (const auto* accepted = std::get_if<AppendAccepted>(&message.body)) {
    return accepted->match <= log.stable();
  }
  return true;
}

void WriteQueue::stage(const HardState& hard, Log& log, Instant now, Ready& ready) {
  PersistWork work;
  log.stage(work);
  if (hard != written_hard_) work.hard_state = hard;
  check_batch(work, hard, log);
  written_hard_ = hard;
  staged_.push_back({work.number, hard, work.base, log.last_index(), now});
  ready.persist = std::move(work);
}

/// After each batch the disk holds a state that this node was in (D4), for a power cut may come
/// after any of them.
void WriteQueue::check_batch(const PersistWork& work, const HardState& hard, const Log& log) const {
  RAFT_ASSERT(log.last().term <= hard.term, "D4: an entry is newer than the term on disk");
  RAFT_ASSERT(hard.commit <= log.last_index(), "D4: commit on disk is above the last entry");
  RAFT_ASSERT(hard.term >= written_hard_.term, "D4: the term on disk falls");
  RAFT_ASSERT(hard.commit >= written_hard_.commit, "D4: commit on disk falls");
  RAFT_ASSERT(
      hard.term > written_hard_.term || !written_hard_.vote || hard.vote == written_hard_.vote,
      "D4: the vote on disk changes within a term");
  RAFT_ASSERT(!work.base || hard.commit >= work.base->last.index,
              "D4: commit on disk is below the base");
}

void WriteQueue::persisted(std::uint64_t number, const HardState& hard, Log& log, Instant now,
                           Duration election_timeout, Ready& ready) {
  RAFT_ASSERT(!staged_.empty() && number >= staged_.front().number, "confirmed out of order");
  RAFT_ASSERT(number <= staged_.back().number, "confirmed before it was handed out");
  while (!staged_.empty() && staged_.front().number <= number) {
    const Staged& batch = staged_.front();
    pace_.ended(std::min(batch.taken, now), now, election_timeout);
    durable_hard_ = batch.hard_state;
    if (batch.base) ready.restore = batch.base;
    log.confirm(batch.number, batch.last);
    staged_.pop_front();
  }
  if (claims_.empty()) return;
  for (Message& message : std::exchange(claims_, {})) {
    // Claims of an older term are dropped: the newer term may have replaced what they are about.
    if (message.term != hard.term) continue;
    std::vector<Message>& queue = is_confirmed(message, hard, log) ? ready.send : claims_;
    queue.push_back(std::move(message));
  }
}

void WriteQueue::withhold_vote(NodeId candidate, Ready& ready) {
  const auto is_vote = [candidate](const Message& message) {
    return message.to == candidate && std::holds_alternative<VoteReply>(message.body);
  };
  std::erase_if(claims_, is_vote);
  std::erase_if(ready.send, is_vote);
}

void WriteQueue::renew_health(const Health& health, Ready& ready) {
  const auto renew = [&]<class Body>(Body& body) {
    if constexpr (requires { body.mark.health; }) body.mark.health = health;
  };
  for (Message& message : claims_) std::visit(renew, message.body);
  for (Message& message : ready.send) std::visit(renew, message.body);
}

void WriteQueue::stood_still(Duration duration) {
  for (Staged& batch : staged_) batch.taken += duration;
}

}  // namespace raft::core
