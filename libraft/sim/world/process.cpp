#include "sim/world/process.hpp"

#include <new>
#include <utility>

#include "replica/host/erasure.hpp"
#include "sim/faults/priorities.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {
namespace {

std::string text_of(GroupId group, std::string text) {
  return group.value == 0 ? text : "group " + to_string(group) + ": " + text;
}

}  // namespace

// --- received messages ---

class Process::WatchedHost final : public replica::Host {
 public:
  explicit WatchedHost(Process& process)
      : Host(process, process, process.voice_.log()), process_(process), world_(process.world_) {}

  Hello hello(Purpose purpose, NodeId target) override {
    Hello own = Host::hello(purpose, target);
    process_.conduct_.greets(own);
    return own;
  }

  std::optional<Refused> judge(const Hello& hello, bool is_proven) override {
    auto refused = Host::judge(hello, is_proven);
    if (refused) world_.refused(process_.node_.id, hello, *refused);
    if (!refused) process_.conduct_.lets_in(hello);
    return refused;
  }

  // A restarted process does not lead, whatever the earlier one did.
  void connected(NodeId peer, const Hello& hello) override {
    const BootNumber earlier = std::exchange(met_[peer], hello.boot);
    const bool is_new_life = earlier.value > 0 && earlier < hello.boot;
    std::vector<GroupId> led;
    for (const auto& [id, group] : process_.groups_) {
      const bool has_led = group->replica() && group->replica()->core().leader() == peer;
      if (is_new_life && has_led) led.push_back(id);
    }
    process_.conduct_.connected(hello);
    Host::connected(peer, hello);
    for (const GroupId id : led) {
      world_.effects().hit(Fault::quick_restart);
      if (process_.groups_.at(id)->replica()->core().leader_at_hand() != peer) continue;
      world_.checkers(id).violated("V1", "node " + to_string(process_.node_.id) +
                                             " waits for the leader " + to_string(peer) +
                                             ", which has restarted");
    }
  }

  void lost(NodeId peer) override {
    process_.conduct_.lost(peer);
    Host::lost(peer);
  }

  void receiving(NodeId peer, Purpose purpose) override {
    for (const auto& [id, group] : process_.groups_) {
      if (group->replica()) world_.checkers(id).is_receiving(process_.node_.id);
    }
    Host::receiving(peer, purpose);
  }

  // The simulated clock stands still within an event. So where applies hold up the thread, a job
  // that leaves a backlog counts as having taken all the time of its turn.
  void applied_for(Duration) override {
    constexpr std::uint64_t backlog_min = 16;
    if (!world_.profile().has(Fault::blocking_sync)) return;
    for (const auto& [id, group] : process_.groups_) {
      if (!group->replica()) continue;
      const core::Core& core = group->replica()->core();
      if (core.commit().value >= core.applied_index().value + backlog_min) {
        return Host::applied_for(apply_time_max);
      }
    }
  }

  void received(GroupId id, Message message) override {
    GroupLife* const group = process_.group(id);
    if (group == nullptr || !group->replica() || !world_.has(message.from)) {
      return Host::received(id, message);
    }
    world_.trace().event(process_.node_.id, "gets",
                         {message.from.value, message.term.value, message.body.index()},
                         [&] { return text_of(id, describe(message)); });
    if (Conduct& conduct = process_.conduct_; conduct.must_ignore(id, message.from)) {
      return conduct.ignores(id, message.from, describe(message),
                             [&] { Host::received(id, message); });
    }
    const bool is_dropped = group->replica()->is_asleep() &&
                            message.term == group->replica()->core().term() &&
                            std::holds_alternative<HeartbeatReply>(message.body);
    if (is_dropped) return Host::received(id, message);
    group->gets(message);
    process_.conduct_.gets(id, group->replica()->core(), message);
    Host::received(id, message);
    group->has_got(message);
  }

  void received(GroupId id, ServiceMessage message, Reply reply) override {
    world_.trace().event(process_.node_.id, "gets", {message.from.value, message.body.index()},
                         [&] { return text_of(id, name_of(message.body)); });
    GroupLife* const group = process_.group(id);
    if (group != nullptr) group->gets(message);
    const auto* proposal = std::get_if<ProposeRequest>(&message.body);
    const bool is_late = proposal != nullptr && group != nullptr && group->replica() &&
                         world_.checkers(id).has_timed_out(proposal->command);
    const Index last = is_late ? group->replica()->core().log().last_index() : Index{};
    process_.conduct_.gets(id, message,
                           [&] { Host::received(id, std::move(message), std::move(reply)); });
    if (!is_late || group->replica()->core().log().last_index() == last) return;
    world_.checkers(id).violated(
        "D11", "node " + to_string(process_.node_.id) + " appends a command after its deadline");
  }

 private:
  Process& process_;
  World& world_;
  std::map<NodeId, BootNumber> met_;  ///< The boot numbers that peers had when they last connected.
};

// --- sent messages ---

class Process::WatchedTransport final : public SimulatedTransport {
 public:
  explicit WatchedTransport(Process& process)
      : SimulatedTransport(process.world_.network(), process, process.node_.id,
                           process.node_.address, *process.host_, {}, process.voice_.log()),
        process_(process) {}

  void send(GroupId group, const Message& message) override {
    if (process_.allocations_left_ == 0U) send_without_memory(group, message.to);
    process_.allocate();
    process_.world_.trace().event(process_.node_.id, "sends",
                                  {message.to.value, message.term.value, message.body.index()},
                                  [&] { return text_of(group, describe(message)); });
    process_.groups_.at(group)->sends(message);
    process_.conduct_.sends(group, message);
    process_.has_unsent_ = true;
    SimulatedTransport::send(group, message);
  }
  void send(GroupId group, const ServiceMessage& message) override {
    // The host answers some requests for a group that does not run.
    GroupLife* const life = process_.group(group);
    if (life != nullptr && !std::holds_alternative<NodeHeartbeat>(message.body))
      life->sends(message);
    process_.conduct_.sends(group, message);
    process_.has_unsent_ = true;
    SimulatedTransport::send(group, message);
  }
  void send_bulk(GroupId group, const ServiceMessage& message) override {
    process_.groups_.at(group)->sends(message);
    process_.has_unsent_ = true;
    SimulatedTransport::send_bulk(group, message);
  }
  void flush() override {
    process_.has_unsent_ = false;
    SimulatedTransport::flush();
  }
  void disconnect(NodeId peer, const std::string& why) override {
    process_.world_.trace().event(process_.node_.id, "disconnects", {peer.value},
                                  [&] { return why; });
    SimulatedTransport::disconnect(peer, why);
  }
  void set_peers(const PeerAddresses& peers) override {
    process_.conduct_.sets_peers(peers);
    SimulatedTransport::set_peers(peers);
  }

 private:
  /// Lets the allocation fail within the connection, while that encodes a long message. This leaves
  /// no trace, so the run is the same in programs that cannot do it.
  void send_without_memory(GroupId group, NodeId to) {
    // No queue has room for so much, unless commands are large.
    constexpr std::size_t bytes = std::size_t{4} << 20;
    const World& world = process_.world_;
    if (!world.subject().without_memory || world.profile().has(Fault::large_commands)) return;
    const ServiceMessage message{process_.node_.id, to, ProposeReply{{}, 0, {}, Bytes(bytes, 'x')}};
    world.subject().without_memory(bytes);
    try {
      SimulatedTransport::send(group, message);
    } catch (const std::bad_alloc&) {
      process_.world_.effects().reach("allocation fails in a frame");
    }
    world.subject().without_memory(~std::size_t{0});
  }

  Process& process_;
};

// --- the life ---

Process::Process(World& world, Node& node)
    : world_(world),
      node_(node),
      life_(node.lives),
      thread_({world.events(), *this, *node.disk, node.disk_weather, node.ledger,
               world.disk_random(), world.effects(), *this}),
      worker_(*this, world.jobs()),
      host_(std::make_unique<WatchedHost>(*this)) {
  node.disk->files().renamed = [this](const std::string& from, const std::string& to) {
    for (const auto& [id, group] : groups_) group->renamed(from, to);
  };
}

// The transport goes first: it calls no handler here any more, and tells peers that this end is
// closed.
Process::~Process() {
  transport_.reset();
  node_.disk->files().renamed = {};
}

Result<void> Process::start(const Founding& founding) {
  if (node_.is_copied) {
    if (Result<void> marked = replica::CopyMark::set(node_.disk->root()); !marked) return marked;
    node_.is_copied = false;
  }
  auto file = node_.disk->open_directory(node_.id, node_.instance);
  if (!file) return file.error();
  identity_ = *std::move(file);
  node_.instance = identity()->instance;
  if (Result<void> read = copy_mark_.open(node_.disk->engine(), *identity()); !read) return read;
  transport_ = std::make_unique<WatchedTransport>(*this);
  for (const GroupId id : world_.groups()) {
    if (const auto started = start_group(id, founding); !started) return started;
  }
  return {};
}

Result<void> Process::start_group(GroupId id, const Founding& founding) {
  node_.last_start = world_.now();
  // The user deletes the store of a durable machine after the erasure of its log.
  if (const DiskView& log = node_.ledger.view(id);
      log.hard_state().erased && log.last() == EntryId{}) {
    node_.points.erase(id);
    node_.stores.erase(id);
    node_.damage[id] = {.has_struck = node_.damage[id].has_struck};
  }
  TunedOptions options = world_.profile().group;
  options.group = id;
  options.founding = founding;
  if (id != GroupId{}) {
    options.founding.backup.clear();
    options.founding.from_store = false;
  }
  options.priority = priority_of(world_.profile(), node_.id);
  // An earlier libraft is this one, held at its version.
  if (!options.hold_version) options.hold_version = world_.release_of(node_);
  options.machine_version = world_.release_of(node_).machine;
  const GroupLife::Parts parts{world_, node_, *host_, thread_, worker_, ended_runs_};
  GroupLife& group = *(groups_[id] = std::make_unique<GroupLife>(parts, options));
  if (const auto opened = group.open(); !opened) return opened;
  conduct_.restarts(id, [&] { host_->take_in(group.hosted()); });
  return {};
}

// --- groups that stop alone ---

void Process::interrupt(GroupId id, Interruption how) {
  if (stopped_.contains(id)) return;
  world_.trace().event(node_.id, "stops a group", {id.value});
  groups_.at(id)->begins_to_stop();
  groups_.at(id)->hosted().stop(now() + how.grace);
  stopped_[id].how = std::move(how);
}

void Process::resume_groups() {
  for (auto& [id, stopped] : stopped_) {
    stopped.how.until = Duration{0};
    stopped.how.may_erase = {};
  }
}

void Process::tend_stopped_groups() {
  for (auto at = stopped_.begin(); at != stopped_.end();) {
    auto& [id, stopped] = *at++;
    if (GroupLife* const running = group(id)) {
      if (running->hosted().may_close()) close_group(id, stopped);
      continue;
    }
    if (stopped.draining && !stopped.draining->is_drained()) continue;
    stopped.draining.reset();
    if (world_.now() < stopped.how.until || stopped.has_failed) continue;
    const Result<void> started = restart_group(id, stopped.how);
    if (started) {
      stopped_.erase(GroupId(id));
    } else if (started.code() == Errc::storage_full) {
      static_cast<void>(node_.disk->engine().resume());
      stopped.how.until = world_.now() + std::chrono::milliseconds(200);
    } else {
      if (node_.disk->engine().do_syncs_lie()) thread_.fail(started.error());
      stopped.has_failed = true;
      node_.failures.erase(id);
      failed(id, started.error());
    }
  }
}

void Process::close_group(GroupId id, Stopped& stopped) {
  world_.effects().hit(Fault::group_stop);
  host_->let_go(id);
  conduct_.group_closed(id);
  stopped.draining = std::move(groups_.extract(id).mapped());
  stopped.draining->close();
  applied_by_ended_runs_ += stopped.draining->observed().applied().value;
  ++ended_runs_;
}

// A node's storage thread refuses all writes after one has failed.
Result<void> Process::restart_group(GroupId id, Interruption& how) {
  if (disk_error()) return Error{Errc::storage_failed, "the disk has failed"};
  if (how.may_erase && how.may_erase()) {
    world_.trace().event(node_.id, "erases a group", {id.value});
    ErasingEngine engine(id, node_.disk->engine(), node_.ledger);
    node_.erased_under[id] = world_.checkers(id).membership().index;
    const Result<void> erased = replica::erase_group(id, engine, node_.disk->files(), *this);
    log_synced();
    if (!erased) {
      node_.erased_under[id] = {};  // It may or may not have happened.
      return erased;
    }
    world_.effects().hit(Fault::group_erase);
  }
  world_.trace().event(node_.id, "starts a group", {id.value});
  node_.failures.erase(id);
  allocations_left_.reset();
  const Result<void> started = start_group(id, how.founding);
  if (!started) groups_.erase(id);
  return started;
}

GroupLife* Process::group(GroupId id) {
  const auto found = groups_.find(id);
  return found == groups_.end() ? nullptr : found->second.get();
}

void Process::after(Duration delay, Events::Function function) {
  world_.on_node(node_.id, life_, delay, std::move(function));
}

void Process::elsewhere(Duration delay, Events::Function function) {
  world_.on_node(node_.id, life_, delay, std::move(function), Thread::other);
}

void Process::turn() {
  bool yields = false;
  while (!yields && transport_ && std::exchange(is_woken_, false)) {
    host_->turn();
    // The checkers must know what this turn has committed before callers get their answers.
    for (const auto& [id, group] : groups_) group->stepped();
    host_->run_completions();
    yields = is_woken_ && !host_->has_time_to_apply();
  }
  if (has_unsent_) world_.violated({}, "V25", node_name(node_.id) + " leaves a message unsent");
  for (const auto& [id, group] : groups_) {
    group->stepped();
    if (!yields) group->check_turn_ended();
    group->flush_if_wanted();
  }
  if (!yields) return conduct_.turn_ended();
  // Other events may come before the next turn, so the checks that need an idle host wait.
  world_.effects().reach("backlog applied in several turns");
  after(Duration{0}, [] {});
}

void Process::tick() {
  host_->tick();
  copy_mark_.tick();
  for (const auto& [id, group] : groups_) group->tick();
  tend_stopped_groups();
}

void Process::wind_down(Duration grace) {
  for (const auto& [id, group] : groups_) group->begins_to_stop();
  host_->stop(now() + grace);
}

void Process::allocate() {
  if (!allocations_left_ || (*allocations_left_)-- > 0) return;
  allocations_left_.reset();
  has_lacked_memory_ = true;
  world_.effects().hit(Fault::no_memory);
  world_.happened(node_.id, "allocation fails");
  throw std::bad_alloc();
}

void Process::stop() {
  allocations_left_.reset();
  host_->close();
  for (const auto& [id, group] : groups_) group->closed();
}

std::uint64_t Process::applied() const {
  std::uint64_t sum = applied_by_ended_runs_;
  for (const auto& [id, group] : groups_) sum += group->observed().applied().value;
  return sum;
}

// --- the disk ---

void Process::log_synced() {
  for (const auto& [id, group] : groups_) group->log_synced();
}

void Process::log_failed(GroupId group) { world_.checkers(group).disk_failed(node_.id); }

// A read for a follower or a caller begins at what is applied or below; an apply begins above.
void Process::log_unread(GroupId id, Index first) {
  const replica::Replica* const reader = world_.replica(node_.id, id);
  if (reader == nullptr || first > reader->core().applied_index()) return;
  ++harmless_read_errors_;
  world_.effects().hit(Fault::read_error);
}

std::optional<Fault> Process::disk_error() const {
  const DiskFaults& faults = node_.disk->faults();
  if (faults.errors(DiskOperation::sync) > 0) return Fault::sync_error;
  if (faults.errors(DiskOperation::write) > 0) return Fault::write_error;
  if (faults.errors(DiskOperation::read) > harmless_read_errors_) return Fault::read_error;
  return std::nullopt;
}

Result<void> Process::change_identity(const std::function<void(storage::Identity&)>& change) {
  storage::Identity changed = *identity_->identity();
  change(changed);
  return identity_->change(changed);
}

// --- replica::HostDriver ---

Instant Process::now() { return node_.clock.at(world_.now()); }

Duration Process::date() { return node_.wall.at(now(), world_.now()); }

std::uint64_t Process::clock_id() { return node_.host_boots; }

Transport& Process::transport() { return *transport_; }

void Process::failed(GroupId group, const Error& why) {
  world_.trace().event(node_.id, "fails", {static_cast<std::uint64_t>(why.code)},
                       [&] { return text_of(group, why.detail); });
  world_.mark(node_.id, to_string(why.code));
  node_.failures.emplace(group, why);
  node_.new_failures.push_back(group);
}

}  // namespace raft::sim
