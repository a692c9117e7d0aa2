#include <libraft/session_pool.hpp>

#include <random>
#include <string>
#include <utility>

namespace raft {
namespace {

// The pool discards sessions that were unused for this long, because the cluster may have expired
// them. Expiry normally takes an hour, but the cluster also ends the least recently used sessions
// beyond 65,536 (per kind of client from cluster version 3 on). At a thousand new sessions per
// second, an unused one may last only about a minute.
constexpr auto unused_max = std::chrono::minutes(1);

}  // namespace

SessionPool::SessionPool() : prefix_(name_prefix) {
  std::random_device random;
  for (int i = 0; i < 4; ++i) prefix_ += std::to_string(random()) + "/";
}

SessionPool::SessionPool(BytesView name) : prefix_(Bytes(name_prefix).append(name) + "/") {}

Session SessionPool::take(Clock::time_point now) {
  // The last session in `free_` was used most recently. If it is too old, all of them are.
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
