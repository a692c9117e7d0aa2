// The threads that run RocksDB's compactions.
#pragma once

#include <chrono>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "util/mutex.hpp"

namespace raft::storage {

/// Starts jobs in the order of their arrival. Unlike in rocksdb::ThreadPool, a database can take
/// its jobs out of the queue. Used from any thread.
class CompactionPool {
 public:
  /// The arguments of rocksdb::Env::Schedule(). Either `run` or `cancel` is called, once.
  struct Job {
    void (*run)(void*) = nullptr;
    void (*cancel)(void*) = nullptr;  ///< May be null.
    void* argument = nullptr;
    const void* tag = nullptr;
    const void* env = nullptr;  ///< The environment that has scheduled the job.
  };

  /// A compaction keeps its input files until it ends, so this number limits the extra disk space
  /// that all maps need together.
  static constexpr int map_threads = 2;

  /// Returns the pool that all disk maps of the process share. It ends with its last owner. Throws
  /// as the constructor does.
  static std::shared_ptr<CompactionPool> of_maps();

  /// Throws std::system_error if the system refuses a thread.
  explicit CompactionPool(int threads);
  ~CompactionPool();

  void submit(const Job& job) RAFT_EXCLUDES(mutex_);
  /// Cancels the queued jobs that have this tag, and returns their number. Only RocksDB may ask for
  /// that, because its `cancel` functions need the database's mutex.
  int cancel_queued(const void* tag) RAFT_EXCLUDES(mutex_);
  /// Runs the queued jobs of this environment on the caller's thread.
  void run_queued(const void* env) RAFT_EXCLUDES(mutex_);

  /// The pool calls each chore about once a second, between two jobs. A chore that returns true
  /// keeps the turn: it is soon called again, and no other one before it has returned false.
  void add_chore(const void* owner, std::function<bool()> chore) RAFT_EXCLUDES(mutex_);
  /// Waits for a running call.
  void remove_chore(const void* owner) RAFT_EXCLUDES(chores_mutex_);

 private:
  using Clock = std::chrono::steady_clock;

  void run_chores() RAFT_EXCLUDES(mutex_, chores_mutex_);
  void schedule_chores(Clock::duration pause) RAFT_EXCLUDES(mutex_);
  std::list<Job> take_all(const void* Job::*field, const void* value) RAFT_EXCLUDES(mutex_);
  std::optional<Job> await_job() RAFT_EXCLUDES(mutex_);
  void stop() RAFT_EXCLUDES(mutex_);

  // RocksDB calls the pool while it holds a database's mutex, so no job is called under this one.
  util::Mutex mutex_;
  util::Condition work_;
  std::list<Job> queue_ RAFT_GUARDED_BY(mutex_);
  bool is_stopping_ RAFT_GUARDED_BY(mutex_) = false;
  /// Absent before the first chore is added, and while the chores run.
  std::optional<Clock::time_point> chores_due_ RAFT_GUARDED_BY(mutex_);
  util::Mutex chores_mutex_;  // Held while a chore runs.
  std::list<std::pair<const void*, std::function<bool()>>> chores_ RAFT_GUARDED_BY(chores_mutex_);
  std::vector<std::thread> threads_;
};

}  // namespace raft::storage
