// Writes that are sent again under one Idempotency-Key, over a fake cluster that remembers replies.
#include <catch2/catch.hpp>
#include <chrono>

#include "tests/kvserver/http/service_fixture.hpp"

namespace http_test::repetition_cases {
namespace {

using namespace std::chrono_literals;

struct Write {
  Method method;
  std::string_view target;
  std::string_view body{};
  std::optional<std::string> if_match{};
};

struct Remembering : Fixture {
  explicit Remembering(std::uint32_t version = machine_version) {
    backend.remembers_sessions = true;
    backend.state.version = {std::min(version, raft::newest_library_version), version};
  }

  Response send(const Write& write) { return send_to(*this, write); }
  static Response send_to(Fixture& node, const Write& write) {
    Request request{write.method, write.target, {}, std::string(write.body)};
    request.headers.idempotency_key = "client:1";
    request.headers.if_match = write.if_match;
    return node.serve(std::move(request));
  }
};

constexpr std::string_view reading_batch =
    R"([{"op":"incr","key":"n"},{"op":"get","key":"doc"},{"op":"get","key":"absent"}])";

}  // namespace

// Catches a write that is acknowledged with another one's response, and dropped.
TEST_CASE("another request under a used Idempotency-Key is refused", "[http][once]") {
  const std::vector<Write> writes{
      {Method::put, "/v1/kv/a", "1"},
      {Method::put, "/v1/kv/a", "2"},
      {Method::put, "/v1/kv/b", "1"},
      {Method::put, "/v1/kv/a?ttl=60", "1"},
      {Method::put, "/v1/kv/a?cas=7", "1"},
      {Method::put, "/v1/kv/a", "1", R"("7", "8")"},
      {Method::post, "/v1/kv/a?op=incr"},
      {Method::post, "/v1/kv/a?op=incr&by=2"},
      {Method::post, "/v1/kv/a?op=touch&ttl=60"},
      {Method::delete_, "/v1/kv/a"},
      {Method::get, "/set?key=c&value=1"},
      {Method::get, "/del?key=c"},
      {Method::post, "/v1/batch", R"([{"op":"delete","key":"x"},{"op":"delete","key":"y"}])"},
      {Method::post, "/v1/batch", reading_batch}};
  const std::size_t first = GENERATE_REF(range(std::size_t{0}, writes.size()));
  Remembering f;
  const Response answer = f.send(writes[first]);
  const State state = f.backend.store().state();
  for (std::size_t other = 0; other < writes.size(); ++other) {
    INFO(writes[first].target << ", then " << writes[other].target);
    const Response again = f.send(writes[other]);
    CHECK(again.status == (other == first ? answer.status : 422));
    if (other == first) CHECK(again.body == answer.body);
    if (other != first) CHECK(header(again, "X-KV-Applied") == "no");
  }
  CHECK(f.backend.store().state() == state);
}

TEST_CASE("a retry is the same request however it travels", "[http][once]") {
  Remembering f;
  SECTION("by another route, with another timeout") {
    f.send({Method::put, "/v1/kv/a?ttl=60", "1"});
    CHECK(f.send({Method::get, "/set?value=1&key=a&ttl=1m&timeout=9s"}).status == 200);
  }
  SECTION("with several tags, of which the first attempt has outdated the second") {
    f.backend.put("a", "0");  // 41
    const Write write{Method::put, "/v1/kv/a", "1", R"("7", "41")"};
    CHECK(f.send(write).status == 200);
    CHECK(f.send(write).status == 200);
  }
  SECTION("through a node with another default ttl") {
    const Write write =
        GENERATE(Write{Method::put, "/v1/kv/a", "1"}, Write{Method::post, "/v1/kv/a?op=incr"},
                 Write{Method::post, "/v1/batch", reading_batch});
    Fixture other({}, {.default_ttl = 1h});
    f.send(write);
    Remembering::send_to(other, write);
    const Bytes& here = f.backend.commands.at(0);
    const Bytes& there = other.backend.commands.at(0);
    CHECK(here != there);
    CHECK(fingerprint_in(here.substr(1)).value() == fingerprint_in(there.substr(1)));
  }
}

// Catches an entry that stops every replica: below version 4, `begun` is an unknown kind.
TEST_CASE("below version 4 every write is refused, and reads work", "[http][once][version]") {
  Remembering f(GENERATE(1U, 2U, 3U));
  f.backend.state.version_waits_for = "node 3 is not connected";
  f.backend.put("a", "0");
  for (const Write& write : std::vector<Write>{{Method::put, "/v1/kv/a", "1"},
                                               {Method::post, "/v1/kv/a?op=incr"},
                                               {Method::delete_, "/v1/kv/a"},
                                               {Method::post, "/v1/batch", reading_batch}}) {
    const Response refused = f.send(write);
    CHECK(code(refused) == "version_too_old");
    CHECK_THAT(refused.body, Catch::Contains("node 3"));
  }
  CHECK(f.serve(Method::delete_, "/v1/kv?prefix=a").status == 409);
  CHECK(f.serve(Method::get, "/set?key=a&value=1").status == 409);
  CHECK(f.serve(Method::get, "/v1/kv/a").body == "0");
}

TEST_CASE("a remembered reply holds no value that was read", "[http][once]") {
  Remembering f;
  const std::string value = "secret" + std::string(GENERATE(0U, 500'000U), 'v');
  f.backend.put("doc", value);
  const Write write = GENERATE(Write{Method::post, "/v1/kv/doc?op=touch&ttl=60"},
                               Write{Method::post, "/v1/batch", reading_batch});
  const Response first = f.send(write);
  REQUIRE(first.body.find(value) != std::string::npos);
  CHECK(f.backend.remembered().size() < 64);
  CHECK(f.backend.remembered().find("secret") == std::string::npos);

  CHECK(f.send(write).body == first.body);  // From the key.
  f.backend.apply({{GENERATE(Kind::put, Kind::erase), "doc"}});
  CHECK(f.send(write).body == first.body);  // From the history.
  f.backend.jump(100);
  const Response gone = f.send(write);
  CHECK(gone.status == 410);
  CHECK(code(gone) == "reply_gone");
  CHECK(header(gone, "X-KV-Applied") == "yes");
  CHECK(f.backend.value("n") == (write.body.empty() ? "" : "1"));
}

// Catches a retry that gets the value of another key, or of another entry, from the history.
TEST_CASE("a retry finds its own key among the changes of a batch", "[http][once]") {
  Remembering f;
  f.backend.put("erased", "old");
  f.backend.apply({{Kind::erase, "erased"},
                   {Kind::put, "a", "of a"},
                   {Kind::put, "b", "of b"},
                   {Kind::put, "bb", "of bb"}});
  const std::string key = GENERATE("a", "b", "bb");
  const std::string target = "/v1/kv/" + key + "?op=touch&ttl=600";
  CHECK(f.send({Method::post, target}).body == "of " + key);
  f.backend.put(key, "newer");
  CHECK(f.send({Method::post, target}).body == "of " + key);
}

// Sessions and entries outlive versions of the program: a change of these bytes is a new format.
TEST_CASE("fingerprints and remembered replies keep their bytes", "[http][once]") {
  using namespace std::string_literals;
  Remembering f(4);
  f.backend.put("k", "v");
  f.send({Method::post, "/v1/kv/k?op=touch&ttl=0"});
  const Bytes request = "\x80\xb7\x86\xfb\x25\xf3\xf3\x25\x0a"s;
  const Bytes begun = "\x82\x29\0\0\0\0\0\0\0"s;
  CHECK(f.backend.commands.at(0) ==
        "\x01"s + request + begun + "\x04\0\0\0\0\0\0\0\0\0\x01\0\0\0\0\0k"s);
  CHECK(f.backend.remembered() == request + "\x81\x29\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"s);
}

}  // namespace http_test::repetition_cases
