#include "maintenance/fleet.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "maintenance/maintenance.hpp"

namespace raft::sim::maintenance {

// --- the checks ---

Directory::Directory(Fleet& fleet, NodeId id, std::string address)
    : node(fleet.world_, id), fleet_(fleet) {
  node.address = std::move(address);
  node.quiet = replica::founding_quiet;
  node.watch = this;
}

replica::Replica* Directory::working(GroupId group) {
  replica::HostedGroup* const hosted = node.hosted(group);
  return hosted == nullptr || hosted->failure() ? nullptr : hosted->replica();
}

bool Directory::has(const Lineage& lineage) const {
  const auto found = replicas.find(lineage.group);
  return found != replicas.end() && found->second.lineage == &lineage;
}

void Directory::violated(GroupId group, const char* invariant, const std::string& what) {
  fleet_.world_.violated({}, invariant,
                         "group " + to_string(group) + ": " + node_name(node.id) + " " + what);
}

/// Checks that a granted vote reaches only one candidate, which must have requested it (invariant
/// E2). Data directories that share a node id count as different candidates.
void Directory::receives(GroupId group, const Message& message) {
  const std::optional<InstanceId> sender = node.host().directory_of(message.from);
  fleet_.world_.trace().event(
      node.id, "gets", {message.from.value, message.term.value, message.body.index()},
      [&] { return "group " + to_string(group) + ": " + describe(message); });
  if (!sender) return;
  if (std::holds_alternative<VoteRequest>(message.body)) {
    fleet_.askers_[{group, node.instance(), message.term}].insert(*sender);
  }
  const auto* const reply = std::get_if<VoteReply>(&message.body);
  if (reply == nullptr || !reply->granted) return;
  const Fleet::Ballot ballot{group, *sender, message.term};
  if (fleet_.votes_.try_emplace(ballot, node.instance()).first->second != node.instance()) {
    violated(group, "E2", "gets a vote that another directory has got: " + describe(message));
  } else if (!fleet_.askers_[ballot].contains(node.instance())) {
    violated(group, "E2", "gets a vote that another directory has asked for: " + describe(message));
  }
}

/// Checks that all replicas apply the same sequence of commands, all of them their own group's
/// (C5). Logs here stay too short for snapshots, so every process applies that sequence from the
/// start.
void Directory::applies(GroupId group, BytesView command) {
  if (!replicas.contains(group)) return;  // A stopped group may still be applying commands.
  Replica& own = replicas.at(group);
  std::vector<Bytes>& commands = own.lineage->commands;
  if (own.applied == commands.size()) commands.emplace_back(command);
  const Bytes& expected = commands.at(own.applied++);
  if (!own.lineage->is_rightful) return;
  if (!own.lineage->proposed.contains(Bytes(command))) {
    violated(group, "C5", "applies " + Bytes(command) + ", which is of another group with this id");
  } else if (expected != command) {
    violated(group, "C5", "applies " + Bytes(command) + " in place of " + expected);
  }
}

/// Checks O5: a member's replica must not fail unless the operator has requested its removal or
/// replaced its data directory.
void Directory::turn_ended() {
  for (auto& [group, own] : replicas) {
    const replica::HostedGroup* const hosted = node.hosted(group);
    if (hosted == nullptr || hosted->replica() == nullptr || !own.lineage->is_rightful) continue;
    const core::Core& core = hosted->replica()->core();
    const std::optional<Error> failure = hosted->failure();
    if (!failure) {
      follow(own, core);
    } else if (core.own_membership().was_named() && !own.is_dismissed) {
      violated(group, "O5", "stops although its group has not removed it: " + failure->detail);
    }
  }
}

/// Checks that each term has one leader (E1). Also reports elections and membership changes to the
/// fleet, which injects faults at these moments.
void Directory::follow(Replica& own, const core::Core& core) {
  Lineage& lineage = *own.lineage;
  if (core.is_leader() && std::exchange(own.led, core.term()) != core.term()) {
    if (lineage.leaders.try_emplace(core.term(), node.instance()).first->second !=
        node.instance()) {
      violated(lineage.group, "E1",
               "is the second directory that leads term " + to_string(core.term()));
    }
    own.membership_committed = core.membership().index;
    fleet_.elected(lineage, *this);
  }
  const bool has_committed =
      core.is_leader() && core.change_is_possible() &&
      std::exchange(own.membership_committed, core.membership().index) < core.membership().index;
  const bool is_added =
      !own.is_named && core.membership().membership->names(node.id, node.instance());
  own.is_named = own.is_named || is_added;
  if (has_committed || is_added) fleet_.members_changed(lineage);
}

// --- hosts ---

Fleet::Fleet(World& world, core::Random& random) : world_(world), random_(random) {
  // Often turn off pre-vote and check-quorum, to test safety under more frequent elections.
  options_.pre_vote = options_.check_quorum = chance(random_, 40);
  options_.thrifty = chance(random_, 50);
  for (std::uint64_t count = random_.between(4, 6); count > 0; --count) {
    const NodeId id{100 + count};
    hosts_[id].directories.push_back(std::make_unique<Directory>(*this, id, address_of(id)));
  }
  eager_ = one_of(random_, ids());
}

std::vector<NodeId> Fleet::ids() const {
  std::vector<NodeId> ids;
  ids.reserve(hosts_.size());
  for (const auto& [id, host] : hosts_) ids.push_back(id);
  return ids;
}

Directory* Fleet::leader(const Lineage& lineage) {
  Directory* found = nullptr;
  Term highest;
  for (const NodeId id : ids()) {
    const replica::Replica* const replica = directory(id).working(lineage.group);
    if (replica == nullptr || !directory(id).has(lineage)) continue;
    if (!replica->core().is_leader() || replica->core().term() < highest) continue;
    found = &directory(id);
    highest = replica->core().term();
  }
  return found;
}

void Fleet::start_group(Directory& directory, Lineage& lineage, const Founding& founding) {
  directory.replicas.insert_or_assign(lineage.group, Directory::Replica{&lineage, founding});
  if (directory.node.is_up()) start_group(directory, lineage.group);
}

void Fleet::start_group(Directory& directory, GroupId group) {
  Directory::Replica& own = directory.replicas.at(group);
  own.applied = 0;
  TunedOptions options = options_;
  options.group = group;
  options.founding = own.founding;
  if (directory.node.id == eager_) options.timing.election_timeout = eager_timeout_;
  const Result<void> started = directory.node.start_group(options);
  if (started || !own.lineage->is_rightful) return;
  world_.violated({}, "O3",
                  node_name(directory.node.id) + " does not start: " + started.error().detail);
}

void Fleet::start(Directory& directory) {
  if (directory.node.is_up() || directory.replicas.empty()) return;
  world_.trace().event(directory.node.id, "starts",
                       {directory.node.instance().low, directory.node.instance().high});
  for (const auto& [group, own] : directory.replicas) start_group(directory, group);
  for (const GroupId group : directory.deleted) check_refusal(directory, group);
}

void Fleet::stop(Directory& directory) {
  if (!directory.node.is_up()) return;
  world_.trace().event(directory.node.id, "crashes");
  directory.node.stop();
}

void Fleet::restart(Directory& directory) {
  stop(directory);
  start(directory);
}

void Fleet::erase(NodeId id, GroupId group) {
  Directory& own = directory(id);
  if (!own.replicas.contains(group)) return;
  world_.trace().event(id, "erases a group", {group.value});
  own.node.stop_group(group);
  own.replicas.erase(group);
  Result<void> erased = own.node.erase(group);
  for (; !erased && erased.code() == Errc::busy && !has_failed(); erased = own.node.erase(group))
    step();
  if (!erased) world_.violated({}, "O3", "a group cannot be erased: " + erased.error().detail);
}

void Fleet::replace_disk(NodeId id, bool moves) {
  Host& host = hosts_.at(id);
  Directory& old = directory(id);
  stop(old);
  for (auto& [group, own] : old.replicas) own.is_dismissed = true;
  const std::string address = moves ? old.node.address + "0" : old.node.address;
  host.directories.push_back(std::make_unique<Directory>(*this, id, address));
  // End the network partitions that affect this node, since it may now run on a new host.
  for (const NodeId other : ids()) {
    if (other != id) world_.network().heal(id, other);
  }
  note(world_, id, moves ? "a host is replaced" : "a disk is replaced");
}

void Fleet::bring_back_old_directory(NodeId id) {
  Host& host = hosts_.at(id);
  if (host.directories.size() < 2 || host.troubled_until) return;
  const std::size_t last = host.directories.size() - 2;
  Directory& old = *host.directories[chance(random_, 80) ? last : random_.between(0, last + 1)];
  if (old.node.address == directory(id).node.address || chance(random_, 70)) stop(directory(id));
  note(
      world_, id,
      directory(id).node.is_up() ? "two directories run under one id" : "an old directory returns");
  host.troubled_until = world_.now() + draw_length();
  start(old);
}

// --- faults ---

void Fleet::take_down(NodeId id) {
  Host& host = hosts_.at(id);
  if (host.troubled_until) return;
  note(world_, id, "a host is down");
  stop(directory(id));
  host.troubled_until = world_.now() + 2 * draw_length();
}

void Fleet::isolate(NodeId id) {
  for (const NodeId other : ids()) {
    if (other == id) continue;
    world_.network().block(id, other);
    world_.network().block(other, id);
  }
  isolated_until_ = world_.now() + draw_length();
}

void Fleet::aim_faults(const Lineage* target) {
  target_ = target;
  faults_left_ = random_.between(2, 7);
}

bool Fleet::strikes(const Lineage& lineage) {
  if (&lineage != target_ || faults_left_ == 0 || chance(random_, 15)) return false;
  --faults_left_;
  return true;
}

Duration Fleet::draw_length() {
  const Duration timeout = options_.timing.election_timeout;
  return draw_between(random_, timeout, 5 * timeout);
}

/// May isolate the leader before the other nodes learn of its membership change.
void Fleet::members_changed(const Lineage& lineage) {
  const Directory* const leading = leader(lineage);
  if (leading == nullptr || !strikes(lineage)) return;
  note(world_, leading->node.id, "a leader is isolated in a change");
  isolate(leading->node.id);
}

/// May crash the new leader before its first append reaches a peer. Its host may then restart from
/// an old data directory.
void Fleet::elected(const Lineage& lineage, Directory& winner) {
  if (!strikes(lineage)) return;
  world_.later({}, [this, &winner] {
    const NodeId id = winner.node.id;
    note(world_, id, "a leader dies as it is elected");
    stop_unheard(winner);
    bring_back_old_directory(id);
  });
}

/// Crashes the process, and drops the messages that it has sent but that have not arrived.
void Fleet::stop_unheard(Directory& directory) {
  for (const NodeId other : ids()) {
    if (other != directory.node.id) world_.network().reset(directory.node.id, other);
  }
  stop(directory);
}

bool Fleet::is_calm() const {
  return !isolated_until_ && std::ranges::none_of(hosts_, [](const auto& item) {
    return item.second.troubled_until.has_value();
  });
}

/// Restarts host `eager_` with the normal election timeout if its short timeout blocks elections,
/// as an operator would. That can happen without pre-vote: a candidate with a stale log cannot win,
/// but each of its attempts resets the other voters' election timers.
void Fleet::end_disruption() {
  if (options_.pre_vote || eager_timeout_ == options_.timing.election_timeout) return;
  Directory& own = directory(eager_);
  const auto disrupts = [&](const auto& item) {
    constexpr std::uint64_t lost_elections_max = 20;
    const replica::Replica* const replica = own.working(item.first);
    if (replica == nullptr || item.second.lineage->has_ended) return false;
    const core::Core& core = replica->core();
    return core.term().value > core.log().last().term.value + lost_elections_max;
  };
  if (std::ranges::none_of(own.replicas, disrupts)) return;
  eager_timeout_ = options_.timing.election_timeout;
  restart(own);
}

void Fleet::step() {
  end_disruption();
  if (isolated_until_ && world_.now() >= *isolated_until_) {
    isolated_until_.reset();
    world_.network().heal_all();
  }
  for (auto& [id, host] : hosts_) {
    for (const std::unique_ptr<Directory>& each : host.directories) follow_orders(*each);
    if (host.troubled_until && world_.now() < *host.troubled_until) continue;
    host.troubled_until.reset();
    for (const std::unique_ptr<Directory>& each : host.directories) {
      each == host.directories.back() ? start(*each) : stop(*each);
    }
  }
  world_.run_for(options_.timing.tick);
}

void Fleet::wait(Duration span) {
  for (const Duration end = world_.now() + span; world_.now() < end && !has_failed();) step();
}

}  // namespace raft::sim::maintenance
