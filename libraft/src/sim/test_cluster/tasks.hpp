// Lets a test and its tasks block in simulated time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <string>
#include <utility>

#include "core/random.hpp"
#include "sandbox/coroutine.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {

/// A task's exception is reported as a violation with this name.
inline constexpr const char* task_failure = "task";

/// Schedules the tasks. "The caller" below is the test or the task that is running. A waiting task
/// passes control to the test, and the waiting test runs events and tasks.
class Tasks {
 public:
  /// The relative real time of each kind of call. count() adds these up, so that it detects any
  /// endless loop within about a second.
  enum class Cost : std::uint16_t { look = 4, status = 100, action = 200, wait = 1000 };

  /// `verdict` is asked after each step. It returns the report of a violation, or null.
  Tasks(World& world, std::function<const std::string*()> verdict);
  ~Tasks() { end_all(); }
  Tasks(const Tasks&) = delete;
  Tasks& operator=(const Tasks&) = delete;

  /// Adds a task on a node, or a client's task if `node` is 0.
  void spawn(NodeId node, bool is_awaited, std::function<void()> function);
  /// Unwinds the node's tasks. If the caller is one of them, it ends at its next wait.
  void end_on(NodeId node);
  void end_all();
  /// From now on, each action or wait throws.
  void close() { is_closed_ = true; }
  bool is_closed() const { return is_closed_; }
  /// Lists the tasks that await_tasks() waits for, without the caller.
  std::string awaited() const;
  /// Whether an awaited task other than `caller` is left. The number is a parameter because
  /// caller() returns 0 within a wait's condition.
  bool has_awaited_but(std::uint64_t caller) const;

  /// Whether the test has spawned an awaited task since time last passed.
  bool has_unrun() const;

  // --- for the caller ---
  /// Returns false within a destructor of an unwinding task, whose calls must do nothing.
  bool may_act();
  /// Counts a call that takes no simulated time, and ends a caller whose loop has made too many.
  void count(Cost cost);
  /// Blocks until the condition holds. If the caller is the test, throws any violation.
  void wait(const std::function<bool()>& is_over);
  /// Returns false on a timeout. `at_most` is measured on the clock of the node `clock`, or in
  /// simulated time if that is 0.
  bool wait_for(const std::function<bool()>& is_over, Duration at_most, NodeId clock = {});
  /// Sleeps by the caller's clock, and a little longer than asked, as a real thread does.
  void sleep(Duration duration);
  /// Ends each action. Throws any violation if the caller is the test, and halts a task that has
  /// killed or paused its own node.
  void after_action();
  /// Suspends the calling task for ever, without unwinding it. This is for a call of an ending task
  /// that can neither return nor throw.
  [[noreturn]] void abandon_caller() { current_->coroutine.abandon(); }
  /// The number of the running task, or 0 for the test.
  std::uint64_t caller() const { return current_ == nullptr ? 0 : current_->number; }
  std::string name_of_caller() const { return current_ == nullptr ? "the test" : current_->name(); }
  NodeId node_of_caller() const { return current_ == nullptr ? NodeId{} : current_->node; }
  /// Whether the caller is an event or a condition, and so cannot wait.
  bool is_within_step() const { return current_ == nullptr && is_stepping_; }

 private:
  struct Entry {
    std::uint64_t number;
    NodeId node;
    bool is_awaited;
    sandbox::Coroutine coroutine;
    const std::function<bool()>* is_over = nullptr;  ///< Null until its first wait.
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
  Entry* current_ = nullptr;  ///< Null: the test runs.
  bool is_stepping_ = false;
  std::uint64_t last_number_ = 0;
  std::uint64_t last_number_at_step_ = 0;
  bool is_closed_ = false;
  bool has_warned_ = false;
  Duration counted_at_{0};
  std::uint64_t cost_ = 0;  ///< The total Cost of the calls at the time `counted_at_`.
  std::uint64_t violations_thrown_ = 0;
};

/// What the node's monotonic clock shows; for node 0, the true time.
Duration time_on(const World& world, NodeId node);
/// How much true time passes until that clock has advanced by `own`; at most about a day.
Duration in_truth(const World& world, NodeId node, Duration own);

}  // namespace raft::sim
