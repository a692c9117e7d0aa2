#include "node/workers.hpp"

#include <chrono>
#include <system_error>

namespace raft::node {

Workers::Workers(std::size_t threads) : threads_per_group_(threads) {
  try {
    while (threads_.size() < threads) threads_.emplace_back([this] { pool_.attach(); });
  } catch (...) {
    join();
    throw;
  }
}

void Workers::tick(Instant now, std::size_t groups) {
  constexpr Duration patience = std::chrono::milliseconds(50);
  // Only jobs longer than this make the pool grow. If shorter jobs queue, the CPU is the
  // bottleneck, and more threads would not help.
  constexpr Duration long_job = std::chrono::milliseconds(2);
  constexpr auto long_jobs = static_cast<std::uint64_t>(patience / long_job);
  // Once the pool has this many threads, it grows only if no job finishes at all. With so many
  // threads, jobs may be slow merely because they compete for CPU cores.
  constexpr std::size_t many_threads = 32;
  const std::uint64_t slow_count = threads() < many_threads ? threads() * long_jobs : 0;
  const std::uint64_t finished = finished_;
  if (given_ - finished <= threads() || finished - finished_before_ > slow_count) {
    waiting_since_ = now;
    finished_before_ = finished;
    return;
  }
  if (now - waiting_since_ < patience || threads() >= threads_per_group_ * groups) return;
  try {
    threads_.emplace_back([this] { pool_.attach(); });
  } catch (const std::system_error&) {
    // The system refuses another thread, so the jobs wait for the existing threads.
    waiting_since_ = now;
  }
}

void Workers::join() {
  pool_.stop();
  for (std::thread& thread : std::exchange(threads_, {})) thread.join();
}

}  // namespace raft::node
