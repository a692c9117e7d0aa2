#include "replica/host/host.hpp"

#include <algorithm>
#include <utility>

namespace raft::replica {
namespace {

/// What callers get of their replies in one turn.
constexpr std::size_t reply_bytes_at_once = std::size_t{1} << 20;

}  // namespace

Host::Host(HostDriver& driver, IdentityKeeper& identity, util::Log log)
    : driver_(driver), identity_(identity), log_(std::move(log)) {}

Host::~Host() = default;

Replica* Host::replica(GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : found->second->replica();
}

util::Log Host::log(GroupId group) const {
  return group == GroupId{} ? log_ : log_.prefixed("group " + to_string(group) + ": ");
}

// --- groups ---

void Host::take_in(HostedGroup& group) {
  groups_[group.id()] = &group;
  heartbeats_.serve(group.options().timing);
  if (group.replica() != nullptr) opened(group);
}

void Host::let_go(GroupId group) {
  groups_.extract(group).mapped()->close();
  failed_.erase(group);
  stopped_.insert(group);
  peers_changed_ = true;
  driver_.wake();
}

// Connections that other groups need exist already.
void Host::opened(HostedGroup& group) {
  driver_.opened(group.id());
  for (const auto& [peer, directory] : connected_) group.replica()->peer_connected(peer);
  // Peers ask for the versions once for each connection, but the group may have other options now.
  // The answer also wakes a sleeping leader, which an erased replica does not know.
  if (stopped_.erase(group.id()) > 0 || group.replica()->core().hard_state().erased) {
    for (const auto& [peer, directory] : connected_) {
      group.receive({peer, identity_.identity()->node, VersionRequest{}}, {});
    }
  }
  peers_changed_ = true;
  wake(group.id());
}

void Host::leader_changed(GroupId group, NodeId leader, Term term) {
  peers_changed_ = true;
  driver_.leader_changed(group, leader, term);
}

bool Host::is_needed_beside(GroupId group, NodeId peer) const {
  return std::any_of(groups_.begin(), groups_.end(), [&](const auto& item) {
    const Replica* other = item.second->replica();
    return item.first != group && other != nullptr && !other->failure() &&
           core::knows(other->core(), peer);
  });
}

std::optional<InstanceId> Host::directory_of(NodeId peer) const {
  const auto found = connected_.find(peer);
  return found == connected_.end() ? std::nullopt : std::optional(found->second.instance);
}

// May be called twice: by `Beginning` and by the replica.
void Host::failed(GroupId group, const Error& why) {
  if (!failed_.insert(group).second) return;
  has_new_failure_ = true;
  wake(group);
  if (Replica* failed = replica(group)) {
    failed->fail(why);
    if (failed->told_leader()) driver_.leader_changed(group, NodeId{}, failed->core().term());
  } else {
    groups_.at(group)->failed(why);
    RAFT_LOG(log(group), error, "the group has failed: " + why.detail);
  }
  driver_.failed(group, why);
}

// --- the turn ---

void Host::wake(GroupId group) {
  woken_.insert(group);
  driver_.wake();
}

// The groups of a turn share their sends.
bool Host::flushes_early() {
  constexpr std::size_t batches_per_send = 128;
  return turning_.size() <= 1 || ++batches_ % batches_per_send == 0;
}

// Groups to which nothing has happened cost nothing: there may be thousands.
void Host::turn() {
  turning_.merge(std::exchange(woken_, {}));
  apply_time_ = {};
  const auto first = turning_.lower_bound(std::exchange(first_to_pump_, {}));
  for (auto at = first; at != turning_.end(); ++at) pump(*at);
  for (auto at = turning_.begin(); at != first; ++at) pump(*at);
  // A group that has just failed needs its connections for its last answers.
  if (peers_changed_ && !has_new_failure_ && now() >= no_peer_update_before_) update_peers();
  driver_.transport().flush();
}

// The group that uses up the time for applying comes last in the next turn, so that its backlog
// does not starve the other groups.
void Host::pump(GroupId group) {
  Replica* const awake = replica(group);
  if (awake == nullptr) return;
  const bool had_time = has_time_to_apply();
  awake->pump();
  if (had_time && !has_time_to_apply()) first_to_pump_ = GroupId{group.value + 1};
  disconnect_replaced(*awake);
}

// A failed group's connections are closed in the next turn, after its last answers.
void Host::run_completions() {
  for (const GroupId group : std::exchange(turning_, {})) {
    if (Replica* awake = replica(group)) awake->run_completions(reply_bytes_at_once);
  }
  driver_.transport().flush();
  if (!std::exchange(has_new_failure_, false)) return;
  peers_changed_ = true;
  driver_.wake();
}

void Host::tick() {
  if (peers_changed_) driver_.wake();
  if (groups_.empty()) return;
  const Instant now = this->now();
  tell_inflows();
  if (heartbeats_.has_peer_fallen_silent(now)) {
    for_each_replica([](Replica& replica) { replica.wake_up(); });
  }
  if (heartbeats_.is_due(now)) send_heartbeats(now);
  const bool ticks_sleepers = now >= tick_sleepers_at_;
  if (ticks_sleepers) tick_sleepers_at_ = now + std::chrono::seconds(1);
  // A visit touches much cold memory. So of many groups each is visited only at every few ticks,
  // which delays their timers by about a heartbeat.
  constexpr std::size_t visits_per_tick = 128;
  const std::size_t stride =
      std::clamp<std::size_t>(awake_ / visits_per_tick, 1, heartbeats_.ticks_per_period());
  std::size_t place = ticks_++;
  std::size_t visited = 0;
  for (const auto& [id, group] : groups_) {
    const bool is_due = ++place % stride == 0;
    const bool is_awake = is_due && !group->is_asleep();
    if (is_awake) ++visited;
    if (is_awake || (ticks_sleepers && group->is_asleep())) group->tick();
  }
  awake_ = visited * stride;
}

void Host::send_heartbeats(Instant now) {
  const NodeId own = identity_.identity()->node;
  for (const auto& [peer, directory] : connected_) {
    driver_.transport().send({}, ServiceMessage{own, peer, NodeHeartbeat{now.time_since_epoch()}});
  }
  driver_.wake();
}

// --- the end ---

void Host::stop(Instant deadline) {
  stop_by_ = deadline;
  for (const auto& [id, group] : groups_) group->wind_down();
}

bool Host::may_close() const {
  if (!stop_by_) return false;
  return driver_.now() >= *stop_by_ ||
         std::all_of(groups_.begin(), groups_.end(),
                     [](const auto& item) { return item.second->is_idle(); });
}

void Host::close() {
  life_.reset();
  for_each_replica([](Replica& replica) { replica.stop(); });
  for_each_replica([](Replica& replica) { replica.run_completions(); });
  driver_.transport().flush();
}

}  // namespace raft::replica
