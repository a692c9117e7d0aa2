#include "core/policy/contact.hpp"

#include <catch2/catch.hpp>

#include "tests/libraft/core/policy/fixture.hpp"

namespace raft::core::policy_test {

TEST_CASE("a peer's silence is measured by its own clock", "[core][policy][contact]") {
  PeerContact contact(start);
  contact.answered(10s, {}, start);
  const Instant now = start + 5s;
  CHECK(contact.is_silent(now, timeout));
  const Duration sent_after = GENERATE(Duration(100ms), Duration(2s));
  contact.is_sending({10s + sent_after, now}, {}, now, timeout);
  CHECK(contact.last_heard() == now - sent_after);
  CHECK(contact.is_in_contact(now, timeout) == (sent_after < timeout));
}

TEST_CASE("any bytes are contact until the first answer is due", "[core][policy][contact]") {
  PeerContact contact(start);
  const Instant due = first_answer_due(start, timeout);
  contact.connected(due);
  contact.is_sending({10s, due - 1ms}, {}, due - 1ms, timeout);
  CHECK(contact.is_in_contact(due - 1ms, timeout));
  CHECK_FALSE(contact.is_in_contact(due, timeout));
}

TEST_CASE("a pause of this process is neither silence nor a round trip",
          "[core][policy][contact]") {
  PeerContact contact(start);
  contact.heartbeat_sent(start);
  contact.stood_still(1min);
  CHECK_FALSE(contact.is_silent(start + 1min, timeout));
  contact.heartbeat_answered(start + 1min);
  CHECK(contact.round_trip() == 0s);
}

TEST_CASE("appends replace heartbeats only while they are answered", "[core][policy][contact]") {
  PeerContact contact(start);
  contact.append_sent(start + 90ms);
  CHECK_FALSE(contact.is_heartbeat_due(start + 99ms, 50ms));
  CHECK(contact.is_heartbeat_due(start + 100ms, 50ms));
}

TEST_CASE("a large probe is announced until the peer has answered", "[core][policy][contact]") {
  Command large;
  large.bytes.assign(10'000, 'x');
  const std::vector<EntryPtr> entries{std::make_shared<Entry>(Entry{{1}, {1}, {}, large})};
  PeerContact contact(start);
  CHECK_FALSE(contact.needs_announcement({}));
  CHECK(contact.needs_announcement(entries));
  contact.answered(10s, {}, start);
  CHECK_FALSE(contact.needs_announcement(entries));
  contact.lost();
  CHECK(contact.needs_announcement(entries));
}

TEST_CASE("a follower gains the time that the link has taken", "[core][policy][contact]") {
  LeaderContact contact(Instant{});
  contact.heard({1}, 10s, start);
  CHECK(contact.is_sending({10s + 100ms, start + 1s}, start + 1s, timeout) == 900ms);
  CHECK(contact.is_sending({12s, start + 2s}, start + 2s, timeout) == 0s);
  CHECK(contact.last_heard() == start + 900ms);
  CHECK(contact.answer_if_due(start + 2s, 50ms));
  CHECK_FALSE(contact.answer_if_due(start + 2s + 99ms, 50ms));
}

}  // namespace raft::core::policy_test
