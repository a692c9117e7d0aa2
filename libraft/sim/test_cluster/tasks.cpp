#include "sim/test_cluster/tasks.hpp"

#include <algorithm>
#include <exception>
#include <iostream>
#include <vector>

#include <libraft/test_cluster.hpp>
#include "util/assert.hpp"

namespace raft::sim {
namespace {

constexpr const char* catching_advice =
    "TestCluster ends a task with an exception, and an assertion or a catch (...) has caught it. "
    "In a task, make the call first, and assert on its result afterwards. Rethrow in catch (...).";

/// Thrown to unwind a task. It does not derive from std::exception, so that the application's catch
/// blocks ignore it. It derives from std::string, so that Catch2 prints `catching_advice` if an
/// assertion catches it.
struct TaskEnded : std::string {
  TaskEnded() : std::string(catching_advice) {}
};

/// If a task calls the cluster more often than this after it has received TaskEnded, it is assumed
/// to be in an endless loop and is abandoned.
constexpr std::size_t calls_while_ending_max = 100;
/// A test that has caught a violation this many times is assumed to be in an endless loop.
constexpr std::uint64_t violations_thrown_max = 10'000;
constexpr std::uint64_t cost_of_an_instant_max = 20'000'000;

}  // namespace

Duration time_on(const World& world, NodeId node) {
  return node ? world.node(node).clock.at(world.now()).time_since_epoch() : world.now();
}

// Converts `own`, a duration on the node's clock, to the simulation's time. Adds a microsecond, the
// resolution of a node's clock, so that rounding cannot shorten a wait.
Duration in_truth(const World& world, NodeId node, Duration own) {
  own = std::min<Duration>(own, std::chrono::hours(24));
  return node ? world.node(node).clock.in_truth(own) + std::chrono::microseconds(1) : own;
}

std::string Tasks::Entry::name() const {
  return "task " + std::to_string(number) + (node ? " on " + node_name(node) : " (a client)");
}

Tasks::Tasks(World& world, std::function<const std::string*()> verdict)
    : world_(world), verdict_(std::move(verdict)), random_(world.profile().seed * 16 + 14) {}

// --- the life of a task ---

void Tasks::spawn(NodeId node, bool is_awaited, std::function<void()> function) {
  tasks_.emplace_back(++last_number_, node, is_awaited,
                      [this, function = std::move(function)]() mutable { run(function); });
}

// The body of a task. It destroys `function` on the task's own thread, even if the task is ended
// before `function` starts, because the destructors of captured objects may call the cluster.
void Tasks::run(std::function<void()>& function) {
  const Entry& task = *current_;
  const auto tell = [&](const std::string& what) {
    world_.trace().event(task.node, "task", {task.number},
                         [&] { return std::to_string(task.number) + " " + what; });
  };
  const auto fail = [&](const std::string& what) {
    tell(what);
    world_.violated({}, task_failure, task.name() + " " + what);
  };
  try {
    {
      const std::function<void()> own = std::exchange(function, nullptr);
      if (task.is_ending) throw TaskEnded{};
      tell("begins");
      own();
    }
    if (task.is_ending) warn_of_catching();
    tell("returns");
  } catch (const TaskEnded&) {
    tell("is ended");
  } catch (const WaitTimeout& timeout) {
    const std::string report = timeout.what();
    fail("has thrown: " + report.substr(0, report.find('\n')));
  } catch (const std::exception& error) {
    fail(std::string("has thrown: ") + error.what());
  } catch (...) {
    fail(task.is_ending ? std::string("could not be ended. ") + catching_advice
                        : "has thrown what is no std::exception, as a failed REQUIRE does");
  }
}

/// Prints `catching_advice` the first time that a task catches TaskEnded. The exception carries the
/// same text, but GoogleTest does not print it.
void Tasks::warn_of_catching() {
  if (std::exchange(has_warned_, true)) return;
  std::cerr << "seed " << world_.profile().seed << ", " << current_->name() << ": "
            << catching_advice << '\n';
}

void Tasks::end_on(NodeId node) {
  for (Entry& task : tasks_) task.is_ending = task.is_ending || task.node == node;
  unwind_ending();
}

void Tasks::end_all() {
  for (Entry& task : tasks_) task.is_ending = true;
  unwind_ending();
}

bool Tasks::has_any_on(NodeId node) const {
  return std::ranges::any_of(tasks_, [&](const Entry& task) { return task.node == node; });
}

void Tasks::unwind_ending() {
  Entry* const caller = current_;
  tasks_.remove_if([&](Entry& task) {
    if (!task.is_ending || &task == caller) return false;
    current_ = &task;
    task.coroutine.resume_to_unwind();
    current_ = caller;
    return true;
  });
}

std::string Tasks::awaited() const {
  std::string names;
  for (const Entry& task : tasks_) {
    if (task.is_awaited && &task != current_) names += (names.empty() ? "" : ", ") + task.name();
  }
  return names;
}

bool Tasks::has_awaited_but(std::uint64_t caller) const {
  return std::ranges::any_of(
      tasks_, [&](const Entry& task) { return task.is_awaited && task.number != caller; });
}

// --- waiting ---

bool Tasks::may_act() {
  if (current_ == nullptr) {
    throw_violation();
    if (is_closed_) throw TestFailure("after finish(), a test may only look at its cluster");
  }
  if (current_ == nullptr || !current_->is_ending) return true;
  if (++current_->calls_while_ending > calls_while_ending_max) abandon_caller();
  if (std::uncaught_exceptions() > 0) return false;
  // The task is being ended, and made this call inside a catch block. Throw again to keep
  // unwinding.
  if (std::current_exception()) throw TaskEnded{};
  // The task has swallowed TaskEnded, perhaps in a test assertion. Abandon the task, since throwing
  // again could fail another assertion.
  warn_of_catching();
  abandon_caller();
}

void Tasks::count(Cost cost) {
  if (is_within_step() || is_closed_ || (current_ != nullptr && current_->is_ending)) return;
  if (std::exchange(counted_at_, world_.now()) != world_.now()) cost_ = 0;
  cost_ += static_cast<std::uint64_t>(cost);
  if (cost_ < cost_of_an_instant_max) return;
  world_.violated({}, task_failure,
                  name_of_caller() +
                      " is in a loop in which no simulated time passes: let it sleep or call "
                      "run_for(), or pass its condition to await()");
  if (current_ == nullptr) return throw_violation();
  current_->coroutine.yield();
  throw TaskEnded{};
}

void Tasks::wait(const std::function<bool()>& is_over) {
  count(Cost::wait);
  if (Entry* const task = current_) {
    task->is_over = &is_over;
    task->coroutine.yield();
    if (task->is_ending) throw TaskEnded{};
    return;
  }
  struct Stepping {
    bool& flag;
    ~Stepping() { flag = false; }
  };
  const Stepping stepping{is_stepping_ = true};
  for (throw_violation(); !is_over(); throw_violation()) step();
}

// Waits until `is_over` holds, or `at_most` has passed on the clock of node `clock`. The loop
// recomputes the wake-up time, because that clock may change its rate during the wait.
bool Tasks::wait_for(const std::function<bool()>& is_over, Duration at_most, NodeId clock) {
  const Duration end = time_on(world_, clock) + std::min(at_most, Duration::max() / 2);
  const auto left = [&] { return end - time_on(world_, clock); };
  bool has_held = false;
  do {
    const Duration wakes = world_.now() + in_truth(world_, clock, std::max(left(), Duration{0}));
    // Wait conditions are evaluated only after an event. Schedule an empty event at the wake-up
    // time, because no other event may occur if all nodes are down.
    world_.later(wakes - world_.now(), [] {});
    wait([&] {
      has_held = is_over();
      return has_held || world_.now() >= wakes || left() <= Duration{0};
    });
  } while (!has_held && left() > Duration{0});
  return has_held;
}

void Tasks::sleep(Duration duration) {
  // Throw TaskEnded again if the task caught it and kept running. sleep() is a safe place to throw,
  // because tests do not call it inside assertions, which would report the exception as a failure.
  if (current_ != nullptr && current_->is_ending && std::uncaught_exceptions() == 0 &&
      ++current_->calls_while_ending <= calls_while_ending_max) {
    if (!std::current_exception()) warn_of_catching();
    throw TaskEnded{};
  }
  if (!may_act()) return;
  const Duration late = std::chrono::microseconds(random_.between(10, 100));
  wait_for([] { return false; }, std::clamp(duration, Duration{0}, Duration::max() / 2) + late,
           node_of_caller());
}

void Tasks::after_action() {
  if (current_ == nullptr) return throw_violation();
  const bool is_paused = current_->node && world_.is_paused(current_->node);
  if (current_->is_ending || is_paused) wait([] { return true; });
}

/// Resumes one ready task. If no task is ready, runs the next simulation event.
void Tasks::step() {
  std::vector<Entry*> ready;
  for (Entry& task : tasks_) {
    if (is_ready(task)) ready.push_back(&task);
  }
  if (ready.empty()) {
    RAFT_ASSERT(!world_.events().empty(), "each wait has a deadline");
    return world_.run_next();
  }
  current_ = ready[random_.between(0, ready.size())];
  current_->coroutine.resume();
  current_ = nullptr;
  tasks_.remove_if([](const Entry& task) { return task.coroutine.has_ended(); });
  unwind_ending();
}

bool Tasks::is_ready(const Entry& task) const {
  if (task.node && (!world_.is_up(task.node) || world_.is_paused(task.node))) return false;
  return task.is_over == nullptr || (*task.is_over)();
}

void Tasks::throw_violation() {
  const std::string* const report = verdict_();
  if (report == nullptr) return;
  if (++violations_thrown_ != violations_thrown_max) throw TestFailure(*report);
  // The test seems to catch every std::exception and retry. Throw a std::string to escape that
  // loop.
  std::cerr << *report;
  throw std::string(*report);
}

}  // namespace raft::sim
