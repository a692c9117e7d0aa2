// Reads that a snapshot's load overtakes. tests/system/slow_load.py has those that arrive later.
#include <catch2/catch.hpp>
#include <string>

#include "http/service_fixture.hpp"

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

}  // namespace
}  // namespace http_test::loading_cases
