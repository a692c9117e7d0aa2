#include "replica/repair/comparisons.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "protocol/features.hpp"
#include "replica/lifecycle/machine_state.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::replica {
namespace {

using State = DigestReply::State;
using Verdict = StateComparison::Verdict;

constexpr std::size_t own_digests_max = 8;
constexpr int unconfirmed_counted_max = 10;

}  // namespace

Comparisons::Comparisons(Context& context, StateStanding standing)
    : context_(context), standing_(standing) {
  if (is_split(standing_) && integrity_.compare) {
    last_.emplace().verdict = Verdict::split;
    last_ended_at_ = core_.now();
  }
  seek_confirmation();
}

// Whether applying `entry` starts a comparison. Only a Compare entry appended since the replica
// started does so. Such an entry has a higher index than `last_at_start_`, or a higher term if a
// later leader has overwritten uncommitted entries.
bool Comparisons::begins_at(const Entry& entry) const {
  return std::holds_alternative<Compare>(entry.body) && integrity_.compare &&
         (entry.index > last_at_start_.index || entry.term > last_at_start_.term);
}

void Comparisons::begin(Capture capture, NodeId trusted) {
  abandon();
  const Index index = capture.meta.last.index;
  MembershipPtr members = capture.meta.membership.membership;
  Digest own(std::move(capture), integrity_.compare_bytes_per_second, context_.ports.worker,
             context_.ports.driver);
  Round& round =
      round_.emplace(Round{index, std::move(members), std::move(own), context_.clock.peek()});
  round.collected.trusted = trusted;
  round.collected.is_split = is_split(standing_);
  if (is_copy(standing_)) round.collected.copies.insert(core_.id());
}

void Comparisons::abandon() {
  if (round_) round_->own.cancel();
  round_.reset();
}

// --- whether the state is confirmed ---

/// Updates `standing_` (whether this replica's state is confirmed, copied or disputed), and
/// persists it in marker files. A failed file update is only logged, because it does little harm.
/// At worst, a restarted replica treats a confirmed state as unconfirmed, or is unaware of a
/// dispute until the next comparison.
void Comparisons::handle(StandingEvent event) {
  const StateStanding former = std::exchange(standing_, next(standing_, event));
  for (const MarkChange change : mark_changes(former, standing_)) {
    auto result = std::make_shared<Result<void>>();
    context_.files_queue.run(
        [this, change, result] {
          *result = context_.ports.files.set_mark(change.mark, change.is_set);
        },
        [this, result] {
          if (*result) return;
          RAFT_LOG(context_.ports.log, warning,
                   "cannot record a comparison: " + result->error().detail);
        });
  }
}

/// Records that a snapshot has started to arrive from `source`. If `source` may hold a wrong state
/// (it is in `losers_`), its snapshot could overwrite the only correct one. In that case this
/// replica marks its own state, if usable, as disputed: a disputed state is backed up before it is
/// replaced.
void Comparisons::transfer_begun(NodeId source) {
  source_ = source;
  if (losers_.contains(source) && !core_.apply_queue().lacks_machine())
    handle(StandingEvent::split);
  handle(StandingEvent::transfer_begun);
}

void Comparisons::seek_confirmation() {
  if (integrity_.compare && awaits_confirmation()) confirmation_ = {core_.log().last_index()};
}

void Comparisons::maintain(Instant now) {
  if (!confirmation_.is_due(now) || core_.apply_queue().is_restoring()) return;
  if (!has(core_.membership().membership->version, Feature::comparisons)) return;
  const Index after = std::min(confirmation_.after.value_or(Index{}), core_.log().last_index());
  confirmation_.after = after;
  want(after);
}

/// Schedules another comparison, with backoff, if `round` has left a replica's state unconfirmed. A
/// retry is made only if a digest was missing from this replica or from a connected member. It runs
/// on a timer, because members do not announce when they can compute a digest again.
///
/// A split (the states differ and no majority agrees) is not retried.
void Comparisons::plan_confirmation(const Round& round, const StateComparison& result,
                                    Instant now) {
  if (awaits_confirmation() && confirmation_.after >= round.index) return;
  const auto is_in_reach = [&](NodeId member) {
    return member == core_.id() || context_.connected.contains(member);
  };
  if (!awaits_confirmation() || is_split(standing_) ||
      std::ranges::none_of(result.absent, is_in_reach)) {
    confirmation_ = {};
    return;
  }
  const Duration pause = std::max(2 * confirmation_.pause,
                                  now - round.begun + 4 * context_.options.timing.election_timeout);
  confirmation_ = {round.index, now + pause, pause};
}

// --- starting a comparison ---

// Requests a comparison at a log index above `after`. The index must also be above the applied
// index, because this replica cannot hash its state as it was at an earlier entry.
void Comparisons::want(Index after, NodeId trusted) {
  if (round_ && round_->index > after && (!trusted || trusted == round_->collected.trusted)) return;
  const CompareRequest request{std::max(after, core_.applied_index()), trusted};
  if (core_.is_leader()) return received(request);
  if (const NodeId leader = core_.leader_at_hand()) send(leader, request);
}

void Comparisons::received(const CompareRequest& request) {
  if (!core_.is_leader() || !integrity_.compare) return;
  if (request.trusted && !has(core_.membership().membership->version, Feature::trust)) return;
  const bool has_ruling = led_.term == core_.term() &&
                          led_.appended_trust.trusted == request.trusted &&
                          led_.appended_trust.index > request.after;
  if (request.trusted && has_ruling) return;
  if (!wanted_) wanted_ = request;
  wanted_->after = std::max(wanted_->after, request.after);
  if (request.trusted) wanted_->trusted = request.trusted;
}

/// Returns how many intervals of compare_every have passed. It uses the time in the replicated log,
/// so that neither restarts nor elections postpone the periodic comparison.
std::int64_t Comparisons::period_at(Instant now) const {
  const core::Leader& leader = *core_.leader_state();
  const Duration every = integrity_.compare_every;
  const Duration time =
      leader.clock.time_at_start().since_founding + (now - leader.clock.started());
  return every > Duration{0} ? time / every : 0;
}

bool Comparisons::is_idle(Instant now) const {
  if (round_ || confirmation_.is_due(now)) return false;
  if (!integrity_.compare || !core_.is_leader()) return true;
  return !wanted_ && period_at(now) == led_.period;
}

// Appends a Compare entry if one is requested or periodically due. A requested comparison may be
// needed for healing, so it begins even while the disks are short of space.
void Comparisons::lead(Instant now) {
  const core::Leader& leader = *core_.leader_state();
  if (led_.term != core_.term()) led_ = {core_.term(), period_at(leader.clock.started())};
  if (wanted_ && !wanted_->trusted && wanted_->after < led_.appended) wanted_.reset();
  const std::int64_t period = period_at(now);
  if (!wanted_ && (period == led_.period || !core_.has_space())) return;
  const bool is_under_way = round_ || led_.appended > core_.commit();
  // Wait two election timeouts after a comparison in which the operator declared one replica's
  // state correct. A new comparison would cancel that declaration on members that have not acted on
  // it yet.
  const bool has_just_trusted = trust_result_.trusted && trust_result_.index == ended() &&
                                now - last_ended_at_ < 2 * context_.options.timing.election_timeout;
  if (is_under_way || has_just_trusted || leader.transfer) return;
  if (!has(core_.membership().membership->version, Feature::comparisons)) return;
  const NodeId trusted = wanted_ ? wanted_->trusted : NodeId{};
  core_.begin_comparison(now, trusted);
  led_.appended = core_.log().last_index();
  if (trusted) led_.appended_trust = {led_.appended, trusted};
  led_.period = period;
  wanted_.reset();
}

// --- running a comparison ---

std::optional<Comparisons::Finding> Comparisons::tick(bool is_receiving, Instant now) {
  if (!integrity_.compare) return std::nullopt;
  if (core_.is_leader()) {
    lead(now);
  } else {
    wanted_.reset();
  }
  if (!round_) return std::nullopt;
  Round& round = *round_;
  const NodeId self = core_.id();
  if (!round.collected.digests.contains(self)) {
    round.own.resume();
    if (!round.own.result()) return std::nullopt;
    if (std::optional<Finding> unreadable = finish_own(round, now)) return unreadable;
  }
  const bool awaits_others = ask_others(round, now);
  StateComparison result = judge(round.collected, *round.members);
  const bool differs =
      result.verdict == Verdict::outvoted && std::ranges::count(result.differing, self) > 0;
  if (awaits_others && !differs) return std::nullopt;
  const Index index = round.index;
  draw_conclusions(round, result, is_receiving);
  plan_confirmation(round, result, now);
  end(round, std::move(result), now);
  round_.reset();
  if (!differs) return std::nullopt;
  return Finding{
      {Errc::corrupt, "the state differs from the majority's at index " + to_string(index)}, true};
}

std::optional<Comparisons::Finding> Comparisons::finish_own(Round& round, Instant now) {
  Result<std::uint64_t> own = round.own.result().value_or(Errc::stopped);
  // Reject the operator's declaration that this replica's state is correct if a peer's snapshot has
  // overwritten the state during the dispute. The operator may have meant the old state. Reporting
  // no digest rejects the declaration.
  if (own && round.collected.trusted == core_.id() && standing_ == StateStanding::replaced) {
    own = Error{Errc::conflict, "it was replaced during the split; trust the node it came from"};
  }
  round.progress_at = now;
  round.collected.digests[core_.id()] = own ? std::optional(*own) : std::nullopt;
  if (own) {
    own_digests_[round.index] = {*own, round.collected.copies.contains(core_.id())};
    if (own_digests_.size() > own_digests_max) own_digests_.erase(own_digests_.begin());
  } else if (lifecycle::is_damage(own.error())) {
    return Finding{own.error()};
  } else {
    RAFT_LOG(context_.ports.log, error, "cannot hash the state: " + own.error().detail);
  }
  return std::nullopt;
}

/// Asks the connected members for their digests. Returns whether to keep waiting for an answer.
bool Comparisons::ask_others(Round& round, Instant now) {
  const Timing& timing = context_.options.timing;
  const bool asks = now >= round.ask_at;
  if (asks) round.ask_at = now + timing.heartbeat;
  bool awaits = false;
  for (const Member& member : round.members->members) {
    if (round.collected.digests.contains(member.id) || !context_.reaches(member.id)) continue;
    if (asks) send(member.id, DigestRequest{round.index});
    awaits = true;
  }
  // Give up once hashing has made no progress for `patience`. That is at least an election timeout,
  // because news of a member's progress can take a heartbeat interval plus a round trip to arrive.
  const Duration patience =
      std::max(context_.options.tuning.snapshot_patience, timing.election_timeout);
  return awaits && now - round.progress_at < patience;
}

void Comparisons::received(NodeId from, const DigestRequest& request) {
  const auto answer = [&](State state, std::uint64_t value, const OwnDigest& about = {}) {
    send(from, DigestReply{request.index, core_.options().instance, state, value, about.is_copy,
                           is_split(standing_), about.is_void});
  };
  // The replica is stuck if applying entries or syncing the log takes too long. Syncing matters
  // because an entry is applied only after it is on disk.
  const Health health = core_.health();
  const bool is_stuck = std::max(health.apply_delay, health.sync_time) >=
                        4 * context_.options.timing.election_timeout;
  if (const auto own = own_digests_.find(request.index); own != own_digests_.end()) {
    answer(State::known, own->second.value, own->second);
  } else if (round_ && round_->index == request.index &&
             !round_->collected.digests.contains(core_.id())) {
    answer(State::hashing, round_->own.bytes());
  } else if (core_.apply_queue().lacks_machine()) {
    answer(State::healing, 0);
  } else if (request.index <= core_.applied_index() || core_.apply_queue().is_restoring()) {
    answer(State::absent, 0);
  } else if (is_stuck || context_.unfit_snapshot) {
    answer(State::absent, 1);
  }
}

void Comparisons::received(NodeId from, const DigestReply& reply) {
  if (!round_ || round_->index != reply.index) return;
  const State state = round_->members->names(from, reply.instance) ? reply.state : State::absent;
  if (state == State::hashing) {
    const bool is_further = std::exchange(round_->hashed[from], reply.value) < reply.value;
    if (is_further) round_->progress_at = context_.clock.peek();
    return;
  }
  CollectedDigests& collected = round_->collected;
  const auto digest = state == State::known ? std::optional(reply.value) : std::nullopt;
  if (!collected.digests.emplace(from, digest).second) return;
  if (state == State::healing) collected.healing.insert(from);
  if (state == State::absent && reply.value == 1) round_->stuck.insert(from);
  if (reply.is_copy) collected.copies.insert(from);
  collected.is_split = collected.is_split || reply.is_split;
  collected.is_void = collected.is_void || reply.is_void;
}

// --- results ---

/// Updates `losers_`, the members that may still hold a wrong state. Called after a comparison has
/// found this replica's state correct.
///
/// If the comparison ends a split (no digest had a majority), the set becomes the members whose
/// digest differs or is missing, except those that are healing. Any other comparison only removes
/// the members that no longer fit this description.
void Comparisons::note_losers(const CollectedDigests& collected, const StateComparison& result) {
  std::set<NodeId> others(result.differing.begin(), result.differing.end());
  others.insert(result.absent.begin(), result.absent.end());
  std::erase_if(others, [&](NodeId member) {
    return collected.healing.contains(member) || !(is_split(standing_) || losers_.contains(member));
  });
  losers_ = std::move(others);
}

/// Updates `standing_` from a comparison's result. Once the replicas' digests disagree, the
/// disagreement stays open until the correct digest is known. It is not resolved merely because the
/// dissenting members are absent from a later comparison.
void Comparisons::draw_conclusions(const Round& round, StateComparison& result, bool is_receiving) {
  const CollectedDigests& collected = round.collected;
  const std::optional<std::uint64_t> settled = settled_digest(collected, *round.members);
  const bool is_trust_accepted = collected.trusted && collected.trusted_digest(*round.members);
  const bool is_kept = !is_receiving && !core_.apply_queue().is_restoring();
  const bool is_right = settled && settled == collected.digest_of(core_.id());
  if (is_right) note_losers(collected, result);
  if (settled && !is_right) losers_.clear();

  if (is_right && is_kept) {
    handle(is_trust_accepted && collected.trusted == core_.id() ? StandingEvent::trusted
                                                                : StandingEvent::confirmed);
  } else if ((is_right && losers_.contains(source_)) || result.verdict == Verdict::split) {
    handle(StandingEvent::split);
  } else if (settled) {
    handle(StandingEvent::settled);
  }
  if (is_split(standing_) && result.verdict != Verdict::split) {
    result.verdict = Verdict::split;
    if (last_) result.differing = last_->differing;
  }
  has_open_copies_ = !settled && !collected.copies.empty();
  if (!collected.trusted) return;
  const NodeId trusted = collected.trusted;
  const bool is_declined = collected.digests.contains(trusted) && !collected.digest_of(trusted) &&
                           !round.stuck.contains(trusted);
  trust_result_ = {round.index, trusted, is_trust_accepted, is_declined};
  const auto own = own_digests_.find(round.index);
  if (own != own_digests_.end()) own->second.is_void = !is_trust_accepted;
}

bool Comparisons::is_open() const {
  return integrity_.compare && (is_split(standing_) || has_open_copies_);
}

/// Returns why the comparison has not confirmed this replica's state, or null if it has.
///
/// Verdict::incomplete (too few digests) still confirms the state in two cases: every other voter
/// agrees or is healing, or the operator has declared the state correct.
const char* Comparisons::why_unconfirmed(const Round& round, const StateComparison& result) const {
  const NodeId self = core_.id();
  if (result.verdict == Verdict::split) return "the states differ and no majority agrees";
  if (!round.collected.digest_of(self)) return "it cannot hash its state";
  if (std::ranges::count(result.differing, self) > 0) return "its state differs";
  const auto may_object = [&](NodeId member) {
    return round.members->is_voter(member) && !round.collected.healing.contains(member);
  };
  const bool is_open = result.verdict == Verdict::incomplete &&
                       standing_ != StateStanding::trusted &&
                       std::ranges::any_of(result.absent, may_object);
  return is_open ? "too few voters confirm its state" : nullptr;
}

void Comparisons::end(const Round& round, StateComparison result, Instant now) {
  result.index = round.index;
  result.bytes = round.own.bytes();
  unconfirmed_.why = why_unconfirmed(round, result);
  unconfirmed_.in_a_row = unconfirmed_.why == nullptr
                              ? 0
                              : std::min(unconfirmed_.in_a_row + 1, unconfirmed_counted_max);
  unconfirmed_.rests_until =
      now +
      unconfirmed_.in_a_row * (now - round.begun + 4 * context_.options.timing.election_timeout);
  if (result.differing.empty() && !is_split(standing_)) {
    RAFT_LOG(context_.ports.log, info, in_words(result));
  } else {
    RAFT_LOG(context_.ports.log, error, in_words(result));
  }
  ++context_.counters.comparisons;
  last_ = std::move(result);
  last_ended_at_ = now;
}

std::optional<StateComparison> Comparisons::last(Instant now) const {
  std::optional<StateComparison> last = last_;
  if (last) last->age = now - last_ended_at_;
  return last;
}

void Comparisons::send(NodeId to, ServiceBody body) {
  context_.send(to, std::move(body));
  context_.ports.driver.wake(context_.options.group);
}

}  // namespace raft::replica
