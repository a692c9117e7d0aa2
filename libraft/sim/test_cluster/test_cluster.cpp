#include <libraft/test_cluster.hpp>

#include <algorithm>
#include <cmath>
#include <exception>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "replica/options_check.hpp"
#include "replica/snapshots/snapshots.hpp"
#include "sim/report/trace_text.hpp"
#include "sim/run/settings.hpp"
#include "sim/test_cluster/fault_injector.hpp"
#include "sim/test_cluster/progress.hpp"
#include "sim/test_cluster/simulated_port.hpp"
#include "sim/test_cluster/verdict.hpp"
#include "transport/addresses.hpp"

namespace raft::sim {
namespace {

Subject with_version(Subject subject, const TestOptions& options) {
  if (subject.machine_version <= 1) subject.machine_version = options.group.machine_version;
  return subject;
}

/// Whether these settings keep the whole log in a test of ordinary length: no automatic snapshot is
/// taken, and a requested snapshot discards no entries.
bool never_compacts(const Retention& retention) {
  return retention.trailing_entries == Retention{}.trailing_entries &&
         replica::log_entries_max(retention, 0) > retention.trailing_entries &&
         retention.snapshot_log_bytes >= Retention{}.snapshot_log_bytes;
}

/// Returns a simulation profile with fixed settings, in which faults occur only on request.
Profile calm_profile(const Subject& subject, std::uint64_t seed, const TestOptions& options) {
  Profile profile;
  profile.seed = seed;
  profile.nodes = options.nodes;
  profile.faults = {Fault::unsynced_loss};
  if (options.starts_earlier) profile.faults.insert(Fault::upgrade);
  profile.group = options.group;
  if (never_compacts(options.group.retention)) profile.group.retention.trailing_entries = 0;
  profile.group.group = {};
  profile.group.founding = {};
  profile.is_durable = static_cast<bool>(subject.durable_machine);
  profile.machine_blocks = std::nullopt;
  profile.compares_large_states_rarely = true;
  return profile;
}

}  // namespace

class TestCluster::Impl {
 public:
  Impl(Subject given, std::uint64_t seed, const TestOptions& chosen);
  ~Impl();
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  /// Runs the body of a public call. Does nothing if the caller is a task that is unwinding.
  void act(const std::function<void()>& function);
  void await(const std::function<std::string()>& what, const std::function<bool()>& condition,
             Duration at_most);
  std::string with_seed(const std::string& text) const;
  [[noreturn]] void fail(const std::string& why) const { throw TestFailure(with_seed(why)); }
  void require(bool is_so, const std::string& why) const {
    if (!is_so) fail(why);
  }
  NodeId known(NodeId id) const;
  std::set<NodeId> known(const std::vector<NodeId>& ids) const;
  void require_link(NodeId from, NodeId to) const;
  void require_may_wait() const;

  void found();
  NodeId add_server(bool is_earlier);
  bool shut_down(NodeId id);
  void spawn(NodeId id, bool is_awaited, Function function);
  void finish();
  void finish_in_destructor();

  const Subject subject;
  const TestOptions options;
  Trace trace;
  Effects effects;
  Timeline timeline;
  Comparison comparison{bool{subject.digest}};  ///< Compares the nodes' durable state machines.
  World world;
  Calls calls{world};
  std::map<NodeId, Server> servers;
  Tasks tasks{world, [this] { return verdict.report(); }};
  Story story{world};
  std::vector<Function> at_each_start;
  Controls controls{world, tasks, story, [this](NodeId id) { started(id); }};
  FaultInjector injector{world, controls, story};
  Verdict verdict{world, controls, story};
  core::Random random;

 private:
  class RunningTask;

  Trace::Sink printer();
  void started(NodeId id);
  void end_tasks();

  const int exceptions_before_ = std::uncaught_exceptions();
  bool is_reported_ = false;  ///< Whether a TestCluster function has already thrown the violation.
};

class TestCluster::Impl::RunningTask final : public Task {
 public:
  RunningTask(Impl& cluster, NodeId node) : cluster_(cluster), node_(node) {}

  NodeId node() const override { return node_; }
  Server& server() override {
    cluster_.require(bool{node_}, "a client has no server of its own: use TestCluster::node()");
    return cluster_.servers.at(node_);
  }
  detail::ServerPort::Time now() const override {
    cluster_.tasks.count(Tasks::Cost::look);
    return detail::ServerPort::Time(time_on(cluster_.world, node_));
  }
  void sleep(Duration duration) override {
    cluster_.require_may_wait();
    cluster_.tasks.sleep(duration);
  }

 private:
  Impl& cluster_;
  const NodeId node_;
};

// --- the life of the cluster ---

TestCluster::Impl::Impl(Subject given, std::uint64_t seed, const TestOptions& chosen)
    : subject(with_version(std::move(given), chosen)),
      options(chosen),
      trace(printer()),
      world(calm_profile(subject, seed, chosen), subject, trace, effects,
            subject.durable_machine ? &comparison : nullptr),
      random(seed * 16) {
  if (const auto why = objection_to_machines(subject, options.starts_earlier)) fail(*why);
  const GroupOptions& group = options.group;
  require(group.machine_version == 1 || group.machine_version == subject.machine_version,
          "TestOptions::group.machine_version contradicts Subject::machine_version");
  require(group.founding.backup.empty(),
          "TestOptions::group.founding has a backup, which only real nodes can test");
  require(options.nodes > 0, "TestOptions::nodes must be at least 1");
  require(!options.starts_earlier || subject.machine_version > 1,
          "TestOptions::starts_earlier needs a Subject::machine_version above 1");
  detail::check_patience(options.patience);
  replica::check(world.profile().group).value();
  world.steps_max = ~std::uint64_t{0};
  world.shows_commands = true;
  world.is_in_use = [this](NodeId id) { return tasks.has_any_on(id); };
  world.jobs().are_prompt = true;
  world.network().retransmit();
  if (options.timeline != nullptr) world.timeline = &timeline;
}

// End the tasks first, since they may use any member of this object while they unwind.
TestCluster::Impl::~Impl() {
  end_tasks();
  if (options.timeline == nullptr || world.ids().empty()) return;
  const std::string title = "seed " + std::to_string(world.profile().seed);
  timeline.draw(*options.timeline, {title, {}, world.now(), world.checkers().violation()});
}

Trace::Sink TestCluster::Impl::printer() {
  if (options.trace == nullptr) return {};
  return [this](NodeId node, const std::string& text) {
    print_event(*options.trace, world, node, text, options.shows_packets);
  };
}

void TestCluster::Impl::found() {
  Founding founding;
  for (std::uint64_t count = 0; count < options.nodes; ++count) {
    const NodeId id = add_server(options.starts_earlier);
    founding.initial_members.push_back({id, world.node(id).address});
  }
  for (const NodeId id : world.ids()) controls.start_new(id, founding);
}

NodeId TestCluster::Impl::add_server(bool is_earlier) {
  const NodeId id = world.add();
  world.node(id).old_since = is_earlier ? std::optional(world.now()) : std::nullopt;
  servers.try_emplace(id, simulated_port(world, calls, tasks, story, controls, id),
                      options.patience);
  return id;
}

void TestCluster::Impl::started(NodeId id) {
  // If the retention settings are meant to keep the whole Raft log, make each store report a
  // durable index of 0 until libraft requests a flush or a restore. A store that syncs on its own
  // would otherwise let libraft compact the log after every command.
  if (world.node(id).lives == 1 && never_compacts(options.group.retention)) {
    for (auto& [group, store] : world.node(id).stores) store.shown_max = {};
  }
  for (const Function& function : at_each_start) spawn(id, false, function);
}

void TestCluster::Impl::spawn(NodeId id, bool is_awaited, Function function) {
  require(bool{function}, "a task needs a function");
  tasks.spawn(id, is_awaited, [this, id, function = std::move(function)] {
    RunningTask task(*this, id);
    function(task);
  });
}

void TestCluster::Impl::end_tasks() {
  // Objects captured by the `at_each_start` functions may call the cluster from their destructors.
  // After close(), such a call would throw from a destructor and terminate the process. In an
  // unwinding task, it does nothing. So move the functions into a new task, which destroys them
  // when end_all() unwinds it.
  if (!at_each_start.empty()) tasks.spawn({}, false, [last = std::exchange(at_each_start, {})] {});
  tasks.end_all();
  tasks.close();
}

void TestCluster::Impl::finish() {
  require(tasks.caller() == 0 && !tasks.is_within_step(), "only the test itself may call finish()");
  if (!tasks.is_closed()) {
    verdict.check_tasks_have_ended(tasks);
    end_tasks();
    verdict.check_machines();
    verdict.check_loading();
  }
  tasks.after_action();
}

void TestCluster::Impl::finish_in_destructor() {
  if (tasks.is_closed() || std::uncaught_exceptions() > exceptions_before_) return;
  if (is_reported_) return end_tasks();
  finish();
}

/// Shuts the node down cleanly. Returns false if a task has started the node again meanwhile.
bool TestCluster::Impl::shut_down(NodeId id) {
  require(!controls.is_by_test(known(id), Controls::State::paused),
          node_name(id) + " is paused: resume or kill it first");
  require(tasks.node_of_caller() != id, "a task cannot restart its own node");
  if (controls.state(id) != Controls::State::down) {
    controls.revive(id);
    controls.shut_down(id);
  }
  tasks.end_on(id);  // They may have outlasted Server::stop().
  const Node& node = world.node(id);
  const std::uint64_t life = node.lives;
  if (node.process) tasks.wait([&] { return !node.process || node.lives != life; });
  return node.lives == life;
}

// --- calls and their failures ---

void TestCluster::Impl::act(const std::function<void()>& function) {
  require_may_wait();
  try {
    if (!tasks.may_act()) return;
    tasks.count(Tasks::Cost::action);
    function();
    tasks.after_action();
  } catch (const TestFailure&) {
    is_reported_ = is_reported_ || world.checkers().violation().has_value();
    throw;
  }
}

void TestCluster::Impl::await(const std::function<std::string()>& what,
                              const std::function<bool()>& condition, Duration at_most) {
  act([&] {
    require(at_most >= Duration{0}, "the time to wait must not be negative");
    if (tasks.wait_for(condition, at_most)) return;
    throw WaitTimeout(with_seed("waited " + seconds_of(at_most) + " in vain for " + what() + '\n' +
                                verdict.story()));
  });
}

std::string TestCluster::Impl::with_seed(const std::string& text) const {
  return "seed " + std::to_string(world.profile().seed) + " at " + seconds_of(world.now()) + ": " +
         text;
}

void TestCluster::Impl::require_may_wait() const {
  if (!tasks.is_within_step()) return;
  fail("a condition, a read's function or a machine must not act on the cluster or wait");
}

NodeId TestCluster::Impl::known(NodeId id) const {
  if (!world.has(id)) fail("the cluster has no " + node_name(id));
  return id;
}

std::set<NodeId> TestCluster::Impl::known(const std::vector<NodeId>& ids) const {
  for (const NodeId id : ids) known(id);
  return {ids.begin(), ids.end()};
}

void TestCluster::Impl::require_link(NodeId from, NodeId to) const {
  require(known({from, to}).size() == 2, node_name(from) + " has no link to itself");
}

// --- the public calls ---

TestCluster::TestCluster(Subject subject, std::uint64_t seed, const TestOptions& options)
    : impl_(std::make_unique<Impl>(std::move(subject), seed, options)) {
  impl_->act([this] { impl_->found(); });
  await_agreement();
}

// NOLINTNEXTLINE(bugprone-exception-escape): it is declared to throw.
TestCluster::~TestCluster() noexcept(false) { impl_->finish_in_destructor(); }

void TestCluster::finish() { impl_->finish(); }

std::string TestCluster::story() const { return impl_->verdict.story(); }

Server& TestCluster::node(NodeId id) { return impl_->servers.at(impl_->known(id)); }

StateMachine& TestCluster::machine_of(NodeId id) {
  if (!is_up(id)) impl_->fail(node_name(id) + " is down, and so has no machine");
  return impl_->world.node(id).process->group({})->observed().inner();
}

bool TestCluster::is_up(NodeId id) const {
  impl_->tasks.count(Tasks::Cost::look);
  return impl_->world.is_up(impl_->known(id));
}

std::vector<NodeId> TestCluster::nodes() const { return impl_->world.ids(); }

std::vector<NodeId> TestCluster::others(NodeId id) const {
  std::vector<NodeId> ids = nodes();
  std::erase(ids, impl_->known(id));
  return ids;
}

Duration TestCluster::elapsed() const {
  impl_->tasks.count(Tasks::Cost::look);
  return impl_->world.now();
}

std::uint64_t TestCluster::draw(std::uint64_t low, std::uint64_t high) {
  impl_->require(low < high, "draw() needs a low that is below its high");
  return impl_->random.between(low, high);
}

void TestCluster::isolate(NodeId id) { partition({id}); }

void TestCluster::partition(const std::vector<NodeId>& side,
                            const std::vector<NodeId>& other_side) {
  impl_->act([&] {
    Controls::Cut cut{impl_->known(side), impl_->known(other_side)};
    impl_->require(!cut.side.empty() && cut.side.size() < nodes().size(),
                   "a partition needs a node on each side");
    for (const NodeId id : other_side) {
      impl_->require(!cut.side.contains(id), node_name(id) + " is on both sides of the partition");
    }
    impl_->controls.cut(std::move(cut), by_test);
  });
}

void TestCluster::cut_link(NodeId from, NodeId to) {
  impl_->act([&] {
    impl_->require_link(from, to);
    impl_->controls.cut({{from}, {to}, true}, by_test);
  });
}

void TestCluster::delay_link(NodeId from, NodeId to, Duration delay) {
  impl_->act([&] {
    impl_->require_link(from, to);
    impl_->require(delay >= Duration{0} && delay <= std::chrono::hours(24),
                   "a delay must not be negative or above a day");
    impl_->controls.delay(from, to, delay);
  });
}

void TestCluster::heal() {
  impl_->act([&] { impl_->controls.heal(by_test); });
}

void TestCluster::heal_link(NodeId one, NodeId other) {
  impl_->act([&] {
    impl_->require_link(one, other);
    impl_->controls.heal_link(one, other);
  });
}

void TestCluster::kill(NodeId id) {
  impl_->act([&] {
    impl_->require(!impl_->controls.is_by_test(impl_->known(id), Controls::State::down),
                   node_name(id) + " is down already");
    impl_->controls.kill(id, by_test);
  });
}

void TestCluster::cut_power(NodeId id) {
  impl_->act([&] { impl_->controls.cut_power(impl_->known(id), by_test); });
}

void TestCluster::cut_power() {
  impl_->act([&] {
    for (const NodeId id : nodes()) impl_->controls.cut_power(id, by_test);
  });
}

void TestCluster::pause(NodeId id) {
  impl_->act([&] {
    Controls& controls = impl_->controls;
    impl_->require(!controls.is_by_test(impl_->known(id), Controls::State::down),
                   node_name(id) + " is down, and so cannot be paused");
    impl_->require(!controls.is_by_test(id, Controls::State::paused),
                   node_name(id) + " is paused already");
    controls.revive(id);
    if (is_up(id)) controls.pause(id, by_test);
  });
}

void TestCluster::resume(NodeId id) {
  impl_->act([&] {
    impl_->require(impl_->controls.is_by_test(impl_->known(id), Controls::State::paused),
                   "the test has not paused " + node_name(id));
    impl_->controls.revive(id);
  });
}

void TestCluster::restart(NodeId id) {
  impl_->act([&] {
    if (impl_->shut_down(id)) impl_->controls.revive(id);
  });
}

void TestCluster::upgrade(NodeId id) {
  impl_->act([&] {
    impl_->require(
        impl_->world.node(impl_->known(id)).old_since.has_value(),
        node_name(id) + " runs the new release already; see TestOptions::starts_earlier");
    while (!impl_->shut_down(id)) continue;
    impl_->controls.tell(id, by_test, "upgrade");
    impl_->world.install_release(id, false);
    impl_->controls.revive(id);
  });
}

void TestCluster::take_snapshot(NodeId id) {
  impl_->act([&] {
    World& world = impl_->world;
    Controls& controls = impl_->controls;
    using enum Controls::State;
    impl_->require(!controls.is_by_test(impl_->known(id), down) && !controls.is_by_test(id, paused),
                   node_name(id) + " is down or paused, and so can take no snapshot");
    controls.revive(id);
    const std::uint64_t life = world.node(id).lives;
    const auto has_gone_down = [&] { return !world.is_up(id) || world.node(id).lives != life; };
    const auto has_state = [&] {
      return world.works(id) && world.replica(id)->core().applied_index() > Index{};
    };
    impl_->require(world.is_up(id), node_name(id) + " cannot start, and so can take no snapshot");
    if (!has_state()) {  // A node that has just started has yet to apply its log.
      impl_->await([id] { return node_name(id) + " to have a state of which to take a snapshot"; },
                   [&] { return has_gone_down() || has_state(); }, default_wait);
      if (has_gone_down()) return;
    }
    const Index applied = world.replica(id)->core().applied_index();
    const std::uint64_t trailing = world.profile().group.retention.trailing_entries;
    const auto is_taken = std::make_shared<bool>(false);
    impl_->story.fault(id, "snapshot and compaction, by the test");
    controls.take_snapshot(id, [is_taken](const Result<void>& taken) { *is_taken = bool{taken}; });
    const auto is_over = [&] {
      if (has_gone_down() || !world.works(id)) return true;
      const Index base = world.replica(id)->core().log().base().last.index;
      return *is_taken && distance(std::min(base, applied), applied) <= trailing;
    };
    impl_->await([id] { return "a snapshot on " + node_name(id); }, is_over, default_wait);
  });
}

void TestCluster::set_clock_rate(NodeId id, double rate) {
  impl_->act([&] {
    impl_->require(rate >= 0.5 && rate <= 1.5, "a clock's rate must lie between 0.5 and 1.5");
    const std::int64_t permille = std::llround(rate * 1000);
    impl_->require(!impl_->options.group.lease_reads || std::abs(permille - 1000) <= 45,
                   "lease_reads is safe only with clock rates between 0.955 and 1.045");
    impl_->controls.tell(impl_->known(id), by_test, "clock rate " + thousandths(permille));
    impl_->world.node(id).clock.set_rate(impl_->world.now(), permille);
  });
}

NodeId TestCluster::add_node(Founding founding) {
  NodeId id;
  impl_->act([&] {
    impl_->require(!founding.bootstrap && founding.initial_members.empty(),
                   "a new node must join the cluster, and cannot create another one");
    if (const auto checked = wire::check_founding(founding); !checked)
      impl_->fail(checked.error().detail);
    if (!founding.wait_to_be_added && founding.join.empty()) {
      for (const NodeId other : nodes()) founding.join.push_back(node(other).address());
    }
    id = impl_->add_server(false);
    impl_->controls.start_new(id, std::move(founding));
  });
  return id;
}

void TestCluster::start_faults(const RandomFaults& kinds) {
  impl_->act([&] { impl_->injector.start(kinds); });
}

void TestCluster::stop_faults() {
  impl_->act([&] { impl_->injector.stop(); });
}

void TestCluster::spawn(Function function) {
  impl_->act([&] { impl_->spawn({}, true, std::move(function)); });
}

void TestCluster::spawn(NodeId id, Function function) {
  impl_->act([&] {
    impl_->require(!impl_->controls.is_by_test(impl_->known(id), Controls::State::down),
                   node_name(id) + " is down, and so can run no task");
    impl_->spawn(id, true, std::move(function));
  });
}

void TestCluster::spawn_at_each_start(Function function) {
  impl_->act([&] {
    for (const NodeId id : nodes()) {
      if (impl_->controls.state(id) != Controls::State::down) impl_->spawn(id, false, function);
    }
    impl_->at_each_start.push_back(std::move(function));
  });
}

void TestCluster::run_for(Duration duration) {
  impl_->require(duration >= Duration{0}, "time cannot run backwards");
  // In a task, use sleep(), which always advances simulated time. Otherwise a task that calls
  // run_for(0) in a loop would freeze the clock.
  if (impl_->tasks.caller() != 0) return impl_->tasks.sleep(duration);
  impl_->act([&] { impl_->tasks.wait_for([] { return false; }, duration); });
}

void TestCluster::await(const std::function<bool()>& condition, Duration at_most) {
  impl_->await([] { return "the test's condition"; }, condition, at_most);
}

NodeId TestCluster::await_leader(Duration at_most) {
  NodeId leader;
  const auto is_there = [&] {
    leader = followed_leader(impl_->world, impl_->controls);
    return bool{leader};
  };
  impl_->await([] { return "a leader that a majority follows"; }, is_there, at_most);
  return leader;
}

void TestCluster::await_agreement(Duration at_most) {
  impl_->await([] { return "all running nodes to apply the whole log of a leader"; },
               [this] { return all_agree(impl_->world, impl_->controls); }, at_most);
  impl_->act([this] { impl_->verdict.compare_machines(); });
}

void TestCluster::await_tasks(Duration at_most) {
  Tasks& tasks = impl_->tasks;
  impl_->await([&] { return "the end of " + tasks.awaited(); },
               [&tasks, caller = tasks.caller()] { return !tasks.has_awaited_but(caller); },
               at_most);
}

}  // namespace raft::sim
