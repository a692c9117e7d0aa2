// The numbers of requests whose clients give none. Catches a number that is used twice, and a
// session that the cluster has forgotten or never heard of: its writes would be refused.
#include <libraft/session_pool.hpp>

#include <catch2/catch.hpp>

namespace raft {
TEST_CASE("a session serves one write after the other", "[node][sessions]") {
  const SessionPool::Clock::time_point now{};
  SessionPool sessions;
  const Session first = sessions.take(now);
  const Session beside = sessions.take(now);
  CHECK(first.sequence == 1);
  CHECK(beside.sequence == 1);
  CHECK(beside.client != first.client);
  CHECK(first.client.size() <= 64);
  sessions.give_back(first, now);
  const Session next = sessions.take(now);
  CHECK(next.client == first.client);
  CHECK(next.sequence == 2);
  CHECK(SessionPool().take(now).client != first.client);  // Also of the same process.
}

TEST_CASE("a session that was silent for long is not used again", "[node][sessions]") {
  const SessionPool::Clock::time_point now{};
  SessionPool sessions;
  const Session first = sessions.take(now);
  sessions.give_back(first, now);
  const Session later = sessions.take(now + std::chrono::minutes(11));
  CHECK(later.client != first.client);
  CHECK(later.sequence == 1);
}

}  // namespace raft
