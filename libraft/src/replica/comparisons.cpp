#include "replica/comparisons.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "core/quorum.hpp"

namespace raft::replica {
namespace {

using State = DigestReply::State;
using Verdict = StateComparison::Verdict;

constexpr std::size_t own_digests_max = 8;
constexpr int doubts_counted_max = 10;

std::optional<std::uint64_t> digest_of(const Digests& digests, NodeId member) {
  const auto found = digests.find(member);
  return found == digests.end() ? std::nullopt : found->second;
}

std::optional<std::uint64_t> digest_of_majority(const Digests& digests,
                                                const Membership& membership) {
  for (const auto& answer : digests) {
    const auto agrees = [&](NodeId voter) { return digest_of(digests, voter) == answer.second; };
    if (answer.second && core::has_quorum(membership, agrees)) return answer.second;
  }
  return std::nullopt;
}

std::string nodes_in_words(const std::vector<NodeId>& nodes) {
  std::string text = nodes.size() == 1 ? "node" : "nodes";
  for (const NodeId node : nodes) text += " " + to_string(node);
  return text;
}

std::string in_words(const StateComparison& result) {
  std::string text = "compared the states at index " + to_string(result.index) + ": ";
  switch (result.verdict) {
    case Verdict::equal:
      text += "they are equal";
      break;
    case Verdict::outvoted:
      text += "the majority has another one than " + nodes_in_words(result.differing);
      break;
    case Verdict::split:
      text += "those of " + nodes_in_words(result.differing) +
              " differ and no majority agrees, so none is overwritten";
      break;
    case Verdict::incomplete:
      text += "too few members took part";
      break;
  }
  return result.absent.empty() ? text : text + "; no digest of " + nodes_in_words(result.absent);
}

}  // namespace

StateComparison judge(const Digests& digests, const Membership& membership) {
  const std::optional<std::uint64_t> majority = digest_of_majority(digests, membership);
  StateComparison result;
  std::set<std::uint64_t> distinct;
  for (const Member& member : membership.members) {
    const std::optional<std::uint64_t> digest = digest_of(digests, member.id);
    if (!digest) {
      result.absent.push_back(member.id);
      continue;
    }
    distinct.insert(*digest);
    if (digest != majority) result.differing.push_back(member.id);
  }
  if (distinct.size() > 1) {
    result.verdict = majority ? Verdict::outvoted : Verdict::split;
  } else {
    result.verdict = majority ? Verdict::equal : Verdict::incomplete;
    result.differing.clear();
  }
  return result;
}

Comparisons::Comparisons(const Parts& parts)
    : parts_(parts), last_at_start_(parts.core.log().last_index()) {}

bool Comparisons::begins_at(const Entry& entry) const {
  return std::holds_alternative<Compare>(entry.body) && parts_.options.integrity.compare &&
         entry.index > last_at_start_;
}

void Comparisons::begin(Capture capture) {
  abandon();
  const Index index = capture.meta.last.index;
  MembershipPtr members = capture.meta.membership.membership;
  Digest own(std::move(capture), parts_.options.integrity.compare_bytes_per_second, parts_.worker,
             parts_.driver);
  round_ = Round{index, std::move(members), std::move(own), parts_.driver.now()};
}

void Comparisons::abandon() {
  if (round_) round_->own.cancel();
  round_.reset();
}

// --- starting one ---

// A replica that has passed a Compare entry without a digest needs a later one.
void Comparisons::want(Index after) {
  if (round_ && round_->index > after) return;
  const CompareRequest request{std::max(after, parts_.core.applied_index())};
  if (parts_.core.is_leader()) return received(request);
  if (const NodeId leader = parts_.core.leader_at_hand()) send(leader, request);
}

void Comparisons::received(const CompareRequest& request) {
  if (parts_.core.is_leader())
    wanted_after_ = std::max(request.after, wanted_after_.value_or(Index{}));
}

/// Periods are counted by the log's clock, so that neither restarts nor elections put one off.
std::int64_t Comparisons::period_at(Instant now) const {
  const core::Leader& leader = *parts_.core.leader_state();
  const Duration every = parts_.options.integrity.compare_every;
  const Duration time = leader.time_at_start.since_founding + (now - leader.clock_at_start);
  return every > Duration{0} ? time / every : 0;
}

bool Comparisons::is_idle(Instant now) const {
  if (round_) return false;
  if (!parts_.options.integrity.compare || !parts_.core.is_leader()) return true;
  return !wanted_after_ && period_at(now) == period_;
}

void Comparisons::lead(Instant now) {
  core::Core& core = parts_.core;
  const core::Leader& leader = *core.leader_state();
  if (std::exchange(led_, core.term()) != core.term()) {
    period_ = period_at(leader.clock_at_start);
    appended_ = {};
  }
  if (wanted_after_ < appended_) wanted_after_.reset();
  const std::int64_t period = period_at(now);
  if (period == period_ && !wanted_after_) return;
  const bool is_under_way = round_ || appended_ > core.commit();
  if (is_under_way || leader.transfer || !core.has_space()) return;
  if (core.membership().membership->version.library < 2) return;
  core.begin_comparison(now);
  appended_ = core.log().last_index();
  period_ = period;
  wanted_after_.reset();
}

// --- carrying one out ---

std::optional<Comparisons::Finding> Comparisons::tick(Instant now) {
  if (!parts_.options.integrity.compare) return std::nullopt;
  if (parts_.core.is_leader()) lead(now);
  if (!round_) return std::nullopt;
  Round& round = *round_;
  const NodeId self = parts_.core.id();
  if (!round.digests.contains(self)) {
    round.own.resume();
    if (!round.own.result()) return std::nullopt;
    if (std::optional<Finding> unreadable = finish_own(round, now)) return unreadable;
  }
  const bool awaits_others = ask_others(round, now);
  StateComparison result = judge(round.digests, *round.members);
  const bool differs =
      result.verdict == Verdict::outvoted && std::ranges::count(result.differing, self) > 0;
  if (awaits_others && !differs) return std::nullopt;
  const Index index = round.index;
  end(round, std::move(result), now);
  round_.reset();
  if (!differs) return std::nullopt;
  return Finding{
      {Errc::corrupt, "the state differs from the majority's at index " + to_string(index)}, true};
}

std::optional<Comparisons::Finding> Comparisons::finish_own(Round& round, Instant now) {
  const Result<std::uint64_t> own = round.own.result().value_or(Errc::stopped);
  round.progress_at = now;
  round.digests[parts_.core.id()] = own ? std::optional(*own) : std::nullopt;
  if (own) {
    own_digests_[round.index] = *own;
    if (own_digests_.size() > own_digests_max) own_digests_.erase(own_digests_.begin());
  } else if (is_damage(own.error())) {
    return Finding{own.error()};
  } else {
    RAFT_LOG(parts_.log, error, "cannot hash the state: " + own.error().detail);
  }
  return std::nullopt;
}

/// Returns whether an answer is still to be expected.
bool Comparisons::ask_others(Round& round, Instant now) {
  const bool asks = now >= round.ask_at;
  if (asks) round.ask_at = now + parts_.options.timing.heartbeat;
  bool awaits = false;
  for (const Member& member : round.members->members) {
    if (round.digests.contains(member.id) || !parts_.connected.contains(member.id)) continue;
    if (asks) send(member.id, DigestRequest{round.index});
    awaits = true;
  }
  return awaits && now - round.progress_at < parts_.options.timing.snapshot_patience;
}

void Comparisons::received(NodeId from, const DigestRequest& request) {
  const core::Core& core = parts_.core;
  const auto answer = [&](State state, std::uint64_t value) {
    send(from, DigestReply{request.index, core.options().instance, state, value});
  };
  if (const auto own = own_digests_.find(request.index); own != own_digests_.end()) {
    answer(State::known, own->second);
  } else if (round_ && round_->index == request.index && !round_->digests.contains(core.id())) {
    answer(State::hashing, round_->own.bytes());
  } else if (core.lacks_machine()) {
    answer(State::healing, 0);
  } else if (request.index <= core.applied_index() || core.is_restoring()) {
    answer(State::absent, 0);
  }
}

void Comparisons::received(NodeId from, const DigestReply& reply) {
  if (!round_ || round_->index != reply.index) return;
  const State state = round_->members->names(from, reply.instance) ? reply.state : State::absent;
  if (state == State::hashing) {
    const bool is_further = std::exchange(round_->hashed[from], reply.value) < reply.value;
    if (is_further) round_->progress_at = parts_.driver.now();
    return;
  }
  if (state == State::healing) round_->healing.insert(from);
  round_->digests.emplace(from, state == State::known ? std::optional(reply.value) : std::nullopt);
}

/// Without a majority, a state is confirmed only if no voter can have another one.
const char* Comparisons::doubt_after(const Round& round, const StateComparison& result) const {
  const NodeId self = parts_.core.id();
  if (result.verdict == Verdict::split) return "the states differ and no majority agrees";
  if (!digest_of(round.digests, self)) return "it cannot hash its state";
  if (std::ranges::count(result.differing, self) > 0) return "its state differs";
  const auto may_object = [&](NodeId member) {
    return round.members->is_voter(member) && !round.healing.contains(member);
  };
  const bool is_open =
      result.verdict == Verdict::incomplete && std::ranges::any_of(result.absent, may_object);
  return is_open ? "too few voters confirm its state" : nullptr;
}

void Comparisons::end(const Round& round, StateComparison result, Instant now) {
  result.index = round.index;
  result.bytes = round.own.bytes();
  doubt_ = doubt_after(round, result);
  doubts_in_a_row_ = doubt_ == nullptr ? 0 : std::min(doubts_in_a_row_ + 1, doubts_counted_max);
  doubt_rests_until_ =
      now + doubts_in_a_row_ * (now - round.begun + 4 * parts_.options.timing.election_timeout);
  if (result.differing.empty()) {
    RAFT_LOG(parts_.log, info, in_words(result));
  } else {
    RAFT_LOG(parts_.log, error, in_words(result));
  }
  ++count_;
  last_ = std::move(result);
  last_ended_at_ = now;
}

// --- results ---

std::optional<StateComparison> Comparisons::last(Instant now) const {
  std::optional<StateComparison> last = last_;
  if (last) last->age = now - last_ended_at_;
  return last;
}

void Comparisons::send(NodeId to, ServiceBody body) {
  if (parts_.transport.version_with(to) < 2) return;
  parts_.transport.send(parts_.options.group,
                        ServiceMessage{parts_.core.id(), to, std::move(body)});
  parts_.driver.wake(parts_.options.group);
}

}  // namespace raft::replica
