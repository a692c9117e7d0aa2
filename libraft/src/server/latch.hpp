// A flag for which one thread can wait, with a deadline.
#pragma once

#include <chrono>

#include "util/mutex.hpp"

namespace raft::detail {

class Latch {
 public:
  void set() {
    {
      const util::MutexLock lock(mutex_);
      is_set_ = true;
    }
    changed_.notify();
  }

  bool is_set() {
    const util::MutexLock lock(mutex_);
    return is_set_;
  }

  /// Blocks in real time. Code that must also run in a simulation calls ServerPort::wait().
  void wait_until(std::chrono::steady_clock::time_point until) {
    const util::MutexLock lock(mutex_);
    while (!is_set_ && std::chrono::steady_clock::now() < until) changed_.wait_until(mutex_, until);
  }

 private:
  util::Mutex mutex_;
  util::Condition changed_;
  bool is_set_ RAFT_GUARDED_BY(mutex_) = false;
};

}  // namespace raft::detail
