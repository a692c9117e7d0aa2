// A thread pool whose constructor throws if the system refuses a thread. Asio's own hangs then.
#pragma once

#include <boost/asio/thread_pool.hpp>
#include <cstddef>
#include <thread>
#include <utility>
#include <vector>

namespace kv {

class ThreadPool : public boost::asio::thread_pool {
 public:
  explicit ThreadPool(std::size_t threads) : ThreadPool() {
    while (threads_.size() < threads) threads_.emplace_back([this] { attach(); });
  }
  ~ThreadPool() { shut_down(); }

  /// Waits for the running jobs, and drops the queued ones.
  void shut_down() {
    stop();
    for (std::thread& thread : std::exchange(threads_, {})) thread.join();
  }

 private:
  // The public constructor delegates to this one, so that the destructor runs if it throws.
  ThreadPool() : thread_pool(0) {}

  std::vector<std::thread> threads_;
};

}  // namespace kv
