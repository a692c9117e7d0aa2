// Pins and ttl=keep on the routes, over a fake cluster.
#include <catch2/catch.hpp>

#include "kvserver/cache/housekeeper.hpp"
#include "tests/kvserver/http/service_fixture.hpp"

namespace http_test::pins_cases {
namespace {

struct Pinning : Fixture {
  Response post(std::string_view target, std::optional<std::string_view> pin = {},
                std::string_view body = {}) {
    Request request{Method::post, target, {}, std::string(body)};
    request.headers.pin = pin;
    request.headers.idempotency_key = once;
    return serve(std::move(request));
  }
  std::string get(std::string_view target) { return serve(Method::get, target).body; }
  bool is_pinned(const std::string& key) {
    const Response response = serve(Method::get, "/v1/kv/" + key);
    REQUIRE(response.status == 200);
    return header(response, "X-KV-Pin") == "true";
  }

  std::optional<std::string_view> once;
};

}  // namespace

TEST_CASE("a write pins by its parameter, its header or the default", "[http][pin]") {
  const auto [target, pin, is_pinned] =
      GENERATE(table<std::string, std::optional<std::string>, bool>(
          {{"/v1/kv/k?ttl=1h&pin=true", std::nullopt, true},
           {"/v1/kv/k?ttl=1h", "true", true},
           {"/set?key=k&value=v&ttl=1h&pin", std::nullopt, true},
           {"/v1/kv/k?ttl=60", std::nullopt, false},
           {"/v1/kv/k?ttl=60&cas=0", std::nullopt, true},
           {"/v1/kv/k?ttl=1h&cas=0", std::nullopt, true},
           {"/v1/kv/k?ttl=1h&cas=0", "false", false},
           {"/v1/kv/k?ttl=3601&cas=0", std::nullopt, false},
           {"/v1/kv/k?op=incr&ttl=61", std::nullopt, false},
           {"/v1/kv/k?ttl=60&cas=0", "false", false},
           {"/v1/kv/k?op=incr&ttl=60", std::nullopt, true},
           {"/v1/kv/k?op=incr&ttl=60&pin=false", "false", false}}));
  CAPTURE(target);
  Pinning f;
  CHECK(f.post(target, pin).status / 100 == 2);
  CHECK(f.is_pinned("k") == is_pinned);
  CHECK((header(f.post("/v1/kv/k?op=touch&ttl=1h"), "X-KV-Pin") == "true") == is_pinned);
  for (const char* list : {"/v1/kv", "/v1/kv?key=k", "/v1/kv?keys&sizes"}) {
    CHECK((f.get(list).find(R"("pin":true)") != std::string::npos) == is_pinned);
  }
}

TEST_CASE("in a batch the field goes before the header", "[http][pin]") {
  Pinning f;
  const Response response = f.post("/v1/batch", "true", R"([{"op":"incr","key":"a","ttl":600},
      {"op":"put","key":"b","value":"","ttl":600,"pin":false}, {"op":"delete","key":"c"}])");
  CHECK_THAT(response.body, Catch::Contains(R"("value":"1","ttl":600,"pin":true})"));
  CHECK(f.is_pinned("a"));
  CHECK_FALSE(f.is_pinned("b"));
  f.backend.put("c", "v");
  CHECK_THAT(f.get("/v1/status"),
             Catch::Contains(R"("pinned_keys":1,"pinned_bytes":259,"unevictable_bytes":389)"));
  CHECK_THAT(f.get("/metrics"), Catch::Contains("\nkv_pinned_keys 1\n") &&
                                    Catch::Contains("\nkv_pinned_bytes 259\n") &&
                                    Catch::Contains("\nkv_unevictable_bytes 389\n"));
}

TEST_CASE("a batch pins a long lock, and a touch with pin=false unpins it", "[http][pin]") {
  Pinning f;
  f.post("/v1/batch", {}, R"([{"op":"put","key":"k","value":"me","ttl":600,"cas":0}])");
  CHECK(f.is_pinned("k"));
  const auto [target, pin, body] =
      GENERATE(table<std::string, std::optional<std::string>, std::string>(
          {{"/v1/kv/k?op=touch&ttl=2h&pin=false", std::nullopt, ""},
           {"/v1/kv/k?op=touch&ttl=keep", "false", ""},
           {"/v1/batch", std::nullopt, R"([{"op":"touch","key":"k","ttl":60,"pin":false}])"},
           {"/v1/batch", "false", R"([{"op":"touch","key":"k","ttl":7200}])"}}));
  CAPTURE(target, body);
  CHECK(f.post(target, pin, body).status == 200);
  CHECK_FALSE(f.is_pinned("k"));
}

TEST_CASE("a pin that makes no sense is refused", "[http][pin]") {
  Pinning f;
  CHECK(f.post("/v1/kv/k?pin=perhaps").status == 400);
  CHECK(f.post("/v1/kv/k", "perhaps").status == 400);
  CHECK(f.post("/v1/kv/k?pin=true", "false").status == 400);
  for (const char* batch :
       {R"([{"op":"incr","key":"k","pin":"yes"}])", R"([{"op":"get","key":"k","pin":true}])",
        R"([{"op":"delete","key":"k","ttl":"keep"}])"}) {
    CHECK(f.post("/v1/batch", {}, batch).status == 400);
  }
  CHECK(f.backend.commands.empty());
}

TEST_CASE("ttl=keep keeps deadline and pin, and gets 412 without the key", "[http][pin]") {
  Pinning f;
  const bool is_batch = GENERATE(false, true);
  const auto keep = [&] {
    return is_batch
               ? f.post("/v1/batch", {}, R"([{"op":"put","key":"k","value":"new","ttl":"keep"}])")
               : f.post("/v1/kv/k?ttl=keep", {}, "new");
  };
  CHECK(keep().status == 412);
  f.post("/v1/kv/k?ttl=600&pin=true");
  f.backend.time += std::chrono::seconds(100);
  CHECK(keep().status == 200);
  CHECK(f.is_pinned("k"));
  CHECK(f.backend.value("k") == "new");
  CHECK(f.backend.store().get("k").value().value().expires == LogTime{std::chrono::seconds(600)});
}

// Catches an entry that stops the replicas of the last release.
TEST_CASE("version 4 takes the pins that its last minute keeps, and no others", "[http][pin]") {
  Pinning f;
  f.backend.state.version = {3, 4};
  CHECK(f.post("/v1/kv/a?ttl=60&cas=0").status == 201);
  CHECK(f.post("/v1/kv/b?ttl=60", "true").status == 201);
  CHECK(f.post("/v1/kv/c?ttl=1h", "false").status == 201);
  CHECK(f.post("/v1/kv/c?op=touch&ttl=2h", "false").status == 200);
  CHECK(f.post("/v1/kv/d?ttl=1h&cas=0").status == 201);
  for (const char* target :
       {"/v1/kv/a?ttl=61&pin=true", "/v1/kv/a?ttl=keep", "/v1/kv/n?op=incr&pin=true"}) {
    const Response refused = f.post(target);
    CHECK(code(refused) == "version_too_old");
    CHECK_THAT(refused.body, Catch::Contains("cluster version 5"));
  }
  for (const Bytes& command : f.backend.commands) CHECK(decode_command(command, 4));
  CHECK_THAT(f.get("/v1/status"), !Catch::Contains("unevictable_bytes"));
}

TEST_CASE("an idle cluster counts its keys after the rise", "[http][pin]") {
  Pinning f;
  f.backend.state.version = {3, 4};
  f.post("/v1/kv/a?ttl=1h");
  Housekeeper housekeeper(f.cache, 0);
  housekeeper.start();
  f.backend.commands.clear();
  REQUIRE(run_until(f.context, [&] { return f.backend.commands.size() == 1; }));
  f.context.poll();
  f.backend.state.version = FakeBackend::newest;
  CHECK(run_until(f.context, [&] { return f.backend.store().state().unevictable_bytes() == 0U; }));
}

TEST_CASE("a short pin holds if the version rises while it is proposed", "[http][pin]") {
  Pinning f;
  f.backend.state.version = {3, 4};
  f.backend.holding = true;
  const auto client = f.begin({Method::put, "/v1/kv/k?ttl=60&pin=true", {}, "v"});
  f.backend.state.version = FakeBackend::newest;
  f.backend.holding = false;
  f.backend.release_one();
  CHECK(f.finish(client)->response->status == 201);
  CHECK(f.is_pinned("k"));
}

// The first attempt may have gone to a server that ignores the header.
TEST_CASE("a pin is no part of a fingerprint, and ttl=keep is", "[http][pin][once]") {
  Pinning f;
  f.backend.remembers_sessions = true;
  f.backend.state.version = {3, 4};
  f.once = "client:1";
  CHECK(f.post("/v1/kv/n?op=incr&ttl=60").body == "1");
  f.backend.state.version = FakeBackend::newest;
  CHECK(f.post("/v1/kv/n?op=incr&ttl=60", GENERATE("true", "false")).body == "1");
  f.once = "client:2";
  CHECK(f.post("/v1/kv/n?ttl=0").status == 200);
  CHECK(f.post("/v1/kv/n?ttl=keep").status == 422);
}

TEST_CASE("the count of writes leaves out ticks and reads", "[http][metrics]") {
  Pinning f;
  f.backend.put("a", "1");
  f.backend.apply({{Kind::erase, "a"}, {Kind::put, "b", "1"}});
  f.backend.apply({});
  f.backend.apply({{Kind::get, "b"}});
  CHECK(f.cache.facts().writes == 2);
}

}  // namespace http_test::pins_cases
