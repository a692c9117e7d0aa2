// A simulated cluster for tests. A test can cut links, kill nodes, make calls, run the
// application's own code and assert on the results. The same seed gives the same run.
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

/// Reports a violated invariant, an exception that escaped from a task, a wait that timed out, or
/// an impossible request. what() includes the seed. After a violated invariant or an escaped
/// exception, the cluster stops, and each further action or wait throws the same report.
class TestFailure : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

/// Thrown when a wait times out. A test that expects a timeout should catch this class rather than
/// TestFailure, which would also catch invariant violations.
class WaitTimeout : public TestFailure {
 public:
  using TestFailure::TestFailure;
};

struct LIBRAFT_STD_ABI TestOptions {
  std::uint64_t nodes = 3;  ///< The number of initial nodes. Node ids start at 1.
  /// The options of every node. TestCluster overwrites the fields `group` and `founding`, and
  /// refuses `founding.backup`.
  ///
  /// If `retention` is left at its default, TestCluster sets `retention.trailing_entries` to 0, so
  /// that a snapshot compacts the log. A test that changes `retention` should set
  /// `trailing_entries` to 0 itself if lagging nodes are to catch up from a snapshot rather than
  /// from the log.
  GroupOptions group{};
  /// The timeout of calls that set no deadline, as in ServerOptions.
  Duration patience = ServerOptions{}.patience;
  /// Receives a line for each action, fault, call and applied command.
  std::ostream* trace = nullptr;
  /// The trace also shows packets, disk writes and libraft's log.
  bool shows_packets = false;
  /// Receives a picture of the run as SVG, when the cluster is destroyed.
  std::ostream* timeline = nullptr;
  /// For upgrade tests: each initial node runs the application's earlier release
  /// (Subject::earlier_machine or earlier_durable_machine) until TestCluster::upgrade().
  bool starts_earlier = false;
};

/// Selects the kinds of random faults that TestCluster::start_faults() injects.
struct RandomFaults {
  bool network = true;  ///< Partitions, one-way cuts, broken connections, late packets.
  bool crashes = true;  ///< Kills and power cuts, each with a restart.
  bool pauses = true;
  bool slow_disks = true;
  /// Makes nodes take snapshots and compact their logs. Compaction can hide bugs that other faults
  /// expose, so only half of the seeds take these snapshots if another fault is enabled. Set this
  /// to false in a test that reads the whole log.
  bool snapshots = true;
};

class Task;

/// A cluster that runs the subject's state machine and libraft's production code on a simulated
/// network, disk and clock. Time passes only while the test waits: in a Server call, in run_for()
/// or in an await function. libraft's safety invariants and Subject::check are checked at every
/// step.
///
/// The cluster and its servers may be used only by the thread that created the cluster, and by the
/// cluster's tasks. Read functions, wait conditions and the state machine may inspect the cluster,
/// but must not act on it or wait.
///
/// Errors are thrown as TestFailure. The servers throw Failure, as real ones do.
class TestCluster {
 public:
  using Function = std::function<void(Task&)>;
  /// The default timeout of a wait, in simulated time.
  static constexpr Duration default_wait = std::chrono::minutes(1);

  /// Bootstraps the cluster, and returns once all nodes have applied the leader's whole log.
  /// `subject` needs only `machine` or `durable_machine` to be set.
  TestCluster(Subject subject, std::uint64_t seed, const TestOptions& options = {});
  /// Calls finish(), unless the test has called it, an exception is in flight, or a TestCluster
  /// function has already thrown a violation. A throw from a Server call does not count, since the
  /// test may have caught it as an ordinary error.
  ~TestCluster() noexcept(false);  // NOLINT(bugprone-exception-escape): it reports failures.
  TestCluster(const TestCluster&) = delete;
  TestCluster& operator=(const TestCluster&) = delete;

  /// Ends the test and runs the final checks; afterwards the test may only inspect the cluster.
  /// - Each task from spawn() must have ended. Those of spawn_at_each_start() are ended now.
  /// - The nodes' state machines must be equal.
  /// - A fresh state machine that loads a running node's state must have the same digest.
  /// - Each command must pass Subject::check_command.
  /// - After an upgrade, the earlier release must load a snapshot of the new one.
  ///
  /// Throws any invariant violation, even one that the test has already caught.
  void finish();

  // --- looking ---

  /// Returns the node's Server, which stays valid across restarts. Callers reach it even during a
  /// partition. While the node is down, calls fail with `stopped`. A write that is under way when
  /// the node dies, or whose deadline passes while the node is paused, fails with unknown_outcome.
  /// Server::group(), Server::node() and Server::backup() are not simulated, and throw.
  /// After Server::stop() the node goes down once its tasks have returned, until restart().
  Server& node(NodeId id);
  /// The machine of a node that is up. It is destroyed when the node goes down.
  template <class Machine>
  Machine& machine(NodeId id) {
    if (auto* const found = dynamic_cast<Machine*>(&machine_of(id))) return *found;
    throw TestFailure("the machine of node " + to_string(id) + " is of another class");
  }
  /// Whether the node's process is alive. A paused node counts as up.
  bool is_up(NodeId id) const;
  std::vector<NodeId> nodes() const;
  /// Returns all nodes except `id`.
  std::vector<NodeId> others(NodeId id) const;
  /// The simulated time since the cluster was made.
  Duration elapsed() const;
  /// Returns a pseudo-random number in [low, high), determined by the seed.
  std::uint64_t draw(std::uint64_t low, std::uint64_t high);
  /// Describes the seed, the nodes, and the last faults, failed calls and applied commands. Reports
  /// end with this text, and a test may add it to the message of its own assertion.
  std::string story() const;

  // --- the network; its faults add up until heal() ---

  /// Blocks all packets between this node and the others.
  void isolate(NodeId id);
  /// Blocks all packets between `side` and `other_side`, which defaults to all other nodes.
  void partition(const std::vector<NodeId>& side, const std::vector<NodeId>& other_side = {});
  /// Blocks packets from `from` to `to`. As with TCP, the connection times out after five seconds.
  void cut_link(NodeId from, NodeId to);
  /// Adds `delay` to each packet in this direction.
  void delay_link(NodeId from, NodeId to, Duration delay);
  /// Ends the partitions, link cuts and delays that the test has set. This also applies to packets
  /// already in flight.
  void heal();
  /// Like heal(), but only between these two nodes, in both directions.
  void heal_link(NodeId one, NodeId other);

  // --- processes ---

  /// Kills the node's process, like kill -9. The disk keeps all written data, even if unsynced.
  void kill(NodeId id);
  /// Cuts the node's power. Its disk may lose unsynced data, and its peers see no connection reset.
  void cut_power(NodeId id);
  /// Cuts the power of all nodes at the same instant.
  void cut_power();
  /// Like SIGSTOP: suspends the node and its tasks. The node's clock keeps running.
  void pause(NodeId id);
  void resume(NodeId id);
  /// Starts the node. If it is running, first shuts it down gracefully, which takes simulated time.
  void restart(NodeId id);
  /// Starts a new node, which joins the cluster and becomes a voter once it has caught up. If
  /// `founding` is wait_to_be_added(), the node instead waits for a Server::add_member() call.
  NodeId add_node(Founding founding = {});
  /// Restarts a node that runs the application's earlier release (see TestOptions::starts_earlier)
  /// with the current one: Subject::machine or durable_machine.
  void upgrade(NodeId id);
  /// Makes the node take a snapshot, or flush its store, and waits until it has compacted its log.
  /// If the node has just started, first waits until it has applied an entry. Returns early if the
  /// node goes down meanwhile.
  void take_snapshot(NodeId id);
  /// From now on the node's clock advances by `rate` seconds in each second, rounded to 0.001. The
  /// rate lies between 0.5 and 1.5, and with GroupOptions::lease_reads between 0.955 and 1.045.
  void set_clock_rate(NodeId id, double rate);

  // --- random faults ---

  /// Starts random faults: the first within 64 ms, and then about one a second. Each lasts between
  /// 10 ms and 10 s. They never undo a fault that the test has injected itself.
  void start_faults(const RandomFaults& kinds = {});
  /// Ends all random faults, and restarts the nodes that those faults crashed.
  void stop_faults();

  // --- tasks; one from spawn() that is still running at finish() fails the test ---

  /// Runs a function as a client task that is not tied to any node. Tasks run while the test waits.
  void spawn(Function function);
  /// Runs a function on a node, until it returns or the node goes down.
  void spawn(NodeId id, Function function);
  /// Runs a function on every node that is up, and anew at each start of any node.
  void spawn_at_each_start(Function function);

  // --- waiting; a wait that does not end in time throws WaitTimeout, and the test may go on ---

  void run_for(Duration duration);
  /// Checks the condition after every event, so the test continues as soon as it holds.
  void await(const std::function<bool()>& condition, Duration at_most = default_wait);
  /// Waits until a leader has committed an entry in its own term, and a majority of nodes recognise
  /// that leader and have working links to it.
  NodeId await_leader(Duration at_most = default_wait);
  /// Waits as await_leader() does, and then until the other members and the joining nodes have
  /// applied the leader's whole log. Ignores nodes that the test has paused or brought down.
  void await_agreement(Duration at_most = default_wait);
  /// Waits until all tasks started by spawn() have ended, except the calling task.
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
/// When a task's node goes down or the cluster ends, the task is unwound by a special exception
/// that does not derive from std::exception. Calls from the task's destructors then change nothing,
/// and commands get an empty reply. If the task was waiting within a destructor, its remaining
/// destructors never run. Any other exception that escapes from a task fails the test.
///
/// Assertions such as Catch2's CHECK would catch the special exception. So a task should make each
/// call outside the assertion, and then assert on the result.
class Task {
 public:
  virtual ~Task() = default;

  /// The task's node; 0 for a client.
  virtual NodeId node() const = 0;
  /// The server of the node on which the task runs.
  virtual Server& server() = 0;
  /// Reads the monotonic clock that sleep() uses too. Each node's clock has its own origin and
  /// rate, so do not compare times from different nodes. All clients share one clock.
  virtual std::chrono::steady_clock::time_point now() const = 0;
  virtual void sleep(Duration duration) = 0;
};

}  // namespace raft::sim
