#include "replica/host/host.hpp"

#include <algorithm>
#include <utility>

#include "protocol/features.hpp"

namespace raft::replica {
namespace {

/// What callers get of their replies in one turn.
constexpr std::size_t reply_bytes_at_once = std::size_t{1} << 20;

/// The answer to a question about a group that does not run here. A node may be added before it
/// starts the group, but not with an old replica. Absent: the message needs no answer.
std::optional<ServiceMessage> not_begun(const ServiceMessage& question, GroupId group, NodeId own,
                                        HostDriver& driver) {
  const auto* join = std::get_if<JoinRequest>(&question.body);
  const auto* founding = std::get_if<FoundingRequest>(&question.body);
  ServiceReply answer;
  if (const auto* admission = std::get_if<AdmissionRequest>(&question.body)) {
    answer.id = admission->id;
    if (driver.stores(group)) {
      answer.error = static_cast<std::uint8_t>(Errc::conflict);
      answer.detail = "node " + to_string(own) + " has a stopped replica of group " +
                      to_string(group) + ": start it, or erase it if it was removed";
    }
    return ServiceMessage{own, question.from, std::move(answer)};
  }
  if (join == nullptr && founding == nullptr) return std::nullopt;
  answer.id = join != nullptr ? join->id : founding->id;
  answer.error = static_cast<std::uint8_t>(Errc::not_leader);
  answer.detail = "node " + to_string(own) + " has not begun yet";
  return ServiceMessage{own, question.from, std::move(answer)};
}

/// A peer's caller, a leader that falls asleep or a comparison must not count on a replica that has
/// stopped.
std::optional<ServiceBody> notice_of_absence(const ServiceBody& request) {
  constexpr auto not_leader = static_cast<std::uint8_t>(Errc::not_leader);
  if (const auto* proposal = std::get_if<ProposeRequest>(&request)) {
    return ProposeReply{proposal->id, not_leader, {}, {}};
  }
  if (const auto* change = std::get_if<ChangeRequest>(&request)) {
    return ServiceReply{change->id, not_leader, {}, {}, {}, {}};
  }
  if (std::holds_alternative<SleepRequest>(request)) return WakeRequest{};
  const auto* digest = std::get_if<DigestRequest>(&request);
  if (digest != nullptr) return DigestReply{digest->index, {}};
  return std::nullopt;
}

/// An erased replica is no member yet, whatever old entries say, and its tombstone stands for the
/// entries that it has acknowledged.
Standing standing_of(const Replica& replica) {
  Standing standing = replica.standing();
  if (const Erasure& erased = replica.core().hard_state().erased) {
    standing.named_at = Index{};
    standing.durable = std::max(standing.durable, erased.last.index);
  }
  return standing;
}

/// Whether the membership in force removes the replica, and it waits to hear that this is
/// committed.
bool is_departing(const core::Core& core) {
  const Member* own = core.membership().membership->find(core.id());
  return core.own_membership().was_named() && core.leader() &&
         (own == nullptr || own->role == Role::leaving);
}

}  // namespace

// --- one group ---

HostedGroup::HostedGroup(Host& host, const TunedOptions& options, const Parts& parts)
    : host_(host),
      options_(options),
      parts_(parts),
      progress_(host.log(options.group), [&host] { return host.now(); }),
      beginning_(options, host.driver().home(),
                 {host.identity(), host.driver().transport(), host, ports_, parts.store,
                  parts.engine, host.log(options.group), parts.take_backup, &host.founder_choice(),
                  &parts.machine, &parts.files, parts.skip}) {}

Result<void> HostedGroup::open() {
  Result<std::optional<RecoveredLog>> recovered = beginning_.open(progress_);
  if (!recovered) return recovered.error();
  if (!*recovered) return {};
  auto opened = open_replica(**std::move(recovered));
  if (!opened) return opened.error();
  install(*std::move(opened));
  return {};
}

Result<std::unique_ptr<Replica>> HostedGroup::open_replica(RecoveredLog recovered) {
  const auto identity = host_.identity().identity();
  const Self self{identity->node,
                  identity->instance,
                  identity->boot,
                  parts_.seed,
                  host_.driver().home().address,
                  host_.driver().clock_id()};
  return Replica::open(
      self, options_, std::move(recovered), parts_.machine,
      {host_.driver().transport(), ports_, ports_, host_, parts_.files, phase_, host_.log(id())},
      progress_);
}

void HostedGroup::install(std::unique_ptr<Replica> replica) {
  replica_ = std::move(replica);
  replay_ = Replay{replica_->core().applied_index(), replica_->core().log().last_index()};
  phase_.enter(Phase::running);
  beginning_.opened();
}

/// On a worker, for the cluster may begin with a large backup.
void HostedGroup::begin_founded(RecoveredLog log) {
  using Opened = Result<std::unique_ptr<Replica>>;
  const auto founded = std::make_shared<RecoveredLog>(std::move(log));
  const auto opened = std::make_shared<Opened>(Errc::stopped);
  restores_founding_ = true;
  ports_.run([this, founded, opened] { *opened = open_replica(std::move(*founded)); },
             [this, opened] {
               if (!*opened) return host_.failed(id(), opened->error());
               restores_founding_ = false;
               install(*std::move(*opened));
               if (phase() == Phase::winding_down) wind_down();
               host_.opened(*this);
             });
}

Status HostedGroup::status() const {
  Status status;
  if (replica_) {
    status = replica_->status();
  } else {
    status.id = host_.identity().identity()->node;
    status.group = id();
    status.failure = failure();
  }
  status.waiting_for = restores_founding_ && !failure() ? "the state with which the cluster begins"
                                                        : beginning_.waiting_for();
  status.waits_to_be_added = !restores_founding_ && beginning_.waits_to_be_added();
  return status;
}

void HostedGroup::tick() {
  beginning_.tick(replica_ ? &replica_->core() : nullptr, host_.connected());
  if (auto log = beginning_.take_founded()) begin_founded(*std::move(log));
  if (replica_) replica_->tick();
  report_replay();
}

void HostedGroup::report_replay() {
  if (!replay_) return;
  const auto [after, last] = *replay_;
  const Index applied = std::max(after, replica_->core().applied_index());
  if (applied >= last) return replay_.reset();
  progress_.report({"applying the log", distance(after, last), "entries"},
                   distance(after, applied));
}

void HostedGroup::receive(ServiceMessage message, Replica::Reply reply) {
  beginning_.receive(std::move(message), std::move(reply), replica_.get());
}

void HostedGroup::wind_down() {
  phase_.enter(Phase::winding_down);
  if (!replica_) return;
  replica_->wind_down();
  if (replica_->core().is_leader()) replica_->transfer_leadership(NodeId{}, [](Result<void>) {});
}

void HostedGroup::stop(Instant deadline) {
  if (replica_) replica_->wake_up();  // A sleeping leader would not miss this replica.
  if (phase() < Phase::winding_down) wind_down();
  phase_.stop_by(deadline);
}

// A replica that confirms its removal lets the leader forget it, and so comes back after an erasure
// without an election: see Core::ends_term_of_erasure().
bool HostedGroup::may_close() const {
  const std::optional<Instant>& deadline = phase_.deadline();
  if (!deadline) return false;
  if (host_.now() >= *deadline) return true;
  return is_idle() && (!replica_ || failure() || !is_departing(replica_->core()));
}

void HostedGroup::close() {
  phase_.enter(Phase::draining);
  beginning_.close();
  if (!replica_) return;
  replica_->stop();
  if (!failure() && replica_->told_leader()) {
    host_.leader_changed(id(), NodeId{}, replica_->core().term());
  }
  replica_->run_completions();
}

bool HostedGroup::is_idle() const {
  if (!replica_ || replica_->failure()) return true;
  const core::Leader* leader = replica_->core().leader_state();
  return replica_->is_idle() && (leader == nullptr || !leader->transfer);
}

// --- the host ---

Host::Host(HostDriver& driver, IdentityKeeper& identity, util::Log log)
    : driver_(driver), identity_(identity), log_(std::move(log)) {}

Host::~Host() = default;

template <class Call>
void Host::for_each_replica(Call call) const {
  for (const auto& [id, group] : groups_) {
    if (group->replica() != nullptr) call(*group->replica());
  }
}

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

// It looks at every group, so it is done a few times in an election timeout, and not at each tick.
void Host::tell_inflows() {
  if (!heartbeats_.is_inflow_due(now())) return;
  for (auto& item : inflows_) {
    const NodeId peer = item.first;
    const Inflow inflow = std::exchange(item.second, {item.second.clock});
    if (inflow.control) heartbeats_.bytes_arrived(peer, *inflow.control);
    if (!inflow.control && !inflow.bulk) continue;
    for_each_replica([&](Replica& replica) {
      if (inflow.control) replica.peer_is_sending(peer, inflow.clock, *inflow.control);
      if (inflow.bulk) replica.chunks_are_arriving(peer, *inflow.bulk);
    });
  }
}

void Host::send_heartbeats(Instant now) {
  const NodeId own = identity_.identity()->node;
  for (const auto& [peer, directory] : connected_) {
    driver_.transport().send({}, ServiceMessage{own, peer, NodeHeartbeat{now.time_since_epoch()}});
  }
  driver_.wake();
}

// --- peers ---

// It looks at every group, so a node with many of them gathers changes for a while.
void Host::update_peers() {
  peers_changed_ = false;
  no_peer_update_before_ = now() + std::chrono::milliseconds(10) * (groups_.size() / 100);
  PeerAddresses peers;
  for_each_replica([&](const Replica& replica) {
    // A node that was removed from a group dials no members for it: they would refuse it.
    const auto& failure = replica.failure();
    if (!failure || failure->code != Errc::removed) collect_peers(replica, peers);
  });
  driver_.transport().set_peers(peers);
}

// A member's id may be connected with another directory: one that was replaced and hangs, or one
// that connected while the group did not run here. A node has one connection for each id, so this
// one makes way for the member's own, unless another group needs it.
void Host::disconnect_replaced(const Replica& replica) {
  // Others may know an older membership than the peer.
  if (replica.failure() || !replica.core().is_leader()) return;
  for (const Member& member : replica.core().membership().membership->members) {
    const auto found = connected_.find(member.id);
    if (found == connected_.end() || found->second.instance == member.instance) continue;
    const auto needs_it = [&](const auto& item) {
      const Replica* other = item.second->replica();
      return other != nullptr && !other->failure() && may_be_member(found->second, *other);
    };
    if (std::ranges::any_of(groups_, needs_it)) continue;
    driver_.transport().disconnect(member.id, "its id now belongs to another data directory");
  }
}

// Connections are kept to members until their removal is committed; to the leader, which may be
// removing itself; to a former leader that owes answers; and from a leader to removed peers, which
// it tells of their removal.
void Host::collect_peers(const Replica& replica, PeerAddresses& peers) {
  const core::Core& core = replica.core();
  std::set<NodeId> wanted{core.leader()};
  for (const LoggedMembership* known :
       {&core.log().membership_at(core.commit()), &core.membership()}) {
    for (const Member& member : known->membership->members) {
      addresses_[member.id] = member.address;
      wanted.insert(member.id);
    }
  }
  if (const core::Leader* leader = core.leader_state()) {
    for (const auto& [peer, progress] : leader->peers) wanted.insert(peer);
  }
  for (const auto& [peer, directory] : connected_) {
    if (wanted.contains(peer) || !replica.awaits_answer_of(peer)) continue;
    wanted.insert(peer);
    peers_changed_ = true;  // The next turn looks again, until the last answer has come.
  }
  wanted.erase(core.id());
  for (const NodeId peer : wanted) {
    const auto known = addresses_.find(peer);
    const auto [first, last] = peers.equal_range(peer);
    if (known != addresses_.end() && std::find(first, last, *known) == last) peers.insert(*known);
  }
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

// --- greetings ---

Hello Host::hello(Purpose purpose, NodeId target) {
  const auto identity = identity_.identity();
  Hello hello;
  hello.version_min = oldest_wire_version;
  hello.version_max = newest_library_version;
  hello.purpose = purpose;
  hello.cluster = identity->cluster;
  hello.node = identity->node;
  hello.target = target;
  hello.instance = identity->instance;
  hello.boot = identity->boot;
  hello.address = driver_.home().address;
  for (const auto& [id, group] : groups_) {
    if (hello.standings.size() == standings_max) break;
    const Replica* replica = group->replica();
    if (replica == nullptr) continue;
    // Peers name one removal at a time: the next one must come to light, too.
    const auto& failure = replica->failure();
    if (failure && failure->code == Errc::removed) continue;
    hello.standings.push_back(standing_of(*replica));
  }
  return hello;
}

/// What a failed group knows of the members stays as it was, so it has no say about connections.
std::vector<const Replica*> Host::working_replicas() const {
  std::vector<const Replica*> all;
  for_each_replica([&](const Replica& replica) {
    if (!replica.failure()) all.push_back(&replica);
  });
  return all;
}

std::optional<Refused> Host::judge(const Hello& hello, bool is_proven) {
  const auto own = identity_.identity();
  // No group has a say about an introduction.
  const auto groups =
      hello.purpose == Purpose::introduce ? std::vector<const Replica*>() : working_replicas();
  auto refused = gatekeeper_.judge(hello, *own, groups, is_proven);
  if (!refused && hello.purpose != Purpose::introduce && !own->cluster) refused = go_with(hello);
  // The peer takes this node for a member of its own cluster.
  const bool is_claim = refused && refused->reason == Refusal::wrong_cluster &&
                        hello.purpose == Purpose::control && hello.target == own->node;
  if (is_claim) {
    for (const auto& [id, group] : groups_) group->claimed(hello);
  }
  return refused;
}

std::optional<Refused> Host::go_with(const Hello& hello) {
  const auto refuse = [](std::string why) {
    return Refused{Refusal::wrong_cluster, {}, {}, std::move(why)};
  };
  const auto follows = [&](const auto& item) { return item.second->follows(hello); };
  if (std::ranges::none_of(groups_, follows)) return refuse("this node belongs to no cluster yet");
  const Result<void> adopted = adopt(identity_, hello.cluster);
  if (adopted) return std::nullopt;
  return refuse("this node cannot join: " + adopted.error().detail);
}

void Host::refused(NodeId peer, const std::string& address, const Refused& why) {
  const std::string reason = to_string(why.reason);
  const auto line =
      refusals_throttle_.pass(to_string(peer) + " " + address + " " + reason,
                              "node " + to_string(peer) + " at " + address +
                                  " refuses this node (" + reason + "): " + why.detail,
                              driver_.now().time_since_epoch());
  if (line) {
    RAFT_LOG(log_, warning, *line);
  }
  if (why.reason != Refusal::removed && why.reason != Refusal::id_taken) {
    return for_each_replica([&](Replica& replica) { replica.refused(peer, why); });
  }
  // A refusal does not say which directory has sent it, but an introduction does.
  driver_.transport().introduce(
      address, why.group, std::nullopt,
      [this, alive = std::weak_ptr(life_), peer, why](const Result<Introduction>& came) {
        if (!alive.expired() && came && came->peer.node == peer) expelled_by(came->peer, why);
      });
}

// A directory that the membership does not name may belong to a second cluster with the same id.
void Host::expelled_by(const Hello& peer, const Refused& why) {
  for_each_replica([&](Replica& replica) {
    if (!concerns(why, replica.group())) return;
    if (is_member(replica.core(), peer.node, peer.instance)) replica.refused(peer.node, why);
  });
}

void Host::dialled_by_other_version(const std::string& host) {
  for (const auto& [id, group] : groups_) group->dialled_by_other_version(host);
}

void Host::connected(NodeId peer, const Hello& hello) {
  connected_.insert_or_assign(peer, hello);
  inflows_[peer] = {};
  for_each_replica([&](Replica& replica) { replica.peer_connected(peer); });
  heartbeats_.forget(peer);
}

void Host::lost(NodeId peer) {
  connected_.erase(peer);
  inflows_.erase(peer);
  for_each_replica([&](Replica& replica) { replica.peer_lost(peer); });
  heartbeats_.forget(peer);
}

// --- messages ---

void Host::receiving(NodeId peer, Purpose purpose) {
  const auto found = inflows_.find(peer);
  if (found == inflows_.end()) return;
  (purpose == Purpose::bulk ? found->second.bulk : found->second.control) = now();
}

void Host::clock_arrived(NodeId peer, Duration clock) {
  const auto found = inflows_.find(peer);
  if (found == inflows_.end()) return;
  Inflow& inflow = found->second;
  inflow.clock = std::max(inflow.clock, clock);
  // With one group, each whole message counts by itself.
  if (shares_heartbeats()) inflow.control = now();
}

void Host::received(GroupId group, Message message) {
  clock_arrived(message.from, message.clock);
  if (Replica* receiver = replica(group)) receiver->receive(message);
}

// Adds the cluster to the answer: a joining node learns from it where it belongs.
void Host::received(GroupId group, ServiceMessage message, Reply reply) {
  if (const auto* heartbeat = std::get_if<NodeHeartbeat>(&message.body)) {
    clock_arrived(message.from, heartbeat->clock);
    if (connected_.contains(message.from))
      heartbeats_.received(message.from, heartbeat->clock, now());
    return;
  }
  if (std::holds_alternative<Chunk>(message.body)) receiving(message.from, Purpose::bulk);
  const auto found = groups_.find(group);
  if (found == groups_.end()) {
    const NodeId own = identity_.identity()->node;
    if (const std::optional<ServiceBody> notice = notice_of_absence(message.body)) {
      driver_.transport().send(group, ServiceMessage{own, message.from, *notice});
      return driver_.wake();
    }
    auto answer = not_begun(message, group, own, driver_);
    if (reply && answer) reply(group, *std::move(answer));
    return;
  }
  Replica::Reply answer;
  if (reply) {
    answer = [this, group, alive = std::weak_ptr(life_),
              reply = std::move(reply)](ServiceMessage body) mutable {
      if (alive.expired()) return;
      if (auto* own = std::get_if<ServiceReply>(&body.body)) {
        own->cluster = identity_.identity()->cluster;
      }
      reply(group, std::move(body));
    };
  }
  found->second->receive(std::move(message), std::move(answer));
}

}  // namespace raft::replica
