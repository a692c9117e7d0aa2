#include "sim/test_cluster/tasks.hpp"

#include <algorithm>
#include <exception>
#include <vector>

#include <libraft/test_cluster.hpp>
#include "util/assert.hpp"

namespace raft::sim {
namespace {

/// Unwinds a task. It is no std::exception, so that the application's handlers let it pass.
struct TaskEnded {};

/// A task that makes more calls while it ends is in a loop that would never end.
constexpr std::size_t calls_while_ending_max = 100;

}  // namespace

std::string Tasks::Entry::name() const {
  return "task " + std::to_string(number) + (node ? " on " + node_name(node) : " (a client)");
}

Tasks::Tasks(World& world, std::function<std::string()> report)
    : world_(world), report_(std::move(report)), random_(world.profile().seed * 16 + 14) {}

// --- the life of a task ---

void Tasks::spawn(NodeId node, bool is_awaited, std::function<void()> function) {
  tasks_.emplace_back(++last_number_, node, is_awaited,
                      [this, function = std::move(function)] { run(function); });
}

void Tasks::run(const std::function<void()>& function) {
  const Entry& task = *current_;
  const auto tell = [&](const std::string& what) {
    world_.trace().event(task.node, "task", {task.number},
                         [&] { return std::to_string(task.number) + " " + what; });
  };
  const auto fail = [&](const std::string& what) {
    tell(what);
    world_.violated({}, task_failure, task.name() + " " + what);
  };
  tell("begins");
  try {
    function();
    tell("returns");
  } catch (const TaskEnded&) {
    tell("is ended");
  } catch (const std::exception& error) {
    fail(std::string("has thrown: ") + error.what());
  } catch (...) {
    fail("has thrown what is no std::exception");
  }
}

void Tasks::end_on(NodeId node) {
  for (Entry& task : tasks_) task.is_ending = task.is_ending || task.node == node;
  unwind_ending();
}

void Tasks::end_all() {
  for (Entry& task : tasks_) task.is_ending = true;
  unwind_ending();
}

void Tasks::unwind_ending() {
  Entry* const caller = current_;
  tasks_.remove_if([&](Entry& task) {
    if (!task.is_ending || &task == caller) return false;
    current_ = &task;
    if (task.coroutine.has_begun()) task.coroutine.resume_to_unwind();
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

bool Tasks::has_unrun() const {
  return std::ranges::any_of(tasks_, [this](const Entry& task) {
    return task.is_awaited && task.number > last_number_at_step_;
  });
}

// --- waiting ---

bool Tasks::may_act() {
  if (current_ == nullptr) throw_violation();
  if (current_ == nullptr || !current_->is_ending) return true;
  if (++current_->calls_while_ending > calls_while_ending_max) abandon_caller();
  if (std::uncaught_exceptions() == 0) throw TaskEnded{};  // The task has caught the first one.
  return false;
}

void Tasks::wait(const std::function<bool()>& is_over) {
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

bool Tasks::wait_for(const std::function<bool()>& is_over, Duration at_most) {
  const Duration end = world_.now() + std::min(at_most, Duration::max() / 2);
  // Conditions are asked after events, and a cluster that is down has none.
  world_.later(end - world_.now(), [] {});
  bool has_held = false;
  wait([&] {
    has_held = is_over();
    return has_held || world_.now() >= end;
  });
  return has_held;
}

void Tasks::sleep(Duration duration) {
  if (!may_act()) return;
  const Duration late = std::chrono::microseconds(random_.between(10, 100));
  wait_for([] { return false; }, std::clamp(duration, Duration{0}, Duration::max() / 2) + late);
}

void Tasks::after_action() {
  if (current_ == nullptr) return throw_violation();
  const bool is_paused = current_->node && world_.is_paused(current_->node);
  if (current_->is_ending || is_paused) wait([] { return true; });
}

/// Runs one of the tasks that can go on, or else the next event.
void Tasks::step() {
  last_number_at_step_ = last_number_;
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
  last_number_at_step_ = last_number_;
  tasks_.remove_if([](const Entry& task) { return task.coroutine.has_ended(); });
  unwind_ending();
}

bool Tasks::is_ready(const Entry& task) const {
  if (task.node && (!world_.is_up(task.node) || world_.is_paused(task.node))) return false;
  return task.is_over == nullptr || (*task.is_over)();
}

void Tasks::throw_violation() const {
  if (world_.checkers().violation()) throw TestFailure(report_());
}

}  // namespace raft::sim
