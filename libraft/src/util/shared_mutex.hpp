// A reader-writer lock for frequent reads and rare writes. Readers cannot starve a writer.
#pragma once

#include <pthread.h>

#include <atomic>
#include <cstddef>
#include <mutex>
#include <shared_mutex>
#include <string>

#include "util/assert.hpp"

namespace raft::util {

/// A waiting writer blocks new readers. With glibc's default lock alone, overlapping readers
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
    check(::pthread_rwlock_wrlock(&mutex_));
    writer_waits_ = false;
  }
  void unlock() { check(::pthread_rwlock_unlock(&mutex_)); }

  void lock_shared() {
    if (writer_waits_ && held_by_thread() == 0) {
      const std::lock_guard after_writer(turn_);
    }
    check(::pthread_rwlock_rdlock(&mutex_));
    ++held_by_thread();
  }
  /// Fails only while a writer has the lock, not while one waits for it.
  bool try_lock_shared() {
    if (::pthread_rwlock_tryrdlock(&mutex_) != 0) return false;
    ++held_by_thread();
    return true;
  }
  void unlock_shared() {
    --held_by_thread();
    check(::pthread_rwlock_unlock(&mutex_));
  }

 private:
  static void check(int error) { RAFT_ASSERT(error == 0, "error " + std::to_string(error)); }

  static std::size_t& held_by_thread() {
    thread_local std::size_t count = 0;
    return count;
  }

  /// Admits readers while a writer waits, which libc++'s std::shared_mutex does not.
  pthread_rwlock_t mutex_ = PTHREAD_RWLOCK_INITIALIZER;
  std::mutex turn_;  ///< Held by a writer while it waits for `mutex_`.
  std::atomic<bool> writer_waits_{false};
};

}  // namespace raft::util
