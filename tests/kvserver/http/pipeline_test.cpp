// Requests that arrive together on one connection: what runs together, and in which order.
#include <catch2/catch.hpp>
#include <chrono>
#include <string>
#include <vector>

#include "tests/kvserver/http/server_fixture.hpp"

namespace http_test::pipeline_cases {
namespace {

using kv::Kind;

/// Every case runs without I/O threads and with them.
class Piped : public ServerFixture {
 public:
  explicit Piped(const kv::HttpLimits& limits = {}) : ServerFixture(limits, {}, GENERATE(0U, 2U)) {}

  /// How many operations the backend holds, once there are `count` and nothing else can run.
  std::size_t held_after(std::size_t count) {
    REQUIRE(run_until([&] { return backend.held() >= count; }));
    context.poll();
    return backend.held();
  }

  void release_all() {
    backend.holding = false;
    while (backend.held() > 0) backend.release_one();
  }

  /// The values of all puts, in the order in which they were proposed.
  std::string proposed() const {
    std::string values;
    for (const raft::Bytes& command : backend.commands) {
      values += kv::decode_command(command).value().front().value;
    }
    return values;
  }

  /// The next `count` replies, each as its status or as the value that it has read.
  std::string replies(int count) {
    std::string all;
    while (count-- > 0) {
      const RawReply reply = connection.receive();
      const bool has_value = reply.status == 200 && !reply.body.empty();
      all += (has_value ? reply.body : std::to_string(reply.status)) + (count > 0 ? " " : "");
    }
    return all;
  }

  RawClient connection = client();
};

std::string put_k(const std::string& value, const std::string& fields = "") {
  return put("/v1/kv/k", value, fields);
}

std::string get_k() { return get("/v1/kv/k"); }

std::string times(int count, const std::string& request) {
  std::string all;
  while (count-- > 0) all += request;
  return all;
}

}  // namespace

TEST_CASE("pipelined writes are proposed together, and answered in their order",
          "[http][pipeline]") {
  Piped f;
  f.backend.where.leader = {GENERATE(1U, 2U)};
  f.backend.holding = true;
  f.connection.send(put_k("a") + put("/v1/kv/other?cas=9", "b") + put("/v1/kv/%zz", "x") +
                    put_k("c"));
  CHECK(f.held_after(3) == 3);
  CHECK(f.proposed() == "abc");
  f.backend.release_newest();
  f.backend.release_newest();
  f.context.poll();
  f.connection.take();
  CHECK(f.connection.unread().empty());
  f.backend.release_one();
  CHECK(f.replies(4) == "200 412 400 201");
}

TEST_CASE("later input does not extend the timeout of a pipelined write", "[http][pipeline]") {
  Piped f;
  const auto timeout = std::chrono::milliseconds(200);
  f.connection.send(get("/v1/kv/quiet?index=40&wait=10m") + put("/v1/kv/k?timeout=200ms", "late"));
  REQUIRE(f.run_until([&] { return f.cache.facts().watchers == 1; }));
  f.context.run_for(timeout);
  const std::uint64_t received = f.counters.bytes_received;
  f.connection.send(put("/v1/kv/k?timeout=1m", "new"));
  REQUIRE(f.run_until([&] { return f.counters.bytes_received > received; }));
  f.backend.put("quiet", "v");
  CHECK(f.replies(3) == "v 504 201");
  CHECK(f.proposed() == "new");
}

// Catches a write that is proposed after a later one, because it had something to wait for.
TEST_CASE("a pipelined write is never overtaken by a later one", "[http][pipeline]") {
  Piped f;
  std::string fields;
  SECTION("while it reads which of its tags is the present one") {
    fields = "If-Match: \"7\", \"41\"\r\n";
  }
  SECTION("while the node reads its log") { f.backend.is_starting = true; }
  f.backend.put("k", "0");  // 41
  f.backend.holding = true;
  f.connection.send(put_k("a", fields) + put_k("b") + put_k("c"));
  CHECK(f.held_after(1) == 1);
  CHECK(f.proposed().empty());
  f.backend.is_starting = false;
  f.backend.release_one();
  CHECK(f.held_after(3) == 3);
  f.release_all();
  CHECK(f.replies(3) == "200 200 200");
  CHECK(f.proposed() == "abc");
}

TEST_CASE("a write is not refused for room that the write before it makes", "[http][pipeline]") {
  Piped f;
  f.backend.apply({{Kind::set_limit, {}, "1000"}});
  f.backend.put("pinned", std::string(2000, 'v'));
  f.backend.apply({});
  REQUIRE(f.backend.store().state().full != 0);
  f.backend.holding = true;
  f.connection.send(get("/del?key=pinned") + put_k("a"));
  CHECK(f.held_after(1) == 1);
  f.release_all();
  CHECK(f.replies(2) == "ok\n 201");
}

TEST_CASE("a pipelined read sees the writes before it, and none after it", "[http][pipeline]") {
  Piped f;
  f.backend.holding = true;
  f.connection.send(put_k("a") + put_k("b") + get_k() + put_k("c") + get_k());
  CHECK(f.held_after(2) == 2);
  f.backend.release_one();
  f.context.poll();
  CHECK(f.backend.barriers == 0);
  f.backend.release_one();
  REQUIRE(f.run_until([&] { return f.backend.barriers == 1; }));
  // The replies to the writes do not wait for the read.
  CHECK(f.replies(2) == "201 200");
  CHECK(f.proposed() == "ab");
  f.release_all();
  CHECK(f.replies(3) == "b 200 c");
  CHECK(f.backend.barriers == 2);
}

TEST_CASE("a write with several entries or a large reply runs alone", "[http][pipeline]") {
  Piped f;
  f.backend.holding = true;
  const std::string line = GENERATE("DELETE /v1/kv?prefix=k", "POST /v1/kv/k?op=touch&ttl=9");
  f.connection.send(line + " HTTP/1.1\r\nHost: t\r\n\r\n" + put_k("a"));
  CHECK(f.held_after(1) == 1);
  f.release_all();
  f.connection.receive();
  CHECK(f.replies(1) == "201");
}

TEST_CASE("reads that arrive together share a barrier", "[http][pipeline]") {
  Piped f;
  f.backend.put("k", "v");
  f.connection.send(times(3, get_k()) + get("/v1/kv?key=k") + get("/v1/kv?prefix=k") + get_k());
  for (int i = 0; i < 6; ++i) {
    CHECK(f.connection.receive().field("X-KV-Consistency") == "linearizable");
  }
  CHECK(f.backend.barriers == 1);
}

// Catches a read that misses a write which was acknowledged before the read was sent.
TEST_CASE("a read shares no barrier that began before it had arrived completely",
          "[http][pipeline]") {
  Piped f;
  std::string acknowledged = "old";  // This node learns of it only through a barrier.
  f.backend.at_barrier = [&] { f.backend.put("k", acknowledged); };
  f.backend.holding = true;
  const std::size_t early = GENERATE(std::size_t{0}, get_k().size() - 1);
  f.connection.send(get_k() + get_k() + get_k().substr(0, early));
  CHECK(f.held_after(1) == 1);
  acknowledged = "new";
  f.connection.send(get_k().substr(early));
  f.release_all();
  CHECK(f.replies(3) == "old old new");
}

TEST_CASE("a stale read or a failed barrier is no barrier for the next read", "[http][pipeline]") {
  Piped f;
  f.backend.put("k", "old");
  SECTION("stale") {
    f.backend.at_barrier = [&] { f.backend.put("k", "new"); };
    f.connection.send(get("/v1/kv/k?consistency=stale") + get_k());
    CHECK(f.replies(2) == "old new");
  }
  SECTION("failed") {
    f.backend.failure = raft::Errc::no_leader;
    f.connection.send(get_k() + get_k());
    CHECK(f.replies(2) == "503 503");
  }
}

// Catches a repetition that takes effect after a later write of the same client.
TEST_CASE("a forwarded write whose session has expired is repeated only if it is the newest",
          "[http][pipeline][once]") {
  Piped f;
  f.backend.where.leader = {2};
  f.connection.send(put_k("1") + put_k("2"));
  CHECK(f.replies(2) == "201 200");
  f.backend.commands.clear();
  f.backend.forgets_sessions = true;
  SECTION("alone") {
    f.connection.send(put_k("a") + get_k());
    CHECK(f.replies(2) == "200 a");
    CHECK(f.proposed() == "aa");
    CHECK(f.backend.options.back().session.sequence == 1);
  }
  SECTION("with a later write") {
    f.connection.send(put_k("a") + put_k("b") + get_k());
    const RawReply refused = f.connection.receive();
    CHECK(refused.status == 503);
    CHECK(refused.field("X-KV-Applied") == "no");
    CHECK(f.replies(2) == "200 b");
    CHECK(f.proposed() == "abb");
  }
  SECTION("but not if an earlier attempt may have been applied") {
    f.backend.at_barrier = [&] { f.backend.jump(100'000); };
    CHECK(f.connection.ask(put_k("a")).field("X-KV-Applied") == "unknown");
    CHECK(f.proposed() == "a");
  }
}

TEST_CASE("a run is bounded in requests and in bytes, and so are all runs together",
          "[http][pipeline][limits]") {
  kv::HttpLimits limits;
  const int bound = GENERATE(0, 1, 2);
  if (bound == 0) limits.run_requests_max = 3;
  if (bound == 1) limits.run_bytes_max = 3 * put_k("a").size();
  if (bound == 2) limits.all_pipelined_max = 2;
  Piped f(limits);
  f.backend.holding = true;
  f.connection.send(times(7, put_k("a")));
  CHECK(f.held_after(3) == 3);
  RawClient other = f.client();
  other.send(put_k("b") + put_k("b"));
  const std::size_t expected = bound == 2 ? 4 : 5;
  CHECK(f.held_after(expected) == expected);
  f.release_all();
  CHECK(f.replies(7) == "201 200 200 200 200 200 200");
  CHECK(other.receive().status == 200);
  CHECK(other.receive().status == 200);
  CHECK(f.run_until([&] { return f.counters.requests_pipelined == 0; }));
}

TEST_CASE("a run of large replies goes on only as its client reads", "[http][pipeline][limits]") {
  Piped f;
  const std::string value(std::size_t{1} << 20, 'v');
  f.backend.put("k", value);
  f.connection.socket().set_option(boost::asio::socket_base::receive_buffer_size(64 << 10));
  f.connection.send(times(6, get_k()));
  REQUIRE(f.run_until([&] { return f.counters.bytes_sent != 0; }));
  CHECK(f.client().ask(get("/livez")).status == 200);
  CHECK(f.cache.facts().hits == 1);
  for (int i = 0; i < 6; ++i) CHECK((f.connection.receive().body == value));
}

TEST_CASE("a node that drains answers every write that it has begun", "[http][pipeline]") {
  Piped f;
  f.backend.holding = true;
  f.connection.send(put_k("a") + put_k("b") + get_k() + put_k("c"));
  CHECK(f.held_after(2) == 2);
  f.cache.drain();
  f.server->drain();
  f.release_all();
  CHECK_FALSE(f.connection.receive().has_field("Connection"));
  CHECK(f.connection.receive().field("Connection") == "close");
  CHECK(f.connection.is_closed_by_server());
  CHECK(f.proposed() == "ab");
  CHECK(f.run_until([&] { return f.server->has_ended(); }));
}

TEST_CASE("nothing after the last request of a connection is carried out", "[http][pipeline]") {
  Piped f;
  const std::string last = GENERATE(put_k("b", "Connection: close\r\n"), put("/v1/kv/k#part", "x"),
                                    std::string("garbage\r\n\r\n"));
  f.connection.send(put_k("a") + last + put_k("c"));
  CHECK(f.replies(1) == "201");
  CHECK(f.connection.receive().field("Connection") == "close");
  CHECK(f.connection.is_closed_by_server());
  CHECK(f.proposed().find('c') == std::string::npos);
}

TEST_CASE("a client that asks first is told to go on after its earlier replies",
          "[http][pipeline]") {
  Piped f;
  const std::string asking = put_k("b", "Expect: 100-continue\r\n");
  f.connection.send(put_k("a") + asking.substr(0, asking.size() - 1));
  CHECK(f.replies(2) == "201 100");
  f.connection.send("b");
  CHECK(f.replies(1) == "200");
}

TEST_CASE("watches and long polls keep their place in a pipeline", "[http][pipeline][watch]") {
  Piped f;
  f.connection.send(put_k("a") + get("/v1/kv/k?index=41") + get("/v1/watch") + put_k("c"));
  CHECK(f.replies(1) == "201");
  REQUIRE(f.run_until([&] { return f.cache.facts().watchers == 1; }));
  f.backend.put("k", "b");
  CHECK(f.replies(2) == "b 200");
  CHECK(f.proposed() == "a");
  SECTION("until the stream ends") {
    f.backend.jump(100);
    CHECK(f.run_until([&] { return f.proposed() == "ac"; }));
  }
  SECTION("or the client leaves") {
    f.connection.close();
    CHECK(f.run_until([&] { return f.cache.facts().watchers == 0; }));
    CHECK(f.proposed() == "a");
  }
}

// Catches waiting requests that use up the places of all pipelines.
TEST_CASE("a watch or long poll is the last request of its run", "[http][pipeline][watch]") {
  Piped f;
  const std::string target = GENERATE("/v1/watch", "/v1/kv/k?wait=10m&%69ndex=40");
  f.connection.send(get(target) + times(9, get_k()));
  REQUIRE(f.run_until([&] { return f.cache.facts().watchers == 1; }));
  CHECK(f.counters.requests_pipelined == 0);
}

// Catches an old write that replaces what its client has written since through another node.
TEST_CASE("a write whose timeout has passed in a pipeline is never proposed", "[http][pipeline]") {
  Piped f;
  f.backend.holding = true;
  const std::string write = put("/v1/kv/k?timeout=1ms", "old");
  const bool is_in_same_run = GENERATE(true, false);
  f.connection.send(get_k() + (is_in_same_run ? write : ""));
  REQUIRE(f.held_after(1) == 1);
  if (!is_in_same_run) f.connection.send(write);
  REQUIRE(f.run_until([&] { return f.counters.bytes_received == (get_k() + write).size(); }));
  const auto late = std::chrono::steady_clock::now() + std::chrono::milliseconds(1);
  REQUIRE(f.run_until([&] { return std::chrono::steady_clock::now() > late; }));
  f.release_all();
  CHECK(f.replies(1) == "404");
  const RawReply refused = f.connection.receive();
  CHECK(refused.status == 504);
  CHECK(refused.field("X-KV-Applied") == "no");
  CHECK(f.backend.commands.empty());
}

TEST_CASE("reads that arrive together share the start of their timeouts", "[http][pipeline]") {
  Piped f;
  f.backend.failure = raft::Errc::no_leader;
  f.connection.send(times(3, get_k()));
  CHECK(f.replies(3) == "503 503 503");
  CHECK(f.backend.read_deadlines.at(0) > f.backend.read_deadlines.at(1));
  CHECK(f.backend.read_deadlines.at(1) > f.backend.read_deadlines.at(2));
}

TEST_CASE("a server can be destroyed in the middle of a run", "[http][pipeline]") {
  Piped f;
  f.backend.holding = true;
  f.connection.send(put_k("a") + put_k("b") + get_k() + put_k("c"));
  RawClient watcher = f.client();
  watcher.send(get("/v1/watch?from=41"));
  REQUIRE(f.run_until([&] { return f.backend.held() == 2 && f.cache.facts().watchers == 1; }));
  f.server.reset();
  CHECK(f.counters.connections_open == 0);
  f.release_all();
  CHECK(f.connection.is_closed_by_server());
  CHECK(f.run_until([&] { return f.counters.body_bytes_inflight == 0; }));
  CHECK(f.cache.facts().watchers == 0);
  CHECK(f.proposed() == "ab");
}

TEST_CASE("the cap on connections holds for all I/O threads together", "[http][pipeline][limits]") {
  kv::HttpLimits limits;
  limits.connections_max = 2;
  limits.rest_min = limits.spare_deadline = std::chrono::hours(1);
  Piped f(limits);
  RawClient second = f.client();
  REQUIRE(f.run_until([&] { return f.counters.connections_open == 2; }));
  for (int i = 0; i < 2; ++i) {
    CHECK(f.client().ask(get_k()).status == 503);
    CHECK(f.client().ask(get("/livez")).status == 200);
  }
  CHECK(second.ask(get_k()).status == 404);
}

}  // namespace http_test::pipeline_cases
