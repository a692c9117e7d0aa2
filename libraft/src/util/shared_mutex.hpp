// A reader-writer lock for frequent reads and rare writes. Readers cannot starve a writer.
#pragma once

#include <atomic>
#include <cstddef>
#include <mutex>
#include <shared_mutex>

namespace raft::util {

/// A waiting writer blocks new readers. With glibc's std::shared_mutex alone, overlapping readers
/// could keep a writer out for ever.
///
/// A waiting writer does not block a thread that already holds any SharedMutex as a reader, so
/// reads may nest. With glibc's writer-preferring lock, that thread and the writer would deadlock.
/// A lock must be released by the thread that took it.
class SharedMutex {
 public:
  void lock() {
    const std::lock_guard turn(turn_);
    writer_waits_ = true;
    mutex_.lock();
    writer_waits_ = false;
  }
  void unlock() { mutex_.unlock(); }

  void lock_shared() {
    if (writer_waits_ && held_by_thread() == 0) {
      const std::lock_guard after_writer(turn_);
    }
    mutex_.lock_shared();
    ++held_by_thread();
  }
  /// Fails only while a writer has the lock, not while one waits for it.
  bool try_lock_shared() {
    if (!mutex_.try_lock_shared()) return false;
    ++held_by_thread();
    return true;
  }
  void unlock_shared() {
    --held_by_thread();
    mutex_.unlock_shared();
  }

 private:
  static std::size_t& held_by_thread() {
    thread_local std::size_t count = 0;
    return count;
  }

  std::shared_mutex mutex_;
  std::mutex turn_;  ///< Held by a writer while it waits for `mutex_`.
  std::atomic<bool> writer_waits_{false};
};

}  // namespace raft::util
