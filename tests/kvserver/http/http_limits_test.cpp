// Clients that are slow, silent, or too many. Catches deadlines that every byte renews, and memory
// that anyone can fill.
#include <catch2/catch.hpp>
#include <vector>

#include "tests/kvserver/http/server_fixture.hpp"

namespace http_test::http_limits_cases {

TEST_CASE("a head that trickles is cut by one deadline", "[http][limits][H01]") {
  ServerFixture f(impatient());
  RawClient client = f.client();
  const std::string request = "GET /livez HTTP/1.1\r\nX: " + std::string(10000, 'x');
  std::size_t sent = 0;
  // A byte per turn, so that a deadline per read would never pass.
  REQUIRE(f.run_until([&] {
    client.take();
    if (client.unread().empty() && !client.ended()) client.send(request.substr(sent++, 1));
    return !client.unread().empty() || sent == request.size();
  }));
  CHECK(client.receive().status == 408);
  CHECK(client.is_closed_by_server());
  CHECK(f.counters.connections_slow == 1);
}

TEST_CASE("a body that trickles is cut", "[http][limits][H01]") {
  ServerFixture f(impatient());
  RawClient client = f.client();
  client.send("PUT /v1/kv/k HTTP/1.1\r\nHost: t\r\nContent-Length: 10\r\n\r\nhalf");
  CHECK(client.receive().status == 408);
  CHECK(client.is_closed_by_server());
  CHECK(f.backend.commands.empty());
  CHECK(f.counters.body_bytes_inflight == 0);
}

// What came fast must not pay for silence.
TEST_CASE("a body that stops short of its end is cut", "[http][limits][H01]") {
  kv::HttpLimits limits = impatient();
  limits.bytes_per_second_min = 1024;
  ServerFixture f(limits);
  RawClient client = f.client();
  client.send("PUT /v1/kv/k HTTP/1.1\r\nHost: t\r\nContent-Length: 1048576\r\n\r\n" +
              std::string(1'048'000, 'v'));
  CHECK(client.receive().status == 408);
  CHECK(client.is_closed_by_server());
  CHECK(f.backend.commands.empty());
}

TEST_CASE("a silent connection is closed", "[http][limits][H02]") {
  ServerFixture f(impatient());
  RawClient silent = f.client();
  RawClient once = f.client();
  CHECK(once.ask(get("/livez")).status == 200);
  CHECK(silent.is_closed_by_server());
  CHECK(once.is_closed_by_server());
  CHECK(silent.unread().empty());
  CHECK(f.counters.connections_idle == 2);
}

TEST_CASE("a client that waits for its own request is not silent", "[http][limits][H02]") {
  ServerFixture f(impatient());
  f.backend.holding = true;
  RawClient client = f.client();
  client.send(put("/v1/kv/k", "v"));
  RawClient silent = f.client();
  // The other's idle time is over, and so would be this one's.
  REQUIRE(silent.is_closed_by_server());
  f.backend.release_one();
  CHECK(client.receive().status == 201);
}

TEST_CASE("a client that does not read its replies is cut", "[http][limits][H03]") {
  kv::HttpLimits limits = impatient();
  limits.idle = std::chrono::minutes(1);
  // What the kernel's buffers took at first buys no time.
  limits.bytes_per_second_min = 1024;
  ServerFixture f(limits);
  f.backend.put("k", std::string(std::size_t{1} << 20, 'v'));
  RawClient client = f.client();
  std::string requests;
  for (int i = 0; i < 50; ++i) requests += get("/v1/kv/k?consistency=stale");
  client.send(requests);
  REQUIRE(f.run_until([&] { return f.counters.connections_slow == 1; }));
  CHECK(f.counters.connections_open == 0);
  // Far from all were prepared: what is unsent bounds what is begun.
  CHECK(f.counters.replies[static_cast<std::size_t>(kv::RouteClass::kv)][200] < 20);
}

TEST_CASE("a reader may pause for longer while few replies are unread", "[http][limits]") {
  kv::HttpLimits limits = impatient();
  limits.idle = limits.head_deadline = std::chrono::minutes(1);
  limits.write_grace = std::chrono::milliseconds(100);
  const bool is_crowded = GENERATE(false, true);
  if (is_crowded) {
    limits.crowded_bytes = std::size_t{5} << 19;
    limits.write_periods = 10'000;
  }
  const auto begun = std::chrono::steady_clock::now();
  ServerFixture f(limits);
  f.backend.put("k", std::string(std::size_t{4} << 20, 'v'));
  RawClient client = f.client();
  client.send(get("/v1/kv/k?consistency=stale"));
  REQUIRE(f.run_until([&] { return f.counters.connections_slow == 1; }));
  CHECK(std::chrono::steady_clock::now() - begun > (is_crowded ? 1 : 3) * limits.write_grace);
}

// Would catch kernel buffers so large that they hide a steady reader until it is cut off.
TEST_CASE("the server notices a client that reads 10 kB a second", "[http][limits]") {
  const kv::HttpLimits limits;
  const auto seconds =
      static_cast<std::size_t>(limits.write_periods * limits.write_grace / std::chrono::seconds(1));
  ServerFixture f;
  f.backend.put("k", std::string(std::size_t{4} << 20, 'v'));
  RawClient client = f.client();
  // The kernel doubles it, to the size that a new connection has, and does not let it grow.
  client.socket().set_option(boost::asio::socket_base::receive_buffer_size(64 << 10));
  client.send(get("/v1/kv/k?consistency=stale"));
  REQUIRE(f.run_until([&] { return f.counters.reply_bytes_unsent != 0; }));
  std::string bytes(10'000 * seconds, '\0');
  for (int period = 0; period < 5; ++period) {
    const std::uint64_t wanted = f.counters.bytes_sent + limits.bytes_per_second_min * seconds;
    auto rest = boost::asio::buffer(bytes);
    REQUIRE(f.run_until([&] {
      boost::system::error_code would_block;
      rest += client.socket().read_some(rest, would_block);
      return rest.size() == 0 && f.counters.bytes_sent >= wanted;
    }));
  }
}

// Would catch: a thousand clients that ask for large values and read nothing, and all memory gone.
TEST_CASE("what clients do not read is bounded over all of them", "[http][limits][H03]") {
  kv::HttpLimits limits = impatient();
  constexpr std::size_t value_bytes = std::size_t{1} << 20;
  const kv::CacheLimits bounds{.reply_bytes_max = 3 * value_bytes};
  limits.crowded_bytes = 2 * value_bytes;
  limits.write_grace = std::chrono::milliseconds(300);
  limits.idle = limits.linger_pause = std::chrono::minutes(1);
  ServerFixture f(limits, bounds);
  f.backend.put("k", std::string(value_bytes, 'v'));
  std::vector<RawClient> silent;
  for (int i = 0; i < 20; ++i) {
    silent.push_back(f.client());
    silent.back().socket().set_option(boost::asio::socket_base::receive_buffer_size(4096));
    silent.back().send(get("/v1/kv/k?consistency=stale"));
  }
  REQUIRE(f.run_until([&] { return f.counters.reply_bytes_unsent > std::size_t{2} << 20; }));
  CHECK(f.client().ask(get("/get?key=k2")).status == 404);  // Small replies do not wait.
  std::size_t most = 0;
  REQUIRE(f.run_until([&] {
    most = std::max<std::size_t>(most, f.counters.reply_bytes_unsent);
    return f.counters.connections_slow > 3;
  }));
  CHECK(most < bounds.reply_bytes_max + value_bytes + 20 * 1024);
  silent.clear();
  // A busy machine may keep this client from reading for as long as the silent ones: then it is cut
  // off, too, and asks again.
  RawReply reply;
  REQUIRE(f.run_until([&] {
    RawClient reader = f.client();
    const std::uint64_t slow_before = f.counters.connections_slow;
    reply = reader.ask(get("/v1/kv/k"));
    const bool is_cut_off = reader.ended() && f.counters.connections_slow > slow_before;
    return !is_cut_off || !reply.body.empty();
  }));
  CHECK(reply.status == 200);
  CHECK(reply.body.size() == std::size_t{1} << 20);
}

TEST_CASE("a slow reader gets all of a long pipeline", "[http][limits][H03]") {
  ServerFixture f;
  f.backend.put("k", std::string(std::size_t{1} << 20, 'v'));
  RawClient client = f.client();
  std::string requests;
  for (int i = 0; i < 20; ++i) requests += get("/v1/kv/k?consistency=stale");
  client.send(requests);
  for (int i = 0; i < 20; ++i) {
    const RawReply reply = client.receive();
    REQUIRE(reply.status == 200);
    REQUIRE(reply.body.size() == std::size_t{1} << 20);
  }
}

// Closed earlier, the connection would be reset, and the client might never see the reply.
TEST_CASE("a refused client may send on until it pauses", "[http][limits][H05]") {
  kv::HttpLimits limits = impatient();
  const bool is_endless = GENERATE(false, true);
  if (!is_endless) {
    limits.linger_pause = std::chrono::milliseconds(300);
    limits.linger = std::chrono::minutes(1);
  }
  ServerFixture f(limits);
  RawClient client = f.client();
  client.send("PUT /v1/kv/k HTTP/1.1\r\nHost: t\r\nContent-Length: 99999999\r\n\r\n");
  const auto until = std::chrono::steady_clock::now() + 2 * limits.linger_pause;
  REQUIRE(f.run_until([&] {
    client.send("more");
    return is_endless ? f.counters.connections_open == 0 : std::chrono::steady_clock::now() > until;
  }));
  if (is_endless) return;
  CHECK(f.counters.connections_open == 1);
  CHECK(client.receive().status == 413);
  CHECK(client.is_closed_by_server());
  CHECK(f.run_until([&] { return f.counters.connections_open == 0; }));
}

TEST_CASE("above the cap connections are told and closed", "[http][limits][O01]") {
  kv::HttpLimits limits;
  limits.connections_max = 2;
  limits.spare_deadline = std::chrono::milliseconds(1);
  ServerFixture f(limits);
  RawClient first = f.client();
  RawClient second = f.client();
  REQUIRE(f.run_until([&] { return f.counters.connections_open == 2; }));
  for (const std::string& request : {get("/v1/kv/k"), std::string()}) {
    INFO("request: " << request);
    RawClient third = f.client();
    const RawReply refused = third.ask(request);
    CHECK(refused.status == 503);
    CHECK(refused.field("Retry-After") == "1");
    CHECK(refused.body.find("\"applied\":\"no\"") != std::string::npos);
    CHECK(third.is_closed_by_server());
  }
  CHECK(f.counters.connections_refused == 2);
  CHECK(first.ask(get("/livez")).status == 200);
  first.close();
  REQUIRE(f.run_until([&] { return f.counters.connections_open == 1; }));
  RawClient fourth = f.client();
  CHECK(fourth.ask(get("/v1/status")).status == 200);
}

// Would catch thousands of idle connections that keep all other clients out.
TEST_CASE("a new connection takes the place of the one that has been idle longest",
          "[http][limits][O01]") {
  kv::HttpLimits limits;
  limits.connections_max = 2;
  limits.rest_min = std::chrono::milliseconds(1);
  ServerFixture f(limits);
  RawClient idle = f.client();
  RawClient other = f.client();
  REQUIRE(idle.ask(get("/livez")).status == 200);
  f.backend.holding = true;
  other.send(put("/v1/kv/k", "v"));
  REQUIRE(f.run_until([&] { return f.backend.held() == 1; }));
  const auto until = std::chrono::steady_clock::now() + 2 * limits.sweep;
  REQUIRE(f.run_until([&] { return std::chrono::steady_clock::now() > until; }));
  const std::string request = get("/get?key=none&consistency=stale");
  int status = 0;
  CHECK(f.run_until([&] {
    status = f.client().ask(request).status;
    return status != 503 && status != 0;  // Until there is room, it is refused or closed.
  }));
  CHECK(status == 404);
  CHECK(idle.is_closed_by_server());
  f.backend.release_one();
  CHECK(other.receive().status == 201);
}

// Would catch: a healthy node that its supervisor restarts because clients hold all connections,
// the spare ones included.
TEST_CASE("health checks are answered when all connections are taken", "[http][limits][O08]") {
  kv::HttpLimits limits;
  limits.connections_max = 1;
  limits.spare_connections_max = 2;
  limits.spare_deadline = std::chrono::hours(1);
  ServerFixture f(limits);
  std::vector<RawClient> idle;
  for (std::uint64_t open = 1; open <= 3; ++open) {
    idle.push_back(f.client());
    REQUIRE(f.run_until([&] { return f.counters.connections_open == open; }));
  }
  for (const std::string path : {"/livez", "/readyz"}) {
    INFO(path);
    const RawReply usual = idle.front().ask(get(path));
    const RawReply reply = f.client().ask(get(path));
    CHECK(reply.status == usual.status);
    CHECK(reply.body == usual.body);
    CHECK(reply.field("Connection") == "close");
  }
  CHECK(f.client().ask(get("/v1/status")).status == 503);
  CHECK(idle.front().ask(get("/v1/status")).status == 200);
}

// Would catch: clients that take the descriptors of the log.
TEST_CASE("clients get a share of the descriptors", "[http][limits][O01]") {
  const auto connections = [](std::size_t descriptors) {
    const kv::HttpLimits limits = kv::within({}, descriptors);
    return std::pair(limits.connections_max, limits.spare_connections_max);
  };
  CHECK(connections(std::size_t{1} << 20) == std::pair<std::size_t, std::size_t>(4096, 64));
  CHECK(connections(1024) == std::pair<std::size_t, std::size_t>(448, 64));
  CHECK(connections(64) == std::pair<std::size_t, std::size_t>(24, 8));
}

TEST_CASE("bodies in flight are bounded over all connections", "[http][limits][O07]") {
  kv::HttpLimits limits;
  limits.inflight_body_bytes_max = 100'000;
  ServerFixture f(limits);
  f.backend.holding = true;
  RawClient first = f.client();
  first.send(put("/v1/kv/a", std::string(90'000, 'v')));
  REQUIRE(f.run_until([&] { return f.backend.held() == 1; }));
  RawClient second = f.client();
  const RawReply refused = second.ask(put("/v1/kv/b", std::string(30'000, 'v')));
  CHECK(refused.status == 503);
  CHECK(refused.body.find("\"applied\":\"no\"") != std::string::npos);
  // Else a few clients that never end theirs would keep all others from writing.
  RawClient third = f.client();
  third.send(put("/v1/kv/c", std::string(GENERATE(16'000U, 17'000U), 'v')));
  REQUIRE(f.run_until([&] { return f.backend.held() == 2; }));
  f.backend.release_one();
  f.backend.release_one();
  CHECK(first.receive().status == 201);
  CHECK(third.receive().status == 201);
  CHECK(f.backend.commands.size() == 2);
  CHECK(f.run_until([&] { return f.counters.body_bytes_inflight == 0; }));
}

TEST_CASE("every error on the wire says whether it was applied", "[http][limits][O05]") {
  ServerFixture f;
  const std::string requests[] = {get("/v1/kv/%zz"),
                                  get("/v1/kv/absent"),
                                  get("/get?key=absent"),
                                  get("/nowhere"),
                                  "PATCH /v1/kv/k HTTP/1.1\r\nHost: t\r\n\r\n",
                                  put("/v1/kv/k?cas=9", "v"),
                                  "garbage\r\n"};
  for (const std::string& request : requests) {
    INFO(request);
    const RawReply reply = f.client().ask(request);
    CHECK(reply.status / 100 == 4);
    CHECK(reply.field("X-KV-Applied") == "no");
  }
}

}  // namespace http_test::http_limits_cases
