// Lets a state machine say when a waiting query needs to run again.
#pragma once

#include <atomic>
#include <cstdint>

namespace raft {

/// A query of Server::read_when() that names a notifier runs again only after notify(). Any number
/// of calls may share one notifier. It is no part of the replicated state.
class Notifier {
 public:
  /// Call it from the function that lets a query see a change: apply(), on_time() or commit(), and
  /// also restore() or load(). It wakes no thread, and costs as much as an increment.
  void notify() { count_.fetch_add(1, std::memory_order_relaxed); }
  /// How often notify() was called.
  std::uint64_t count() const { return count_.load(std::memory_order_relaxed); }

 private:
  std::atomic<std::uint64_t> count_{0};
};

}  // namespace raft
