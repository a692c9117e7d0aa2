// Lets a test and its tasks block in simulated time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <string>
#include <utility>

#include "core/random.hpp"
#include "sim/sandbox/coroutine.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {

/// A task's exception is reported as a violation with this name.
inline constexpr const char* task_failure = "task";

/// Schedules the test's tasks cooperatively. When a task blocks, control returns to the test. While
/// the test blocks, it runs simulation events and resumes tasks. Below, "the caller" means
/// whichever is running: the test or a task.
class Tasks {
 public:
  /// The relative wall-clock cost of each kind of call. count() sums the costs while simulated time
  /// stands still, to detect an endless loop within about one real second.
  enum class Cost : std::uint16_t { look = 4, status = 100, action = 200, wait = 1000 };

  /// `verdict` is called after each simulation step. It returns a violation report, or null if
  /// there is no violation.
  Tasks(World& world, std::function<const std::string*()> verdict);
  ~Tasks() { end_all(); }
  Tasks(const Tasks&) = delete;
  Tasks& operator=(const Tasks&) = delete;

  /// Adds a task on a node, or a client's task if `node` is 0. If `is_awaited`, await_tasks() waits
  /// for the task to finish.
  void spawn(NodeId node, bool is_awaited, std::function<void()> function);
  /// Unwinds the node's tasks. If the caller is one of them, it ends at its next wait.
  void end_on(NodeId node);
  void end_all();
  bool has_any_on(NodeId node) const;
  /// After this call, acting on the cluster or waiting throws.
  void close() { is_closed_ = true; }
  bool is_closed() const { return is_closed_; }
  /// Lists the tasks that await_tasks() waits for, excluding the calling task.
  std::string awaited() const;
  /// Whether any task with `is_awaited` is still running, other than task number `caller`. The
  /// number is passed in because caller() returns 0 while a wait condition is evaluated.
  bool has_awaited_but(std::uint64_t caller) const;

  // --- for the caller ---
  /// Whether the caller may act on the cluster. False in a destructor that runs while its task
  /// unwinds; calls made there must do nothing.
  bool may_act();
  /// Detects endless loops of calls that take no simulated time. Adds `cost` to a total that resets
  /// when the time advances, and stops the caller if the total exceeds a limit.
  void count(Cost cost);
  /// Blocks until `is_over` returns true. When called by the test itself rather than a task, throws
  /// if an invariant has been violated.
  void wait(const std::function<bool()>& is_over);
  /// Blocks until `is_over` returns true, or returns false after the timeout `at_most`. The timeout
  /// is measured on the clock of node `clock`, or in simulation time if `clock` is 0.
  bool wait_for(const std::function<bool()>& is_over, Duration at_most, NodeId clock = {});
  /// Sleeps for `duration` on the caller's clock. Oversleeps slightly, as a real thread does.
  void sleep(Duration duration);
  /// Called after each action on the cluster. When called by the test itself, throws if an
  /// invariant has been violated. When called by a task that has killed or paused its own node,
  /// halts the task.
  void after_action();
  /// Suspends the calling task for ever, without unwinding it. This is the last resort for a task
  /// that cannot be unwound, for example because one of its destructors waits for the cluster.
  [[noreturn]] void abandon_caller() { current_->coroutine.abandon(); }
  /// The number of the running task, or 0 for the test.
  std::uint64_t caller() const { return current_ == nullptr ? 0 : current_->number; }
  std::string name_of_caller() const { return current_ == nullptr ? "the test" : current_->name(); }
  NodeId node_of_caller() const { return current_ == nullptr ? NodeId{} : current_->node; }
  /// Whether the current code runs inside a simulation event or a wait condition, and so must not
  /// block.
  bool is_within_step() const { return current_ == nullptr && is_stepping_; }

 private:
  struct Entry {
    std::uint64_t number;
    NodeId node;
    bool is_awaited;
    sandbox::Coroutine coroutine;
    /// The condition that the task waits for. Null before its first wait.
    const std::function<bool()>* is_over = nullptr;
    bool is_ending = false;
    std::size_t calls_while_ending = 0;

    Entry(std::uint64_t own, NodeId on, bool awaited, std::function<void()> function)
        : number(own), node(on), is_awaited(awaited), coroutine(std::move(function)) {}
    std::string name() const;
  };

  void run(std::function<void()>& function);
  void warn_of_catching();
  void step();
  bool is_ready(const Entry& task) const;
  void unwind_ending();
  void throw_violation();

  World& world_;
  const std::function<const std::string*()> verdict_;
  core::Random random_;
  std::list<Entry> tasks_;
  Entry* current_ = nullptr;  ///< The running task, or null while the test itself runs.
  bool is_stepping_ = false;
  std::uint64_t last_number_ = 0;
  bool is_closed_ = false;
  bool has_warned_ = false;
  Duration counted_at_{0};
  std::uint64_t cost_ = 0;  ///< The total Cost of the calls at the time `counted_at_`.
  std::uint64_t violations_thrown_ = 0;
};

/// Returns the time on the node's monotonic clock, or the simulation time if `node` is 0.
Duration time_on(const World& world, NodeId node);
/// Converts `own`, a duration on the node's clock, to simulation time. Caps `own` at one day.
Duration in_truth(const World& world, NodeId node, Duration own);

}  // namespace raft::sim
