#include <libraft/session_pool.hpp>

#include <random>
#include <string>
#include <utility>

namespace raft {
namespace {

// The cluster drops a session after an hour without requests, or after a minute if there are a
// thousand new ones a second.
constexpr auto unused_max = std::chrono::minutes(1);

}  // namespace

SessionPool::SessionPool() : prefix_(1, '\0') {
  std::random_device random;
  for (int i = 0; i < 4; ++i) prefix_ += std::to_string(random()) + "/";
}

SessionPool::SessionPool(BytesView name) : prefix_('\0' + Bytes(name) + "/") {}

Session SessionPool::take(Clock::time_point now) {
  // The last one given back is the youngest: if that is too old, all are.
  if (!free_.empty() && now - free_.back().since > unused_max) free_.clear();
  if (free_.empty()) return {prefix_ + std::to_string(++made_), 1};
  Session session = std::move(free_.back().session);
  free_.pop_back();
  ++session.sequence;
  return session;
}

void SessionPool::give_back(Session session, Clock::time_point now) {
  free_.push_back({std::move(session), now});
}

}  // namespace raft
