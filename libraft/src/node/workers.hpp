// The node's threads for work that may block.
#pragma once

#include <atomic>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <cstddef>
#include <cstdint>
#include <thread>
#include <utility>
#include <vector>

#include <libraft/types.hpp>

namespace raft::node {

/// A pool that grows while long jobs occupy all of its threads, so that the slow state machines of
/// some groups do not hold up the others. Added threads stay until join().
class Workers {
 public:
  /// Throws std::system_error if the system refuses a thread.
  explicit Workers(std::size_t threads);
  ~Workers() { join(); }

  /// Any thread may call this.
  template <class Job>
  void run(Job job) {
    ++given_;
    boost::asio::post(pool_, [this, job = std::move(job)]() mutable {
      job();
      ++finished_;
    });
  }
  /// Adds a thread if jobs have been queued behind long jobs for a while. The pool grows to at most
  /// `groups` times its initial size. Call this on the node's strand.
  void tick(Instant now, std::size_t groups);
  /// Waits for the running jobs, and drops the queued ones.
  void join();

  std::size_t threads() const { return threads_.size(); }
  boost::asio::thread_pool& pool() { return pool_; }

 private:
  const std::size_t threads_per_group_;
  std::atomic<std::uint64_t> given_{0};
  std::atomic<std::uint64_t> finished_{0};
  /// Asio's pool starts no thread itself, because its constructor hangs if one is refused.
  boost::asio::thread_pool pool_{0};
  std::vector<std::thread> threads_;

  Instant waiting_since_{};            ///< When jobs began to queue continuously behind long jobs.
  std::uint64_t finished_before_ = 0;  ///< How many jobs had finished at `waiting_since_`.
};

}  // namespace raft::node
