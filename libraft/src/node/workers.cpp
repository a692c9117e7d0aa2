#include "node/workers.hpp"

#include <chrono>
#include <system_error>

namespace raft::node {

void Workers::tick(Instant now, std::size_t groups) {
  constexpr Duration patience = std::chrono::milliseconds(50);
  const std::size_t threads = threads_per_group_ + added_.size();
  const std::uint64_t finished = finished_;
  const bool has_finished_one = std::exchange(finished_at_tick_, finished) != finished;
  if (has_finished_one || given_ - finished <= threads) moved_at_ = now;
  if (now - moved_at_ < patience || threads >= threads_per_group_ * groups) return;
  try {
    added_.emplace_back([this] { pool_.attach(); });
  } catch (const std::system_error&) {
    moved_at_ = now;  // The process may have no more threads: jobs wait for the present ones.
  }
}

void Workers::join() {
  pool_.stop();
  for (std::thread& thread : std::exchange(added_, {})) thread.join();
  pool_.join();
}

}  // namespace raft::node
