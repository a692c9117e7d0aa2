#include "kvserver/store/published_state.hpp"

#include <algorithm>
#include <chrono>
#include <ctime>
#include <utility>

namespace kv {
namespace {

// As the log's time, it goes on while the computer sleeps.
raft::Duration time_since_boot() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

}  // namespace

void PublishedState::publish(const State& state, std::uint64_t writes) {
  const std::lock_guard lock(mutex_);
  // A commit of entries that the machine has not seen tells no new time.
  if (state.time != state_.time || published_at_.count() == 0) published_at_ = time_since_boot();
  state_ = state;
  writes_ = writes;
  peak_bytes_ = std::max(peak_bytes_, state.bytes);
}

Index PublishedState::applied() const {
  const std::lock_guard lock(mutex_);
  return state_.applied;
}

State PublishedState::state() const {
  const std::lock_guard lock(mutex_);
  return state_;
}

std::uint64_t PublishedState::take_peak_bytes() {
  const std::lock_guard lock(mutex_);
  return std::exchange(peak_bytes_, state_.bytes);
}

std::uint64_t PublishedState::writes() const {
  const std::lock_guard lock(mutex_);
  return writes_;
}

LogTime PublishedState::now() const {
  const std::lock_guard lock(mutex_);
  return later(state_.time, time_since_boot() - published_at_);
}

}  // namespace kv
