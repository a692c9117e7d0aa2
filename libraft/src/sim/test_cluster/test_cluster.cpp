#include <libraft/test_cluster.hpp>

#include <algorithm>
#include <exception>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "replica/host/options_check.hpp"
#include "sim/explain/explanation.hpp"
#include "sim/explain/trial.hpp"
#include "sim/report/trace_text.hpp"
#include "sim/test_cluster/fault_injector.hpp"
#include "sim/test_cluster/progress.hpp"
#include "sim/test_cluster/simulated_port.hpp"

namespace raft::sim {
namespace {

std::string seconds_of(Duration duration) {
  const auto millis = std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
  return std::to_string(millis / 1000) + "." + std::to_string(1000 + millis % 1000).substr(1) +
         " s";
}

std::string last_commands(const Transcript& transcript, const Subject& subject) {
  constexpr std::size_t shown_max = 10;
  std::string text;
  std::size_t shown = 0;
  for (auto at = transcript.commands.rbegin(); at != transcript.commands.rend(); ++at) {
    const auto& [index, command] = *at;
    if (transcript.failed_check && index > transcript.failed_check->index) continue;
    if (++shown > shown_max) break;
    text.insert(0, "  index " + to_string(index) + " at " +
                       seconds_of(command.time.since_founding) + ": " +
                       exchange_text(subject, command.bytes, command.reply) + '\n');
  }
  return "\nThe last commands, which the application has sent and the machine has applied:\n" +
         text;
}

Subject with_version(Subject subject, const TestOptions& options) {
  subject.machine_version = std::max(subject.machine_version, options.group.machine_version);
  return subject;
}

/// Nothing is drawn, and the world causes no fault by itself.
Profile calm_profile(const Subject& subject, std::uint64_t seed, const TestOptions& options) {
  Profile profile;
  profile.seed = seed;
  profile.nodes = options.nodes;
  profile.faults = {Fault::unsynced_loss};
  profile.group = options.group;
  profile.group.group = {};
  profile.group.founding = {};
  profile.is_durable = static_cast<bool>(subject.durable_machine);
  profile.machine_blocks = std::nullopt;
  return profile;
}

}  // namespace

class TestCluster::Impl {
 public:
  Impl(Subject given, std::uint64_t seed, const TestOptions& chosen);
  ~Impl();
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  /// Runs what a public call does, unless a task that unwinds has made the call.
  void act(const std::function<void()>& function);
  void await(const std::function<std::string()>& what, const std::function<bool()>& condition,
             Duration at_most);
  [[noreturn]] void fail(const std::string& why) const;
  void require(bool is_so, const std::string& why) const {
    if (!is_so) fail(why);
  }
  NodeId known(NodeId id) const;
  std::set<NodeId> known(const std::vector<NodeId>& ids) const;
  void require_link(NodeId from, NodeId to) const;

  void found();
  NodeId add_server();
  void spawn(NodeId id, bool is_awaited, Function function);
  void compare_machines();
  void finish();

  const Subject subject;
  const TestOptions options;
  Trace trace;
  Effects effects;
  Timeline timeline;
  World world;
  Calls calls{world};
  std::map<NodeId, Server> servers;
  Tasks tasks{world, [this] { return report(); }};
  std::vector<Function> at_each_start;
  Controls controls{world, tasks, [this](NodeId id) { started(id); }};
  FaultInjector injector{world, controls};
  core::Random random;

 private:
  class RunningTask;

  Trace::Sink printer();
  void started(NodeId id);
  const std::string& report();

  const int exceptions_before_ = std::uncaught_exceptions();
  std::string report_;        ///< Of the violation; empty until it is first needed.
  bool is_reported_ = false;  ///< A function of the cluster has thrown it.
};

class TestCluster::Impl::RunningTask final : public Task {
 public:
  RunningTask(Impl& cluster, NodeId node) : cluster_(cluster), node_(node) {}

  NodeId node() const override { return node_; }
  Server& server() override {
    cluster_.require(bool{node_}, "a client has no server of its own: use TestCluster::node()");
    return cluster_.servers.at(node_);
  }
  detail::ServerPort::Time now() const override { return time_on(cluster_.world, node_); }
  void sleep(Duration duration) override {
    cluster_.act([&] { cluster_.tasks.sleep(duration); });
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
      world(calm_profile(subject, seed, chosen), subject, trace, effects),
      random(seed * 16) {
  require(subject.machine || subject.durable_machine,
          "Subject::machine or Subject::durable_machine is needed");
  require(options.nodes > 0, "TestOptions::nodes must be at least 1");
  detail::check_patience(options.patience);
  replica::check(world.profile().group).value();
  world.steps_max = ~std::uint64_t{0};
  world.shows_commands = true;
  world.jobs().are_prompt = true;
  if (options.timeline != nullptr) world.timeline = &timeline;
}

// The tasks use all other members while they unwind.
TestCluster::Impl::~Impl() {
  tasks.end_all();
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
    const NodeId id = add_server();
    founding.initial_members.push_back({id, world.node(id).address});
  }
  for (const NodeId id : world.ids()) controls.start_new(id, founding);
}

NodeId TestCluster::Impl::add_server() {
  const NodeId id = world.add();
  servers.try_emplace(id, simulated_port(world, calls, tasks, id), options.patience);
  return id;
}

void TestCluster::Impl::started(NodeId id) {
  for (const Function& function : at_each_start) spawn(id, false, function);
}

void TestCluster::Impl::spawn(NodeId id, bool is_awaited, Function function) {
  require(bool{function}, "a task needs a function");
  tasks.spawn(id, is_awaited, [this, id, function = std::move(function)] {
    RunningTask task(*this, id);
    function(task);
  });
}

/// During the run, states are compared only at some entries.
void TestCluster::Impl::compare_machines() {
  for (const NodeId id : world.up()) {
    if (world.works(id)) world.node(id).process->group({})->observed().compare();
  }
}

void TestCluster::Impl::finish() {
  if (tasks.has_unrun() && std::uncaught_exceptions() == exceptions_before_) {
    world.violated({}, task_failure, "a task has never run: wait for it with await_tasks()");
  }
  tasks.end_all();
  if (is_reported_ || std::uncaught_exceptions() > exceptions_before_) return;
  if (!world.checkers().violation()) compare_machines();
  if (!world.checkers().violation() && subject.durable_machine && subject.check) {
    const auto wrong = check_each_command(world.transcript({}), subject);
    if (wrong) world.violated({}, "check", *wrong);
  }
  tasks.after_action();
}

// --- calls and their failures ---

void TestCluster::Impl::act(const std::function<void()>& function) {
  require(!tasks.is_within_step(),
          "a condition, a read's function or a machine must not act on the cluster or wait");
  try {
    if (!tasks.may_act()) return;
    function();
    tasks.after_action();
  } catch (const TestFailure&) {
    is_reported_ = is_reported_ || !report_.empty();
    throw;
  }
}

void TestCluster::Impl::await(const std::function<std::string()>& what,
                              const std::function<bool()>& condition, Duration at_most) {
  act([&] {
    if (tasks.wait_for(condition, at_most)) return;
    fail("waited " + seconds_of(at_most) + " in vain for " + what() + '\n' +
         state_of_nodes(world, controls));
  });
}

void TestCluster::Impl::fail(const std::string& why) const {
  throw TestFailure("seed " + std::to_string(world.profile().seed) + " at " +
                    seconds_of(world.now()) + ": " + why);
}

const std::string& TestCluster::Impl::report() {
  if (!report_.empty()) return report_;
  const Violation& found = *world.checkers().violation();
  Summary::Violation violation{world.profile().seed, found.invariant, found.what};
  if (violation.invariant == task_failure) {
    report_ = "seed " + std::to_string(violation.seed) + " fails: " + violation.what + '\n';
  } else if (violation.invariant == "check") {
    // The application may have sent a wrong command, so no example may blame the machine.
    report_ = headline_of(violation) + last_commands(world.transcript({}), subject);
  } else {
    explain(violation, world.transcript({}), subject);
    report_ = headline_of(violation) + shortened(violation.explanation);
  }
  report_ += "\nThe nodes at " + seconds_of(world.now()) + ":\n" + state_of_nodes(world, controls);
  return report_;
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
TestCluster::~TestCluster() noexcept(false) { impl_->finish(); }

Server& TestCluster::node(NodeId id) { return impl_->servers.at(impl_->known(id)); }

StateMachine& TestCluster::machine_of(NodeId id) {
  if (!is_up(id)) impl_->fail(node_name(id) + " is down, and so has no machine");
  return impl_->world.node(id).process->group({})->observed().inner();
}

bool TestCluster::is_up(NodeId id) const { return impl_->world.is_up(impl_->known(id)); }

std::vector<NodeId> TestCluster::nodes() const { return impl_->world.ids(); }

std::vector<NodeId> TestCluster::others(NodeId id) const {
  std::vector<NodeId> ids = nodes();
  std::erase(ids, impl_->known(id));
  return ids;
}

Duration TestCluster::elapsed() const { return impl_->world.now(); }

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
    impl_->controls.tell(from, by_test, "delay to " + to_string(to) + " by " + seconds_of(delay));
    impl_->world.network().delay(from, to, delay);
  });
}

void TestCluster::heal() {
  impl_->act([&] {
    impl_->controls.heal(by_test);
    for (const NodeId from : nodes()) {
      for (const NodeId to : nodes()) impl_->world.network().delay(from, to, {});
    }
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
    Controls& controls = impl_->controls;
    impl_->require(!controls.is_by_test(impl_->known(id), Controls::State::paused),
                   node_name(id) + " is paused: resume or kill it first");
    impl_->require(impl_->tasks.node_of_caller() != id, "a task cannot restart its own node");
    if (controls.state(id) != Controls::State::down) {
      controls.revive(id);
      controls.shut_down(id);
    }
    const Node& node = impl_->world.node(id);
    const std::uint64_t life = node.lives;
    if (node.process) impl_->tasks.wait([&] { return !node.process || node.lives != life; });
    if (node.lives == life) controls.revive(id);
  });
}

NodeId TestCluster::add_node(Founding founding) {
  NodeId id;
  impl_->act([&] {
    impl_->require(!founding.bootstrap && founding.initial_members.empty(),
                   "a new node must join the cluster, and cannot found another one");
    if (!founding.wait_to_be_added && founding.join.empty()) {
      for (const NodeId other : nodes()) founding.join.push_back(node(other).address());
    }
    id = impl_->add_server();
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
  impl_->act([&] {
    impl_->require(duration >= Duration{0}, "time cannot run backwards");
    // Unlike a wait that ends at once, a sleep lets the clock go on in a task's loop.
    if (impl_->tasks.caller() != 0) return impl_->tasks.sleep(duration);
    impl_->tasks.wait_for([] { return false; }, duration);
  });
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
  impl_->act([this] { impl_->compare_machines(); });
}

void TestCluster::await_tasks(Duration at_most) {
  Tasks& tasks = impl_->tasks;
  impl_->await([&] { return "the end of " + tasks.awaited(); },
               [&tasks, caller = tasks.caller()] { return !tasks.has_awaited_but(caller); },
               at_most);
}

}  // namespace raft::sim
