#include "storage/rocks/compaction_pool.hpp"

#include <pthread.h>

#include <cstddef>

namespace raft::storage {

std::shared_ptr<CompactionPool> CompactionPool::of_maps() {
  static util::Mutex mutex;
  static std::weak_ptr<CompactionPool> shared;
  const util::MutexLock lock(mutex);
  std::shared_ptr<CompactionPool> pool = shared.lock();
  if (!pool) shared = pool = std::make_shared<CompactionPool>(map_threads);
  return pool;
}

// The threads keep their priority. With a low one they starve on a busy host, and writes stall.
CompactionPool::CompactionPool(int threads) {
  try {
    for (int started = 0; started < threads; ++started) {
      threads_.emplace_back([this] {
        ::pthread_setname_np(::pthread_self(), "rocksdb:low");  // As RocksDB names its own.
        while (const std::optional<Job> job = await_job()) job->run(job->argument);
      });
    }
  } catch (...) {
    stop();
    throw;
  }
}

CompactionPool::~CompactionPool() { stop(); }

void CompactionPool::submit(const Job& job) {
  const util::MutexLock lock(mutex_);
  queue_.push_back(job);
  work_.notify();
}

int CompactionPool::cancel_queued(const void* tag) {
  const std::list<Job> jobs = take_all(&Job::tag, tag);
  for (const Job& job : jobs) {
    if (job.cancel != nullptr) job.cancel(job.argument);
  }
  return static_cast<int>(jobs.size());
}

void CompactionPool::run_queued(const void* env) {
  for (const Job& job : take_all(&Job::env, env)) job.run(job.argument);
}

void CompactionPool::add_chore(const void* owner, std::function<bool()> chore) {
  {
    const util::MutexLock lock(chores_mutex_);
    chores_.emplace_back(owner, std::move(chore));
  }
  schedule_chores(std::chrono::seconds(1));
}

void CompactionPool::remove_chore(const void* owner) {
  const util::MutexLock lock(chores_mutex_);
  chores_.remove_if([owner](const auto& chore) { return chore.first == owner; });
}

void CompactionPool::run_chores() {
  const util::MutexLock lock(chores_mutex_);
  for (std::size_t left = chores_.size(); left > 0; --left) {
    if (chores_.front().second()) return schedule_chores(std::chrono::milliseconds(50));
    chores_.splice(chores_.end(), chores_, chores_.begin());
  }
  schedule_chores(std::chrono::seconds(1));
}

void CompactionPool::schedule_chores(Clock::duration pause) {
  const util::MutexLock lock(mutex_);
  if (!chores_due_) chores_due_ = Clock::now() + pause;
  work_.notify();
}

std::list<CompactionPool::Job> CompactionPool::take_all(const void* Job::*field,
                                                        const void* value) {
  std::list<Job> taken;
  const util::MutexLock lock(mutex_);
  for (auto next = queue_.begin(); next != queue_.end();) {
    const auto job = next++;
    if ((*job).*field == value) taken.splice(taken.end(), queue_, job);
  }
  return taken;
}

std::optional<CompactionPool::Job> CompactionPool::await_job() {
  const util::MutexLock lock(mutex_);
  while (!is_stopping_) {
    if (chores_due_ && Clock::now() >= *chores_due_) {
      chores_due_.reset();
      const auto run = [](void* pool) { static_cast<CompactionPool*>(pool)->run_chores(); };
      return Job{.run = run, .argument = this};
    }
    if (!queue_.empty()) break;
    chores_due_ ? work_.wait_until(mutex_, *chores_due_) : work_.wait(mutex_);
  }
  if (queue_.empty()) return std::nullopt;
  const Job job = queue_.front();
  queue_.pop_front();
  return job;
}

void CompactionPool::stop() {
  {
    const util::MutexLock lock(mutex_);
    is_stopping_ = true;
  }
  for (std::size_t woken = 0; woken < threads_.size(); ++woken) work_.notify();
  for (std::thread& thread : threads_) thread.join();
}

}  // namespace raft::storage
