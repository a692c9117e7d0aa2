// Reads that a snapshot's load overtakes. tests/kvserver/system/slow_load.py has those that arrive
// later.
#include <boost/asio/co_spawn.hpp>
#include <catch2/catch.hpp>
#include <string>

#include "tests/kvserver/http/service_fixture.hpp"

namespace http_test::loading_cases {
namespace {

std::string many_keys() {
  std::string target = "/v1/kv?key=large&";
  for (int key = 0; key < 20; ++key) target += "key=" + std::to_string(key) + "&";
  return target;
}

// The fake's empty read never waits, as if the load began just after it. Catches a read that then
// takes the freed store for an empty one, or passes its error on to the client.
TEST_CASE("a read that finds the store freed answers after the load", "[http][cache]") {
  Fixture f;
  f.backend.put("small", "v");
  f.backend.put("large", std::string(100'000, 'v'));
  const std::string target = GENERATE(as<std::string>(), "/v1/kv/small?", "/v1/kv/large?",
                                      "/get?key=small&", "/v1/kv?key=small&key=large&", many_keys(),
                                      "/v1/kv?", "/v1/kv?count=true&", "/v1/kv/small?index=1&") +
                             "consistency=stale";
  CAPTURE(target);
  const Response expected = f.serve(Method::get, target);
  raft::StateMachine& machine = f.backend.store().machine();
  const auto snapshot = machine.capture();
  REQUIRE_FALSE(machine.restore(*raft::snapshot_of("cut")));
  f.backend.holding = true;
  const auto client = f.begin(Request{Method::get, target, {}, {}});
  REQUIRE(run_until(f.context, [&] { return f.backend.held() == 1 || client->response; }));
  REQUIRE_FALSE(client->response);
  REQUIRE(machine.restore(*snapshot));
  f.backend.release_one();
  CHECK(f.finish(client)->response->status == 200);
  CHECK(client->response->body == expected.body);
}

// Catches a reservation of 1 MiB for each small value, with which only two batches are under way at
// a time. Also catches too small a one in a cache of large values.
TEST_CASE("during a load a write reserves its reply by the mean size of the values",
          "[http][cache]") {
  const std::size_t value_bytes = GENERATE(10U, 500'000U);
  Fixture f;
  f.backend.put("a", std::string(value_bytes, 'v'));
  REQUIRE_FALSE(f.backend.store().machine().restore(*raft::snapshot_of("cut")));
  Access access;
  Job job(f.cache.scheduler(), access);
  const Command command{{Kind::get, "a"}, {Kind::get, "b"}};
  bool is_done = false;
  boost::asio::co_spawn(f.context, f.cache.reserve_replies(access, job, command),
                        [&](const std::exception_ptr& thrown) { is_done = !thrown; });
  REQUIRE(run_until(f.context, [&] { return is_done; }));
  CHECK(job.bytes() >= 2 * value_bytes);
  CHECK(job.bytes() <= 2 * (value_bytes + (64 << 10)));
}

}  // namespace
}  // namespace http_test::loading_cases
