// A lock's waiters take turns. Catches a release that wakes several of them or none, a waiter that
// overtakes, and one that holds up the queue after it has left.
#include <catch2/catch.hpp>
#include <deque>
#include <string>

#include "tests/kvserver/http/server_fixture.hpp"

namespace http_test::turn_cases {
namespace {

bool is_turn(const RawReply& reply) {
  return reply.status == 404 && !reply.has_field("X-KV-Ahead");
}

// The lock "k" is taken at first. Kept places expire only when a case says so.
class Contended : public ServerFixture {
 public:
  explicit Contended(const kv::CacheLimits& bounds = {}) : ServerFixture({}, bounds) { take(); }

  void take() { backend.put("k", "holder"); }
  void release() { backend.apply({{kv::Kind::erase, "k"}}); }
  void end_grace() { cache.wait_queues().expire(kv::WaitQueues::Clock::time_point::max()); }

  RawReply look(const std::string& preference = "turn", const std::string& query = "") {
    return client().ask(get("/v1/kv/k" + query, "Prefer: " + preference + "\r\n"));
  }
  std::string arrive() { return look().field("X-KV-Turn"); }

  // Returns once the node has begun the poll.
  RawClient& poll(const std::string& ticket) {
    const std::size_t barriers = backend.barriers;
    RawClient& waiter = waiters_.emplace_back(context, port);
    waiter.send(get("/v1/kv/k?index=41&wait=10m", "Prefer: turn=" + ticket + "\r\n"));
    REQUIRE(run_until([&] { return backend.barriers > barriers; }));
    return waiter;
  }

  bool is_waiting(RawClient& waiter) {
    for (int round = 0; round < 5; ++round) client().ask(get("/livez"));
    waiter.take();
    return waiter.unread().empty();
  }
  std::size_t places() { return cache.watchers().size(); }

 private:
  std::deque<RawClient> waiters_;
};

}  // namespace

TEST_CASE("each release wakes one waiter, in the order of arrival", "[http][turns]") {
  Contended f;
  const std::string tickets[] = {f.arrive(), f.arrive(), f.arrive()};
  RawClient& third = f.poll(tickets[2]);
  RawClient& first = f.poll(tickets[0]);
  RawClient& second = f.poll(tickets[1]);
  CHECK(f.is_waiting(first));
  f.release();
  CHECK(is_turn(first.receive()));
  CHECK(f.is_waiting(second));
  f.take();
  f.release();  // The node finds the key absent again, so only its history shows the holder.
  CHECK(is_turn(second.receive()));
  CHECK(f.is_waiting(third));
  f.take();
  CHECK(f.is_waiting(third));
  f.release();
  CHECK(is_turn(third.receive()));
}

TEST_CASE("a newcomer does not overtake a waiter that is between two requests", "[http][turns]") {
  Contended f;
  const std::string ticket = f.arrive();
  const RawReply expired = f.look("turn=" + ticket, "?index=41&wait=1ms");
  CHECK(expired.body == "holder");
  CHECK(expired.field("X-KV-Turn") == ticket);
  f.release();
  const RawReply newcomer = f.look();
  CHECK(newcomer.status == 404);
  CHECK(newcomer.field("X-KV-Ahead") == "1");
  CHECK(is_turn(f.poll(ticket).receive()));
}

TEST_CASE("a waiter that has lost the race keeps its rank", "[http][turns]") {
  Contended f;
  const std::string ticket = f.arrive();
  RawClient& second = f.poll(f.arrive());
  f.release();
  CHECK(is_turn(f.poll(ticket).receive()));
  f.take();  // Through another node.
  CHECK(f.is_waiting(second));
  RawClient& first = f.poll(ticket);
  f.release();
  CHECK(is_turn(first.receive()));
  CHECK(f.is_waiting(second));
}

TEST_CASE("a waiter that has left holds up nobody", "[http][turns]") {
  Contended f;
  const std::string ticket = f.arrive();
  RawClient& second = f.poll(f.arrive());
  SECTION("if it has closed its connection") {
    f.poll(ticket).close();
    REQUIRE(f.run_until([&] { return f.places() == 1; }));
    f.release();
  }
  SECTION("if it has given up") {
    CHECK(f.look("turn=" + ticket + "; last", "?index=41&wait=0").status == 200);
    f.release();
  }
  SECTION("if it was cancelled just as its turn came") {
    f.release();
    CHECK(is_turn(f.poll(ticket).receive()));
    f.look("turn=" + ticket + "; last");
  }
  SECTION("if it does not come back") {
    f.release();
    CHECK(f.is_waiting(second));
    f.end_grace();
  }
  SECTION("if it does not use its turn, however often it asks") {
    f.release();
    CHECK(is_turn(f.poll(ticket).receive()));
    const auto first_asked = kv::WaitQueues::Clock::now();
    CHECK(is_turn(f.poll(ticket).receive()));
    f.cache.wait_queues().expire(first_asked + kv::WaitQueues::grace);
  }
  CHECK(is_turn(second.receive()));
  f.end_grace();
  CHECK(f.places() == 0);
}

TEST_CASE("a waiter whose time is up may take a free lock out of turn", "[http][turns]") {
  Contended f;
  f.arrive();
  const std::string ticket = f.arrive();
  f.release();
  CHECK_FALSE(is_turn(f.look("turn=" + ticket, "?index=41&wait=1ms")));
  CHECK(is_turn(f.look("turn=" + ticket + "; last", "?index=41&wait=1ms")));
}

TEST_CASE("a long poll without a turn still wakes at each release", "[http][turns]") {
  Contended f;
  f.arrive();
  RawClient plain = f.client();
  plain.send(get("/v1/kv/k?index=41&wait=10m"));
  CHECK(f.is_waiting(plain));
  f.release();
  const RawReply reply = plain.receive();
  CHECK(reply.status == 404);
  CHECK_FALSE(reply.has_field("X-KV-Turn"));
}

TEST_CASE("waiters count towards the limit on watchers", "[http][turns]") {
  Contended f({.watchers_max = 2});
  const std::string tickets[] = {f.arrive(), f.arrive(), f.arrive()};
  CHECK(f.places() == 2);
  CHECK(f.client().ask(get("/v1/watch")).status == 503);
  CHECK(f.look("turn=" + tickets[2], "?index=41").status == 503);
  CHECK(f.look("turn=" + tickets[2]).field("X-KV-Ahead") == "2");
  RawClient& first = f.poll(tickets[0]);
  f.release();
  CHECK(is_turn(first.receive()));
}

TEST_CASE("a free lock without waiters needs no place, and counts as no miss", "[http][turns]") {
  Contended f;
  f.release();
  CHECK(is_turn(f.look()));
  CHECK(f.places() == 0);
  CHECK(f.cache.facts().misses == 0);
}

TEST_CASE("all waiters leave a node that is cut off or shuts down", "[http][turns]") {
  Contended f({.cut_off_after = {}});
  RawClient& first = f.poll(f.arrive());
  RawClient& second = f.poll(f.arrive());
  if (GENERATE(false, true)) {
    f.cache.drain();
  } else {
    f.backend.where.leader = {};
    f.cache.check_contact();
  }
  CHECK(first.receive().status == 503);
  CHECK(second.receive().status == 503);
  CHECK(f.places() == 0);
}

TEST_CASE("a malformed ticket is refused", "[http][turns]") {
  Contended f;
  for (const char* wrong : {"turn=", "turn=x", "turn=-1", "turn=1; first"}) {
    INFO(wrong);
    CHECK(f.look(wrong).status == 400);
  }
  CHECK(f.look("wait=5, Turn = \"7\" ; Last").field("X-KV-Turn") == "7");
}

}  // namespace http_test::turn_cases
