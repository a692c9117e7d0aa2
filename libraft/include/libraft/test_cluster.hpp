// A simulated cluster that a test drives: it cuts links, kills nodes, makes calls, runs the
// application's own code, and says what it expects. The same seed gives the same run.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <iosfwd>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include <libraft/abi.hpp>
#include <libraft/options.hpp>
#include <libraft/server.hpp>
#include <libraft/sim.hpp>
#include <libraft/types.hpp>

namespace raft::sim {

/// Reports a violated invariant, an exception that has escaped from a task, a wait that has timed
/// out, or an impossible request. what() names the seed. After one of the first two, the cluster
/// stops running, and each further action or wait throws the same report.
class TestFailure : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

/// A wait that did not end in time. A test that expects one catches this class, so that it does not
/// take a violation for the timeout.
class WaitTimeout : public TestFailure {
 public:
  using TestFailure::TestFailure;
};

struct LIBRAFT_STD_ABI TestOptions {
  std::uint64_t nodes = 3;  ///< Their ids begin with 1.
  /// The options of every node. The cluster sets `group` and `founding` itself. By default, a node
  /// keeps no log entries that its snapshot covers. A test that lowers a snapshot limit in
  /// `retention` must set `trailing_entries = 0` too, or no snapshot is transferred.
  GroupOptions group{};
  /// The timeout of calls that set no deadline, as in ServerOptions.
  Duration patience = ServerOptions{}.patience;
  /// Receives a line for each action, fault, call and applied command.
  std::ostream* trace = nullptr;
  /// The trace also shows packets, disk writes and libraft's log.
  bool shows_packets = false;
  /// Receives a picture of the run as SVG, when the cluster is destroyed.
  std::ostream* timeline = nullptr;
  /// The initial nodes run Subject::earlier_machine, or earlier_durable_machine, until upgrade().
  bool starts_earlier = false;
};

/// The kinds of faults that TestCluster::start_faults() draws.
struct RandomFaults {
  bool network = true;  ///< Partitions, one-way cuts, broken connections, late packets.
  bool crashes = true;  ///< Kills and power cuts, each with a restart.
  bool pauses = true;
  bool slow_disks = true;
  /// Nodes take snapshots and compact their logs. If any other kind is on, only half of the seeds
  /// do this. Turn it off in a test that reads the whole log.
  bool snapshots = true;
};

class Task;

/// Nodes with the subject's machine and libraft's production code, on a simulated network, disk and
/// clock. Time passes only while the test waits: in a call of a Server, in run_for() or in one of
/// the await functions. libraft's safety invariants and Subject::check are checked at every step.
///
/// Only the thread that has made the cluster, and its tasks, may use it and its servers. A read's
/// function, a wait's condition and the machine may look at it, but must not act or wait.
///
/// Errors are thrown as TestFailure. The servers throw Failure, as real ones do.
class TestCluster {
 public:
  using Function = std::function<void(Task&)>;
  /// How much simulated time a wait takes at most, unless the test gives a limit.
  static constexpr Duration default_wait = std::chrono::minutes(1);

  /// Founds the cluster, and returns once all nodes agree. The subject needs only `machine` or
  /// `durable_machine`.
  TestCluster(Subject subject, std::uint64_t seed, const TestOptions& options = {});
  /// Throws nothing after finish(). Otherwise it ends the tasks, and compares the machines. It
  /// throws a violation unless a function of TestCluster has thrown it already: if only a Server's
  /// call has, the test may have caught it as an ordinary error. It also throws if the test has
  /// spawned a task, and has not waited since.
  ~TestCluster() noexcept(false);  // NOLINT(bugprone-exception-escape): it reports failures.
  TestCluster(const TestCluster&) = delete;
  TestCluster& operator=(const TestCluster&) = delete;

  /// The last call of a test. Ends the tasks, compares the machines, and loads the state of a
  /// running node into a fresh machine, which must then have the same digest. Throws any violation,
  /// also one that the test has caught before. Afterwards the test may only look at the cluster.
  void finish();

  // --- looking ---

  /// The node's server, which stays valid across restarts. Callers reach it even during a
  /// partition. While the node is down, calls fail with `stopped`. A write that is under way when
  /// the node dies, or whose deadline passes while the node is paused, fails with unknown_outcome.
  /// group(), node() and backup() throw.
  Server& node(NodeId id);
  /// The machine of a node that is up. It is destroyed when the node goes down.
  template <class Machine>
  Machine& machine(NodeId id) {
    if (auto* const found = dynamic_cast<Machine*>(&machine_of(id))) return *found;
    throw TestFailure("the machine of node " + to_string(id) + " is of another class");
  }
  /// Whether the node has a process, which may be paused.
  bool is_up(NodeId id) const;
  std::vector<NodeId> nodes() const;
  /// All nodes but this one.
  std::vector<NodeId> others(NodeId id) const;
  /// The simulated time since the cluster was made.
  Duration elapsed() const;
  /// A number in [low, high) that the seed decides.
  std::uint64_t draw(std::uint64_t low, std::uint64_t high);
  /// Describes the seed, the nodes, and the last faults, failed calls and applied commands. Reports
  /// end with this text, and a test may add it to the message of its own assertion.
  std::string story() const;

  // --- the network; its faults add up until heal() ---

  /// No packet passes between this node and the others.
  void isolate(NodeId id);
  /// No packet passes between `side` and `other_side`, which by default is all other nodes.
  void partition(const std::vector<NodeId>& side, const std::vector<NodeId>& other_side = {});
  /// No packet passes in this direction. As with TCP, the connection ends after five seconds.
  void cut_link(NodeId from, NodeId to);
  /// Adds `delay` to each packet in this direction.
  void delay_link(NodeId from, NodeId to, Duration delay);
  /// Ends the test's partitions, cuts and delays, also for the packets under way.
  void heal();
  /// The same between these two nodes only, in both directions.
  void heal_link(NodeId one, NodeId other);

  // --- processes ---

  /// As kill -9: the node is down, and its disk keeps all that was written.
  void kill(NodeId id);
  /// The node is down, and its disk may lose what was not synced. Its peers hear nothing.
  void cut_power(NodeId id);
  /// The same for all nodes at one instant.
  void cut_power();
  /// As SIGSTOP: the node and its tasks stand still, while its clock goes on.
  void pause(NodeId id);
  void resume(NodeId id);
  /// Starts a node that is down. A running node first shuts down in order, which takes time.
  void restart(NodeId id);
  /// Starts a new node, which joins the cluster and votes once it has caught up. With
  /// wait_to_be_added(), it waits for Server::add_member() instead.
  NodeId add_node(Founding founding = {});
  /// Restarts an initial node with the new release. Needs TestOptions::starts_earlier.
  void upgrade(NodeId id);
  /// Waits until the node has taken a snapshot, or flushed its store, and has compacted its log.
  /// If the node has just started, first waits until it has applied an entry. Returns earlier if
  /// the node goes down meanwhile.
  void take_snapshot(NodeId id);
  /// From now on the node's clock advances by `rate` seconds in each second, rounded to 0.001. The
  /// rate lies between 0.5 and 1.5, and with GroupOptions::lease_reads between 0.955 and 1.045.
  void set_clock_rate(NodeId id, double rate);

  // --- random faults ---

  /// A fault begins within 64 ms, and then about once a second. Each lasts between 10 ms and 10 s.
  /// These faults undo none of the test's own.
  void start_faults(const RandomFaults& kinds = {});
  /// Ends all random faults, and starts the nodes that they have crashed.
  void stop_faults();

  // --- tasks ---

  /// Runs a function as a client on no node. Tasks run while the test waits.
  void spawn(Function function);
  /// Runs a function on a node, until it returns or the node goes down.
  void spawn(NodeId id, Function function);
  /// Runs a function on every node that is up, and anew at each start of any node.
  void spawn_at_each_start(Function function);

  // --- waiting; a wait that does not end in time throws WaitTimeout, and the test may go on ---

  void run_for(Duration duration);
  /// Checks the condition after every event, so the test continues as soon as it holds.
  void await(const std::function<bool()>& condition, Duration at_most = default_wait);
  /// Waits for a leader that has committed an entry of its term, and that a majority follows over
  /// links that work.
  NodeId await_leader(Duration at_most = default_wait);
  /// Waits for such a leader, and until the other members and the joining nodes have applied its
  /// whole log. Leaves out the nodes that the test has paused or brought down.
  void await_agreement(Duration at_most = default_wait);
  /// Waits until the other tasks of spawn() have ended.
  void await_tasks(Duration at_most = 10 * default_wait);

 private:
  StateMachine& machine_of(NodeId id);

  class Impl;
  std::unique_ptr<Impl> impl_;
};

/// A task is a blocking function of the application, and gets this object as its argument. Each
/// task has a thread, but only one runs at a time, until it sleeps or calls a Server; the seed
/// chooses the next. So tasks may share plain variables, which must outlive the cluster. A task
/// must not wait for anything real, such as a mutex that another task holds, and must use no real
/// clock or randomness.
///
/// A task whose node goes down unwinds by an exception that is no std::exception, as all tasks do
/// at the end of the cluster. Calls from its destructors then change nothing, and commands get an
/// empty reply. If the task was waiting within a destructor, its remaining destructors never run.
/// Assertions such as Catch2's CHECK catch that exception, so a task makes a call first, and
/// asserts on its result afterwards. Any other exception that leaves a task fails the test.
class Task {
 public:
  virtual ~Task() = default;

  /// The task's node; 0 for a client.
  virtual NodeId node() const = 0;
  /// The server of that node.
  virtual Server& server() = 0;
  /// Reads the monotonic clock that sleep() uses too. Each node's clock has its own origin and
  /// rate, so do not compare times from different nodes. All clients share one clock.
  virtual std::chrono::steady_clock::time_point now() const = 0;
  virtual void sleep(Duration duration) = 0;
};

}  // namespace raft::sim
