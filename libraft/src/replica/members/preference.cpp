#include "replica/members/preference.hpp"

#include <algorithm>

#include "core/random.hpp"

namespace raft::replica {
namespace {

// A follower must stay able to lead for this many election timeouts before it asks for leadership.
constexpr int fit_for = 4;
constexpr int attempts_forgotten_after = 1200;

constexpr int fit_doublings_max = 7;

}  // namespace

Preference::Step Preference::next_step(bool is_fit, Instant now) {
  const Duration timeout = options_.timing.election_timeout;
  const bool is_candidate = is_fit && outranks_leader();
  if (std::exchange(fit_in_, core_.term()) != core_.term() || !is_candidate) fit_since_.reset();
  if (!is_candidate || std::exchange(is_stepping_, true)) return Step::none;
  if (!fit_since_) fit_since_ = now;
  if (now - last_attempt_ > attempts_forgotten_after * timeout) doublings_ = 0;
  // Wait longer for each voter that is preferred over this node, so that those voters can request
  // leadership first.
  const Duration needed = timeout * fit_for * ((1 << doublings_) + voters_preferred());
  if (now - *fit_since_ < needed) return Step::probe;
  fit_since_.reset();
  last_attempt_ = now;
  doublings_ = std::min(doublings_ + 1, fit_doublings_max);
  return Step::take_over;
}

void Preference::step_ended(bool has_succeeded) {
  is_stepping_ = false;
  if (!has_succeeded) fit_since_.reset();
}

/// Breaks ties between voters of equal priority by rendezvous hashing. With this scheme, removing a
/// node changes the preferred leader of only those groups that it led.
std::uint64_t Preference::rendezvous_hash(NodeId voter) const {
  return core::Random(core::Random(options_.group.value).next() ^ voter.value).next();
}

Preference::Rank Preference::rank_of(NodeId voter, std::uint32_t priority) const {
  return {priority, options_.spread_leaders && priority > 0 ? rendezvous_hash(voter) : 0};
}

bool Preference::outranks_leader() const {
  const NodeId leader = core_.leader_at_hand();
  if (!leader || core_.is_leader()) return false;
  const std::optional<std::uint32_t> priority = versions_.priority_of(leader);
  if (!priority || rank_of(core_.id(), versions_.priority()) <= rank_of(leader, *priority))
    return false;
  const Membership& membership = *core_.membership().membership;
  return !membership.is_joint() && membership.is_voter(core_.id());
}

/// Counts the voters that may ask for leadership before this one. Voters of equal priority would
/// split the votes if they asked together, so rendezvous_hash() orders them.
int Preference::voters_preferred() const {
  const Rank own{versions_.priority(), rendezvous_hash(core_.id())};
  int count = 0;
  for (const NodeId voter : core_.membership().membership->voters()) {
    const std::optional<std::uint32_t> priority = versions_.priority_of(voter);
    if (voter != core_.id() && priority && Rank{*priority, rendezvous_hash(voter)} > own) ++count;
  }
  return count;
}

std::vector<NodeId> Preference::zero_priority_voters() const {
  std::vector<NodeId> voters;
  for (const Member& member : core_.membership().membership->members) {
    if (versions_.priority_of(member.id) == 0u) voters.push_back(member.id);
  }
  return voters;
}

}  // namespace raft::replica
