// Claims on the routes, over a fake cluster. Catches a deletion that lets an outdated value in, and
// a claim that an older cluster version refuses.
#include <catch2/catch.hpp>
#include <string>

#include "tests/kvserver/http/service_fixture.hpp"

namespace http_test::claim_cases {
namespace {

struct Claiming : Fixture {
  Response get(std::string_view target, std::string_view preference) {
    Request request{Method::get, target, {}, {}};
    request.headers.prefer = preference;
    return serve(std::move(request));
  }
  std::string claim() { return header(get("/v1/kv/a/k", "claim"), "X-KV-Claim"); }
  unsigned store(const std::string& number) {
    return serve(Method::put, "/v1/kv/a/k?ttl=60&cas=0&claim=" + number, "v").status;
  }
};

}  // namespace

TEST_CASE("a claimed value is stored once, and is not pinned", "[http][claims]") {
  Claiming f;
  const std::string first = f.claim();
  const std::string second = f.claim();
  CHECK(f.backend.barriers == 0);
  CHECK(f.store(second) == 201);
  CHECK(f.store(first) == 412);
  const std::size_t entries = f.backend.commands.size();
  const Response hit = f.get("/v1/kv/a/k", "claim");
  CHECK(hit.body == "v");
  CHECK(header(hit, "X-KV-Claim").empty());
  CHECK(header(hit, "X-KV-Pin").empty());
  CHECK(f.backend.commands.size() == entries);
  CHECK(f.serve(Method::put, "/v1/kv/a/k?cas=41&claim=41").status == 400);
}

TEST_CASE("each route that deletes an absent key ends its claim", "[http][claims]") {
  const auto [method, target, body, status] =
      GENERATE(table<Method, std::string, std::string, unsigned>(
          {{Method::delete_, "/v1/kv/a/k", "", 412},
           {Method::delete_, "/v1/kv/a/k?strict=true", "", 412},
           {Method::get, "/del?key=a/k", "", 412},
           {Method::post, "/v1/batch", R"([{"op":"delete","key":"a/k"}])", 412},
           {Method::delete_, "/v1/kv?prefix=a/", "", 412},
           {Method::delete_, "/v1/kv?confirm=all", "", 412},
           {Method::delete_, "/v1/kv/a/k?cas=9007199254740991", "", 201},
           {Method::delete_, "/v1/kv/a/", "", 201},
           {Method::delete_, "/v1/kv?prefix=b/", "", 201},
           {Method::get, "/v1/kv?prefix=a/", "", 201}}));
  CAPTURE(target);
  Claiming f;
  const std::string claim = f.claim();
  f.serve(method, target, body);
  const std::string later = f.claim();
  CHECK(f.store(claim) == status);
  CHECK(f.store(later) == (status == 412 ? 201 : 412));
}

TEST_CASE("a list cancels the claims under its prefix, and deletes nothing", "[http][claims]") {
  Claiming f;
  f.backend.put("a/other", "v");
  const std::string prefix = GENERATE("a/", "", "b/");
  const std::string claim = f.claim();
  CHECK(f.get("/v1/kv?keys&prefix=" + prefix, "cancel-claims").status == 200);
  CHECK(f.store(claim) == (prefix == "b/" ? 201 : 412));
  CHECK(f.backend.value("a/other") == "v");
}

TEST_CASE("a lagging node claims a key that it has still seen", "[http][claims]") {
  Claiming f;
  f.backend.put("a/k", "old");
  f.backend.at_barrier = [&] { f.backend.apply({{Kind::erase, "a/k"}}); };
  CHECK(f.store(f.claim()) == 201);
}

TEST_CASE("version 5 ignores both preferences", "[http][claims]") {
  Claiming f;
  f.backend.state.version = {4, 5};
  const Response miss = f.get("/v1/kv/a/k", "claim");
  CHECK(miss.status == 404);
  CHECK(header(miss, "X-KV-Claim").empty());
  CHECK(f.get("/v1/kv?prefix=a/", "cancel-claims").status == 200);
  CHECK(f.backend.commands.empty());
  CHECK(f.backend.barriers == 2);
}

TEST_CASE("a node that has yet to hear of version 6 obeys both preferences", "[http][claims]") {
  Claiming f;
  f.backend.state.version = {4, 5};
  f.backend.at_barrier = [&] { f.backend.state.version = FakeBackend::newest; };
  const bool is_list = GENERATE(false, true);
  is_list ? f.get("/v1/kv?prefix=a/", "cancel-claims") : f.get("/v1/kv/a/k", "claim");
  CHECK(f.backend.commands.size() == 1);
}

}  // namespace http_test::claim_cases
