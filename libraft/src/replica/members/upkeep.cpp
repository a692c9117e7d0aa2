#include "replica/members/upkeep.hpp"

#include <algorithm>
#include <utility>

#include "core/quorum.hpp"

namespace raft::replica {

/// Once after each start, a member updates its address and attributes in the membership if they are
/// outdated. If an operator changes them later, that change stays until the member's next start.
void Upkeep::tell_address() {
  const Instant now = context_.clock.now();
  if (is_address_told_ || now < no_address_before_ || !core_.leader_at_hand()) return;
  if (context_.self.address.empty() || committed_self() == nullptr) return;
  const Duration patience = 2 * context_.options.timing.election_timeout;
  no_address_before_ = now + std::max<Duration>(patience, std::chrono::seconds(1));
  if (is_address_listed()) {
    // The address in the local membership is correct, but this node's log may lack a later
    // membership change. Check again after a linearizable read.
    requests_.read(ReadLevel::linearizable, now + patience, {}, [this](const Result<void>& result) {
      is_address_told_ = is_address_told_ || (result && is_address_listed());
    });
    return;
  }
  RAFT_LOG(context_.ports.log, info,
           "announcing this node's addresses to the cluster; its Raft address is " +
               context_.self.address);
  MembershipChange change;
  change.update.push_back({core_.id(), context_.self.address, context_.options.attributes});
  requests_.ask(Change{std::move(change)}, Done([this](const Result<void>& result) {
                  is_address_told_ = is_address_told_ || result.has_value();
                }));
}

/// Returns this node's record in the latest membership. Returns null if that membership lacks the
/// node, or is not committed yet.
const Member* Upkeep::committed_self() const {
  const LoggedMembership& current = core_.membership();
  const Member* own = current.membership->find(core_.id());
  const bool is_self = own != nullptr && own->instance == context_.self.instance;
  return is_self && current.index <= core_.commit() ? own : nullptr;
}

bool Upkeep::is_address_listed() const {
  const Member* own = committed_self();
  return own != nullptr && own->address == context_.self.address &&
         own->attributes == context_.options.attributes;
}

void Upkeep::maintain_version() {
  const MembershipPtr membership = core_.membership().membership;
  if (versions_.ask(*membership, context_.clock.now())) context_.wake();
  if (!context_.leads()) return;
  const ClusterVersion agreed = versions_.agreed(*membership);
  if (agreed == membership->version || !core_.raise_version(agreed, context_.clock.now())) return;
  RAFT_LOG(context_.ports.log, warning,
           "raising the cluster version from " + to_string(membership->version) + " to " +
               to_string(agreed) + ": earlier releases cannot run this cluster any more");
}

bool Upkeep::may_lead() const {
  if (context_.is_stopping() || context_.stop_preparations > 0) return false;
  if (core_.is_leader() || !core_.leader()) return true;
  const Membership& members = *core_.membership().membership;
  // A new node hears its leader before it has the first entry, and so knows no voters to reach.
  if (members.members.empty()) return true;
  return core::has_quorum(members, [&](NodeId voter) {
    if (voter == core_.id() || voter == core_.leader()) return true;
    if (const auto heard = context_.last_heartbeat(voter)) return !heard->is_silent;
    // A connection without a heartbeat is new or dead. That is enough for a transfer, which may
    // fail without harm, but not for the report on which a leader gives up its vote.
    return !members.is_joint() && context_.reaches(voter);
  });
}

void Upkeep::follow_preference() {
  if (core_.is_leader()) core_.avoid_as_successors(preference_.zero_priority_voters());
  const auto ended = [this](const Result<void>& result) {
    preference_.step_ended(result.has_value());
  };
  switch (preference_.next_step(core_.health().can_lead() && !context_.shortage(),
                                context_.clock.now())) {
    case Preference::Step::probe:
      requests_.read(ReadLevel::linearizable,
                     context_.clock.now() + context_.options.timing.election_timeout, {}, ended);
      break;
    case Preference::Step::take_over:
      RAFT_LOG(context_.ports.log, info, "asking for leadership, as this node is preferred");
      requests_.ask(Transfer{core_.id(), core_.term()}, Done(ended));
      break;
    case Preference::Step::none:
      break;
  }
}

void Upkeep::send_versions(NodeId peer) {
  versions_.answer(peer, core_.health(), context_.shortage().has_value());
}

void Upkeep::set_priority(std::uint32_t priority) {
  if (context_.has_failed()) return;
  sleep_.wake_up();
  versions_.set_priority(priority);
  core_.set_campaign_delay(campaign_delay(priority, context_.options.timing));
  for (const NodeId peer : context_.connected) {
    if (core::knows(core_, peer)) send_versions(peer);
  }
  context_.wake();
}

}  // namespace raft::replica
