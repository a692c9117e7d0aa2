// Who may do what with a token. Catches an operation that needs no right, a file that
// others can read, and errors that give a token away.
#include "kvserver/api/tokens.hpp"

#include <sys/stat.h>

#include <catch2/catch.hpp>
#include <fstream>

#include "kvserver/daemon/data_folder.hpp"
#include "tests/kvserver/http/server_fixture.hpp"

namespace http_test::tokens_cases {
namespace {

struct TokenFile {
  explicit TokenFile(const std::string& text, mode_t mode = 0600) {
    std::ofstream(path) << text;
    REQUIRE(::chmod(path.c_str(), mode) == 0);
  }

  const std::unique_ptr<kv::TemporaryFolder> folder = *kv::TemporaryFolder::make();
  const std::string path = folder->path() + "/tokens";
};

std::string bearer(const std::string& token) { return "Authorization: Bearer " + token + "\r\n"; }

}  // namespace

TEST_CASE("an operation needs a token with its right", "[http][tokens][S04][S06]") {
  const TokenFile file("# who may what\nread r-1\n\nwrite w-1\nadmin a-1\nread a-1\n");
  ServerFixture f;
  f.service.set_tokens(*kv::Tokens::read(file.path));
  struct Row {
    std::string request;
    std::array<int, 4> statuses;  ///< Without a token, and for those that read, write, rule.
  };
  const std::string transfer = "POST /v1/cluster/leader?timeout=x HTTP/1.1\r\nHost: t\r\n";
  const Row rows[] = {
      {"GET /v1/kv/k?consistency=stale HTTP/1.1\r\nHost: t\r\n", {401, 404, 404, 404}},
      {"GET /v1/status HTTP/1.1\r\nHost: t\r\n", {401, 200, 200, 200}},
      {"GET /set?key=a&value=b HTTP/1.1\r\nHost: t\r\n", {401, 403, 200, 200}},
      {"GET http://t/set?key=a&value=b HTTP/1.1\r\nHost: t\r\n", {401, 403, 200, 200}},
      {transfer, {401, 403, 403, 400}},
      {"GET /livez HTTP/1.1\r\nHost: t\r\n", {200, 200, 200, 200}},
      {"GET /version HTTP/1.1\r\nHost: t\r\n", {200, 200, 200, 200}},
      {"GET /openapi.json HTTP/1.1\r\nHost: t\r\n", {200, 200, 200, 200}},
      {"GET / HTTP/1.1\r\nHost: t\r\n", {200, 200, 200, 200}},
  };
  const std::string fields[] = {"", bearer("r-1"), "Authorization: bearer w-1\r\n", bearer("a-1")};
  for (const Row& row : rows) {
    for (std::size_t who = 0; who < 4; ++who) {
      INFO(row.request << fields[who]);
      CHECK(f.client().ask(row.request + fields[who] + "\r\n").status == row.statuses[who]);
    }
  }
}

TEST_CASE("a refusal says what to do and nothing about tokens", "[http][tokens][S04]") {
  const TokenFile file("write secret\n");
  ServerFixture f;
  f.service.set_tokens(*kv::Tokens::read(file.path));
  for (const char* wrong : {"secre", "secret2", "SECRET", "", " secret"}) {
    const RawReply refused = f.client().ask(get("/v1/kv/k", bearer(wrong)));
    CHECK(refused.status == 401);
    CHECK(refused.field("WWW-Authenticate") == "Bearer");
    CHECK(refused.body.find("Authorization: Bearer TOKEN") != refused.body.npos);
    CHECK(refused.body.find("secre") == refused.body.npos);
  }
  CHECK(f.client().ask(get("/v1/kv/k", "Authorization: Basic secret\r\n")).status == 401);
  CHECK(f.client().ask(get("/v1/kv/k", bearer("secret") + bearer("x"))).status == 400);
  f.service.set_tokens(nullptr);
  CHECK(f.client().ask(get("/v1/kv/k")).status == 404);
}

TEST_CASE("a file of tokens is used as a whole or not at all", "[http][tokens][S04]") {
  const auto error = [](const std::string& text, mode_t mode = 0600) {
    const TokenFile file(text, mode);
    const auto read = kv::Tokens::read(file.path);
    REQUIRE_FALSE(read);
    CHECK(read.error().detail.find("secret") == std::string::npos);
    return read.error().detail;
  };
  CHECK(error("read secret\n", 0660).find("chmod 600") != std::string::npos);
  CHECK(error("read secret\nrule secret\n").find("line 2") != std::string::npos);
  CHECK(error("secret\n").find("line 1") != std::string::npos);
  CHECK(error("none secret\n").find("line 1") != std::string::npos);
  CHECK(error("read secret secret\n").find("line 1") != std::string::npos);
  CHECK(error("admin secret prefix=a\n").find("line 1") != std::string::npos);
  CHECK(error("read secret prefix=\n").find("line 1") != std::string::npos);
  CHECK(error("# nothing\n").find("no token") != std::string::npos);
  CHECK_FALSE(kv::Tokens::read("/no/such/file"));
}

// Catches a line whose next word takes the place of the token, so that a client can guess it.
TEST_CASE("a line that lacks its token is refused", "[http][tokens]") {
  const std::string line =
      GENERATE("write  prefix=ci/", "write prefix=ci/", "read PREFIX=ci/", "write \"prefix=ci/\"",
               "write prefix=a/ prefix=b/", "admin \"\"", "admin ''", "write \"\" prefix=ci/",
               "admin  #operations", "admin\t\t;operations", "admin #", "admin  #OPS",
               "admin  #Ops@example.com", "admin ${ADMIN_TOKEN}", "admin \"${ADMIN_TOKEN}\"",
               "admin {{token}}", "admin null", "admin None", "admin undefined", "admin <nil>",
               "admin \"null\"", "read TOKEN", "admin <your-token>", "write changeme prefix=ci/",
               "write  prefix=ci/ # builds");
  INFO(line);
  const TokenFile file("admin secret\n" + line + "\n");
  const auto read = kv::Tokens::read(file.path);
  REQUIRE_FALSE(read);
  CHECK_THAT(read.error().detail, Catch::Contains("line 2 lacks its token"));
  CHECK_FALSE(kv::read_token(file.path, kv::Right::admin));
}

TEST_CASE("a token that begins as a comment or a variable is valid, with a warning",
          "[http][tokens]") {
  const std::string token = GENERATE(" #odd", "   #x7Kq", "   #kQzPwXv", " ;odd", " $TOKEN");
  const TokenFile file("admin a-long-enough-secret\nread" + token + "\n");
  const auto tokens = kv::Tokens::read(file.path).value();
  CHECK_NOTHROW(tokens->demand(kv::Right::read, "Bearer" + token.substr(token.rfind(' '))));
  REQUIRE(tokens->warnings().size() == 1);
  CHECK_THAT(tokens->warnings().front(), Catch::Contains("line 2"));
}

TEST_CASE("a token of fewer than 16 bytes is valid, with a warning", "[http][tokens]") {
  const TokenFile file(
      "admin 0123456789abcdef\nanonymous read\nwrite '0123456789abcde'\nread <x7Kq-0123456789>\n");
  const auto tokens = kv::Tokens::read(file.path).value();
  CHECK_NOTHROW(tokens->demand(kv::Right::write, "Bearer 0123456789abcde"));
  REQUIRE(tokens->warnings().size() == 1);
  CHECK_THAT(tokens->warnings().front(), Catch::Contains("line 3") && !Catch::Contains("012345"));
}

TEST_CASE("a prefix or a token that is probably mistyped gets a warning", "[http][tokens]") {
  const std::string rest = GENERATE(" prefix=ci/*", " prefix=ci/,web/", "\xc2\xa0prefix=ci/");
  const TokenFile file("admin a-long-enough-secret\nwrite another-long-secret" + rest + "\n");
  const auto tokens = kv::Tokens::read(file.path).value();
  REQUIRE(tokens->warnings().size() == 1);
  CHECK_THAT(tokens->warnings().front(), Catch::Contains("line 2"));
}

TEST_CASE("clients read without a token only what the file allows to all", "[http][tokens]") {
  const TokenFile file("anonymous read prefix=pub/\nwrite w prefix=own/\n");
  ServerFixture f;
  f.service.set_tokens(kv::Tokens::read(file.path).value());
  const auto status = [&](const std::string& target, const std::string& fields = "") {
    return f.client().ask(get(target, fields)).status;
  };
  CHECK(status("/v1/kv/pub/a") == 404);
  CHECK(status("/v1/kv?prefix=pub/") == 200);
  for (const char* target :
       {"/v1/kv/own/a", "/v1/kv", "/v1/watch", "/set?key=pub/a&value=1", "/v1/snapshot"}) {
    INFO(target);
    CHECK(status(target) == 401);
  }
  CHECK(status("/v1/kv/pub/a", bearer("wrong")) == 401);
  CHECK(status("/v1/kv/pub/a", "Authorization: Basic Og==\r\n") == 401);
  CHECK(status("/v1/kv/pub/a", bearer("w")) == 404);
  CHECK(status("/set?key=pub/a&value=1", bearer("w")) == 403);
  CHECK(f.backend.commands.empty());
  CHECK_FALSE(kv::read_token(TokenFile("anonymous read\n").path, kv::Right::read));
  for (const char* line : {"anonymous write\n", "anonymous admin\n", "anonymous\n"}) {
    CHECK_FALSE(kv::Tokens::read(TokenFile(line).path));
  }
}

TEST_CASE("a claim and its cancellation need the right to write", "[http][tokens]") {
  const TokenFile file("read r\nwrite w prefix=own/\nread w\n");
  ServerFixture f;
  f.service.set_tokens(kv::Tokens::read(file.path).value());
  const auto [target, token, entries] =
      GENERATE(table<std::string, std::string, std::size_t>({{"/v1/kv/own/k", "w", 1},
                                                             {"/v1/kv/own/k", "r", 0},
                                                             {"/v1/kv/k", "w", 0},
                                                             {"/v1/kv?prefix=own/", "w", 1},
                                                             {"/v1/kv?prefix=own/", "r", 0},
                                                             {"/v1/kv?prefix=own", "w", 0},
                                                             {"/v1/kv", "w", 0}}));
  CAPTURE(target, token);
  const RawReply reply =
      f.client().ask(get(target, bearer(token) + "Prefer: claim, cancel-claims\r\n"));
  CHECK(reply.status == (target.starts_with("/v1/kv/") ? 404 : 200));
  CHECK(f.backend.commands.size() == entries);
}

TEST_CASE("only a client that may write a lock gets a place in its queue", "[http][tokens]") {
  const TokenFile file("read r\nwrite w prefix=own/\nread w\n");
  ServerFixture f;
  f.service.set_tokens(kv::Tokens::read(file.path).value());
  const auto has_ticket = [&](const std::string& key, const std::string& token) {
    const RawReply reply = f.client().ask(get("/v1/kv/" + key, bearer(token) + "Prefer: turn\r\n"));
    CHECK(reply.status == 404);
    return reply.has_field("X-KV-Turn");
  };
  CHECK(has_ticket("own/lock", "w"));
  CHECK_FALSE(has_ticket("lock", "w"));
  CHECK_FALSE(has_ticket("own/lock", "r"));
}

// A browser would ask for a password in front of the dashboard's own dialog, and keep it.
TEST_CASE("programs are offered Basic authentication, and browsers are not", "[http][tokens]") {
  const TokenFile file("anonymous read prefix=pub/\nread secret\n");
  ServerFixture f;
  f.service.set_tokens(kv::Tokens::read(file.path).value());
  const std::string target = GENERATE("/v1/kv/k", "/v1/snapshot");
  CHECK_THAT(f.client().ask(get(target)).head,
             Catch::Contains("\r\nWWW-Authenticate: Basic realm="));
  const RawReply refused = f.client().ask(get(target, "User-Agent: Mozilla/5.0\r\n"));
  CHECK(refused.status == 401);
  CHECK_THAT(refused.head, !Catch::Contains("Basic"));
}

TEST_CASE("a file of tokens is read as people save and mount it", "[http][tokens]") {
  const TokenFile file("\xef\xbb\xbfREAD \"quoted\" # whose it is\rread #odd ; note\r",
                       GENERATE(0440U, 0640U, 0444U));
  ServerFixture f;
  f.service.set_tokens(kv::Tokens::read(file.path).value());
  for (const char* token : {"quoted", "\"quoted\"", "#odd"}) {
    CHECK(f.client().ask(get("/v1/kv/k", bearer(token))).status == 404);
  }
  CHECK(f.client().ask(get("/v1/kv/k")).status == 401);
  // user:quoted, and quoted:wrong.
  CHECK(f.client().ask(get("/v1/kv/k", "Authorization: Basic dXNlcjpxdW90ZWQ=\r\n")).status == 404);
  CHECK(f.client().ask(get("/v1/kv/k", "Authorization: Basic cXVvdGVkOndyb25n\r\n")).status == 401);
}

TEST_CASE("a token with a prefix reaches no other key on any route", "[http][tokens]") {
  const TokenFile file("write t prefix=a%2F\nread t prefix=r/\n");
  ServerFixture f;
  f.service.set_tokens(kv::Tokens::read(file.path).value());
  const auto status = [&](const std::string& line, const std::string& body = "") {
    return f.client()
        .ask(line + " HTTP/1.1\r\nHost: t\r\n" + bearer("t") +
             "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body)
        .status;
  };
  for (const char* line :
       {"GET /v1/kv/b", "PUT /v1/kv/r/1", "DELETE /v1/kv/a", "POST /v1/kv/b?op=incr",
        "GET /get?key=b", "GET /set?key=b&value=1", "GET /del?key=b", "GET /v1/kv",
        "GET /v1/kv?prefix=a", "GET /v1/kv?prefix=&count=true", "GET /v1/kv?key=a/1&key=b",
        "DELETE /v1/kv?confirm=all", "DELETE /v1/kv?prefix=r/", "GET /v1/watch",
        "GET /v1/watch?prefix=b", "GET /v1/snapshot"}) {
    INFO(line);
    CHECK(status(line) == 403);
  }
  CHECK(status("POST /v1/batch",
               R"([{"op":"put","key":"a/1","value":""},{"op":"get","key":"b"}])") == 403);
  CHECK(f.backend.commands.empty());
  CHECK(status("PUT /v1/kv/a/1") == 201);
  CHECK(status("GET /v1/kv?key=a/1&key=r/1") == 200);
  CHECK(status("DELETE /v1/kv?prefix=a/") == 200);
}

TEST_CASE("tokens with other prefixes share no Idempotency-Key", "[http][tokens]") {
  const TokenFile file("write a prefix=a\nwrite rotated prefix=a\nwrite b prefix=b\nwrite all\n");
  ServerFixture f;
  f.service.set_tokens(kv::Tokens::read(file.path).value());
  const std::string header = GENERATE("Idempotency-Key: worker:1", "Idempotency-Key: 8e03-4b");
  const auto client_of = [&](const std::string& token, const std::string& key) {
    const std::string head = "PUT /v1/kv/" + key + " HTTP/1.1\r\nHost: t\r\n" + bearer(token);
    REQUIRE(f.client().ask(head + header + "\r\nContent-Length: 0\r\n\r\n").status == 201);
    return f.backend.options.back().session.client;
  };
  const std::string first = client_of("a", "a1");
  CHECK(client_of("rotated", "a2") == first);
  CHECK(client_of("b", "b1") != first);
  CHECK(client_of("all", "a3") != first);
}

// Catches a retry that is executed again because its token has gained a prefix meanwhile.
TEST_CASE("a retry runs once although its token's other prefixes change", "[http][tokens][once]") {
  ServerFixture f;
  f.backend.remembers_sessions = true;
  const auto pay = [&](const std::string& lines, const std::string& once,
                       const std::string& key = "shop/paid") {
    f.service.set_tokens(kv::Tokens::read(TokenFile(lines).path).value());
    return f.client().ask("POST /v1/kv/" + key + "?op=incr HTTP/1.1\r\nHost: t\r\n" + bearer("t") +
                          "Idempotency-Key: " + once + "\r\n\r\n");
  };
  const std::string shop = "write t prefix=shop/\n";
  const std::string carts = "write t prefix=carts/\n";
  SECTION("with an opaque key") {
    for (const auto& lines : {shop + carts, shop, carts + shop, "write t prefix=s\n" + shop}) {
      CHECK(pay(lines, "order-4711").body == "1");
    }
    CHECK(pay(shop, "order-4712").body == "2");
    CHECK(pay(shop + carts, "order-4712").body == "2");
  }
  SECTION("with a client that counts, whose writes all have one session") {
    CHECK(pay(shop + carts, "worker:1").body == "1");
    CHECK(pay(carts + shop, "worker:1").body == "1");
    const std::string name = f.backend.options.back().session.client;
    CHECK(pay(shop + carts, "worker:2", "carts/items").body == "1");
    CHECK(f.backend.options.back().session.client == name);
  }
  SECTION("with one entry for each write") {
    pay(shop + carts, "first");
    pay(shop + carts, "second");
    CHECK(f.backend.commands.size() == 2);
  }
}

TEST_CASE("a revoked token ends its watches and long polls, and no others", "[http][tokens]") {
  ServerFixture f;
  f.service.set_tokens(kv::Tokens::read(TokenFile("read kept\nread leaked\n").path).value());
  RawClient kept = f.client();
  RawClient leaked = f.client();
  RawClient polling = f.client();
  kept.send(get("/v1/watch", bearer("kept")));
  leaked.send(get("/v1/watch", bearer("leaked")));
  polling.send(get("/v1/kv/k?index=40", bearer("leaked")));
  REQUIRE(f.run_until([&] { return f.cache.facts().watchers == 3; }));
  const std::string rest = GENERATE("", "read leaked prefix=other\n");
  f.service.set_tokens(kv::Tokens::read(TokenFile("read kept\n" + rest).path).value());
  REQUIRE(f.run_until([&] { return f.cache.facts().watchers == 2; }));
  f.backend.put("k", "new secret");
  const RawReply polled = polling.ask("");
  CHECK(polled.status == (rest.empty() ? 401 : 403));
  CHECK(f.cache.facts().watchers == 1);
}

// One file often serves as --token-file and as --join-token-file.
TEST_CASE("a node shows a token that has the right", "[http][tokens]") {
  const auto token = [](const std::string& text) {
    return kv::read_token(TokenFile(text, 0600).path, kv::Right::admin);
  };
  CHECK(token("secret\n").value() == "secret");
  CHECK(token("admin old\nadmin secret\n# rotated\nread other\n").value() == "secret");
  // Release c412ef1 knows such a token only with its quotes.
  CHECK(token("admin \"secret\"\n").value() == "\"secret\"");
  CHECK(token("write secret\n").error().detail.find("the role admin") != std::string::npos);
  CHECK_FALSE(token(" \n# nothing\n"));
  CHECK_FALSE(token("null\n"));
}

}  // namespace http_test::tokens_cases
