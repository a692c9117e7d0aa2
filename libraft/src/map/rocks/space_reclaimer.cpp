#include "map/rocks/space_reclaimer.hpp"

#include <system_error>

#include "map/rocks/map_database.hpp"

namespace raft::storage {

SpaceReclaimer::SpaceReclaimer(MapDatabase& database) : database_(database) { committed(0); }

SpaceReclaimer::~SpaceReclaimer() {
  {
    const util::MutexLock lock(mutex_);
    is_closing_ = true;
  }
  closing_.notify();
  if (thread_.joinable()) thread_.join();
}

void SpaceReclaimer::committed(std::uint64_t erased_keys) {
  erased_ += erased_keys;
  if (erased_ == 0 || is_running_ || !database_.is_short_of_space()) return;
  if (thread_.joinable()) thread_.join();
  is_running_ = true;
  try {
    thread_ = std::thread([this] { run(); });
  } catch (const std::system_error&) {
    is_running_ = false;  // The next commit tries again.
  }
}

// A compaction rewrites the live keys too. So the next one waits until a quarter of the keys are
// erased, or for ten times as long as the last one took.
void SpaceReclaimer::run() {
  constexpr auto look_every = std::chrono::seconds(1);
  Clock::time_point due = Clock::now();
  while (pause(look_every) && database_.is_short_of_space()) {
    const std::uint64_t erased = erased_;
    if (erased == 0 || (Clock::now() < due && 3 * erased < database_.estimated_keys())) continue;
    const Clock::time_point begun = Clock::now();
    if (!database_.request_compaction()) continue;
    erased_ -= erased;
    while (database_.is_compacting() && pause(std::chrono::milliseconds(50))) {
    }
    due = Clock::now() + 10 * (Clock::now() - begun);
  }
  is_running_ = false;
}

bool SpaceReclaimer::pause(Clock::duration duration) {
  const Clock::time_point until = Clock::now() + duration;
  const util::MutexLock lock(mutex_);
  while (!is_closing_ && Clock::now() < until) closing_.wait_until(mutex_, until);
  return !is_closing_;
}

}  // namespace raft::storage
