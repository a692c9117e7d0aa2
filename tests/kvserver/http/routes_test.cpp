// What requests mean: the commands and reads that they become, and what is refused. Catches routes
// that guess: ignored parameters, keys that are not bytes, conditions that are dropped.
#include "kvserver/api/routes.hpp"

#include <catch2/catch.hpp>
#include <fstream>
#include <set>
#include <sstream>

#include "kvserver/api/help.hpp"
#include "tests/kvserver/http/service_fixture.hpp"

namespace http_test::routes_cases {
namespace {

class Routes : public Fixture {
 public:
  using Fixture::Fixture;

  /// The command that a request becomes; empty if it is refused.
  Command command(const Request& request) {
    backend.commands.clear();
    const Response response = serve(request);
    INFO(request.target << ": " << response.status << " " << response.body);
    if (backend.commands.empty()) return {};
    bytes_ = backend.commands.front();
    Command command = *decode_command(bytes_);
    for (Operation& operation : command) {  // No case here asks for a pin.
      CHECK(operation.pin == (is_short_ttl(operation.ttl) ? Pin::by_default : Pin::if_short));
      operation.pin = Pin::if_short;
    }
    return command;
  }
  Command command(Method method, std::string_view target, std::string_view body = {}) {
    return command(Request{method, target, {}, std::string(body)});
  }
  unsigned status(std::string_view target) { return serve(Method::get, target).status; }

 private:
  Bytes bytes_;  // Which the last command is a view of.
};

constexpr auto second = std::chrono::seconds(1);

/// The table in docs/server/http-api.md.
std::string routes_in_markdown() {
  std::string table = "| methods | route | parameters | meaning |\n|---|---|---|---|\n";
  for (const Route& route : routes()) {
    table.append("| ").append(route.methods).append(" | `").append(route.path).append("` | ");
    std::istringstream names{std::string(route.parameters)};
    for (std::string name; names >> name;) {
      std::erase(name, '*');
      table.append("`").append(name).append("` ");
    }
    table.append("| ").append(route.summary).append(" |\n");
  }
  return table;
}

}  // namespace

TEST_CASE("the plain routes write, read and delete", "[http][routes]") {
  Routes f;
  CHECK(f.command(Method::get, "/set?key=test1&value=write+to%20leader") ==
        Command{{Kind::put, "test1", "write to leader"}});
  CHECK(f.backend.options.back().deadline == 5 * second);
  CHECK(f.backend.options.back().session.client.empty());
  CHECK(f.command(Method::get, "/set?key=a&value=1&ttl=90") ==
        Command{{Kind::put, "a", "1", Always{}, 90 * second}});
  const Response got = f.serve(Method::get, "/get?key=a");
  CHECK(got.body == "1\n");
  CHECK(header(got, "X-KV-TTL") == "90");
  CHECK(f.command(Method::get, "/del?key=a") == Command{{Kind::erase, "a"}});
  CHECK(f.serve(Method::get, "/del?key=a").body == "ok\n");
  CHECK(f.status("/get?key=a") == 404);
  const Response unquoted = f.serve(Method::get, "/set?key=a");
  CHECK(unquoted.status == 400);
  CHECK(unquoted.body.find("put the URL in quotes") != std::string::npos);
}

TEST_CASE("keys in a path are bytes", "[http][routes][K01][K02][K05]") {
  Routes f;
  const std::pair<const char*, std::string> rows[] = {
      {"/v1/kv/a", "a"},
      {"/v1/kv/%61", "a"},
      {"/v1/kv/../../etc/passwd", "../../etc/passwd"},
      {"/v1/kv/%2e%2e%2fx", "../x"},
      {"/v1/kv//", "/"},
      {"/v1/kv/./", "./"},
      {"/v1/kv/a\\b", "a\\b"},
      {"/v1/kv/a+b", "a+b"},
      {"/v1/kv/a%2Fb", "a/b"},
      {"/v1/kv/%2561", "%61"},
      {"/v1/kv/%00%80%FF", std::string("\0\x80\xff", 3)},
      {"http://localhost/v1/kv/a", "a"}};
  for (const auto& [target, key] : rows) {
    INFO(target);
    CHECK(f.command(Method::put, target) == Command{{Kind::put, key}});
  }
}

TEST_CASE("keys have one byte to four kibibytes", "[http][routes][K03]") {
  Routes f;
  CHECK(f.status("/v1/kv/" + std::string(4096, 'k')) == 404);
  CHECK(f.status("/v1/kv/" + std::string(4097, 'k')) == 414);
  CHECK(f.status("/v1/kv/") == 400);
  CHECK(f.status("/get?key=") == 400);
  CHECK(f.status("/get") == 400);
  CHECK(f.status("/get?key=" + std::string(4097, 'k')) == 414);
}

TEST_CASE("values have no byte too many", "[http][routes][K04]") {
  RouteLimits limits;
  limits.value_bytes_max = 256;
  Routes f(limits);
  std::string value;
  for (int byte = 0; byte < 256; ++byte) value.push_back(static_cast<char>(byte));
  CHECK(f.command(Method::put, "/v1/kv/k", value) == Command{{Kind::put, "k", value}});
  CHECK(f.command(Method::post, "/v1/kv/k", "") == Command{{Kind::put, "k", ""}});
  CHECK(f.serve(Method::put, "/v1/kv/k", value + "x").status == 413);
  CHECK(f.status("/set?key=k&value=" + std::string(257, 'v')) == 413);
  const std::string large = R"([{"op":"put","key":"k","value":")" + std::string(257, 'v') + "\"}]";
  CHECK(f.serve(Method::post, "/v1/batch", large).status == 413);
}

TEST_CASE("conditions on writes", "[http][routes][K08]") {
  struct Row {
    const char* target;
    std::optional<std::string_view> if_match;
    std::optional<std::string_view> if_none_match;
    std::optional<Condition> condition;  // Absent: refused with 400.
  };
  const Row rows[] = {
      {"/v1/kv/k", {}, {}, Always{}},
      {"/v1/kv/k", "\"17\"", {}, Unchanged{{17}}},
      {"/v1/kv/k", " \"17\" ", {}, Unchanged{{17}}},
      {"/v1/kv/k", "*", {}, Exists{}},
      {"/v1/kv/k?cas=17", {}, {}, Unchanged{{17}}},
      {"/v1/kv/k?cas=0", {}, {}, Unchanged{{0}}},
      {"/v1/kv/k", {}, "*", Unchanged{{0}}},
      {"/v1/kv/k", {}, "\"17\"", {}},
      {"/v1/kv/k", "W/\"17\"", {}, Unchanged{{17}}},  // What a proxy that compresses makes of it.
      {"/v1/kv/k", "17", {}, {}},
      {"/v1/kv/k", "\"\"", {}, {}},
      {"/v1/kv/k", "\"0\"", {}, {}},
      {"/v1/kv/k", "\"1\", \"2\"", {}, Unchanged{{1}}},
      {"/v1/kv/k", "\"18446744073709551616\"", {}, {}},
      {"/v1/kv/k", "", {}, {}},
      {"/v1/kv/k?cas=-1", {}, {}, {}},
      {"/v1/kv/k?cas=18446744073709551616", {}, {}, {}},
      {"/v1/kv/k?cas=1", "\"1\"", {}, {}},
  };
  Routes f;
  for (const Row& row : rows) {
    INFO(row.target << " If-Match: " << row.if_match.value_or("none"));
    Request request{Method::put, row.target, {}, "v"};
    request.headers.if_match = row.if_match;
    request.headers.if_none_match = row.if_none_match;
    const Condition condition = row.condition.value_or(Always{});
    const auto expected = [&](Kind kind, BytesView value) {
      return row.condition ? Command{{kind, "k", value, condition}} : Command{};
    };
    CHECK(f.command(request) == expected(Kind::put, "v"));
    request.method = Method::delete_;
    request.body.clear();
    CHECK(f.command(request) == expected(Kind::erase, ""));
    if (!row.condition) CHECK(code(f.serve(request)) == "bad_request");
  }
}

// Catches: a write that was meant for one state of the cluster, and happens in any.
TEST_CASE("a condition that would be ignored is refused", "[http][routes]") {
  Routes f;
  const Request requests[] = {
      {Method::post, "/v1/batch", {}, R"([{"op":"put","key":"k","value":"v","cas":5}])"},
      {Method::delete_, "/v1/kv?prefix=k", {}, ""},
      {Method::post, "/v1/cluster/members", {}, R"({"id":4,"raft":"h:1","http":"h:2"})"},
      {Method::delete_, "/v1/cluster/members/2", {}, ""},
      {Method::post, "/v1/cluster/leader", {}, ""}};
  for (Request request : requests) {
    INFO(request.target);
    request.headers.if_match = "\"5\", \"7\"";
    CHECK(f.serve(request).status == 400);
  }
  CHECK(f.backend.commands.empty());
}

TEST_CASE("a time to live is in seconds or has a unit", "[http][routes][ttl]") {
  Routes f;
  const std::pair<const char*, raft::Duration> rows[] = {
      {"60", 60 * second},   {"500ms", std::chrono::milliseconds(500)},
      {"5m", 300 * second},  {"1d", 86'400 * second},
      {"60.0", 60 * second}, {"0", {}}};
  for (const auto& [text, ttl] : rows) {
    const std::string target = "/v1/kv/k?ttl=" + std::string(text);
    CHECK(f.command(Method::put, target, "v") == Command{{Kind::put, "k", "v", Always{}, ttl}});
  }
  for (const char* text : {"", "-1", "1M", "60x", "99999999999", "900000h"}) {
    CHECK(f.serve(Method::put, "/v1/kv/k?ttl=" + std::string(text), "v").status == 400);
  }
}

TEST_CASE("writes that name no time to live get the default one", "[http][routes][ttl]") {
  CacheLimits limits;
  limits.default_ttl = 600 * second;
  Routes f({}, limits);
  const auto ttl = [&](Method method, std::string_view target, std::string_view body = {}) {
    return f.command(method, target, body).at(0).ttl / second;
  };
  CHECK(ttl(Method::put, "/v1/kv/k") == 600);
  CHECK(ttl(Method::get, "/set?key=k&value=v") == 600);
  CHECK(ttl(Method::post, "/v1/kv/n?op=incr") == 600);
  CHECK(ttl(Method::post, "/v1/batch", R"([{"op":"put","key":"k","value":""}])") == 600);
  CHECK(ttl(Method::post, "/v1/batch", R"([{"op":"incr","key":"n"}])") == 600);
  CHECK(ttl(Method::post, "/v1/batch", R"([{"op":"incr","key":"n","ttl":0}])") == 0);
  CHECK(ttl(Method::put, "/v1/kv/k?ttl=0") == 0);
  CHECK(ttl(Method::put, "/v1/kv/k?ttl=5") == 5);
  CHECK(header(f.serve(Method::put, "/v1/kv/k"), "X-KV-TTL") == "600");
}

TEST_CASE("a POST counts, touches or writes", "[http][routes]") {
  Routes f;
  const auto post = [&](const std::string& query) {
    return f.command(Method::post, "/v1/kv/k?" + query);
  };
  CHECK(post("ttl=1") == Command{{Kind::put, "k", "", Always{}, second}});
  CHECK(post("op=incr") == Command{{Kind::increment, "k", "1"}});
  CHECK(post("op=incr&by=-5&ttl=60&cas=0") ==
        Command{{Kind::increment, "k", "-5", Unchanged{{0}}, 60 * second}});
  CHECK(post("op=touch&ttl=60") == Command{{Kind::touch, "k", "", Always{}, 60 * second}});
  for (const char* query :
       {"op=append", "op=incr&by=x", "op=incr&by=", "op=touch", "by=5", "op=touch&ttl=1&by=5"}) {
    INFO(query);
    CHECK(post(query).empty());
  }
}

TEST_CASE("a batch is an array of operations", "[http][routes][batch]") {
  Routes f;
  const auto post = [&](std::string_view body) {
    return f.command(Method::post, "/v1/batch", body);
  };
  CHECK(
      post(R"([{"op":"put","key":"a","value":"1","ttl":60,"cas":0},
                 {"op":"put","key_base64":"gA==","value_base64":"/wA=","ttl":"500ms"},
                 {"op":"delete","key":"c","cas":7}, {"op":"incr","key":"d"},
                 {"op":"incr","key":"e","by":-2}, {"op":"touch","key":"f","ttl":0},
                 {"op":"get","key":"g"}])") ==
      Command{{Kind::put, "a", "1", Unchanged{{0}}, 60 * second},
              {Kind::put, "\x80", BytesView("\xff\0", 2), Always{}, std::chrono::milliseconds(500)},
              {Kind::erase, "c", "", Unchanged{{7}}},
              {Kind::increment, "d", "1"},
              {Kind::increment, "e", "-2"},
              {Kind::touch, "f"},
              {Kind::get, "g"}});
  std::string many = "[";
  for (int i = 0; i < 129; ++i) many += R"({"op":"get","key":")" + std::to_string(i) + "\"},";
  many.back() = ']';
  for (const std::string& bad :
       {std::string(),
        std::string("[]"),
        std::string("{}"),
        std::string("[1]"),
        many,
        std::string(R"([{"op":"put","key":"a"}])"),
        std::string(R"([{"op":"get"}])"),
        std::string(R"([{"op":"get","key":""}])"),
        std::string(R"([{"op":"set","key":"a"}])"),
        std::string(R"([{"op":"get","key":"a","value":"1"}])"),
        std::string(R"([{"op":"get","key":"a","vaule":"1"}])"),
        std::string(R"([{"op":"get","key":"a"},{"op":"get","key":"a"}])"),
        std::string(R"([{"op":"put","key":"a","value":"1","ttl":true}])"),
        std::string(R"([{"op":"put","key":"a","value_base64":"!!!!"}])"),
        std::string(R"([{"op":"put","key":"a","value_base64":"    YWJj"}])"),
        std::string(R"([{"op":"put","key":"a","value_base64":"YWJj    "}])"),
        std::string(R"([{"op":"put","key":"a","value_base64":"YW j"}])"),
        std::string(R"([{"op":"incr","key":"a","by":"x"}])"),
        std::string(R"([{"op":"incr","key":"a","by":1.5}])"),
        std::string(R"([{"op":"incr","key":"a","value":5}])"),
        std::string(R"([{"op":"get","key":"a","ttl":60}])"),
        std::string(R"([{"op":"delete","key":"a","ttl":60}])"),
        std::string(R"([{"op":"delete","key":"a","cas":null}])"),
        std::string(R"([{"op":"put","key":"a","value":"1","cas":-1}])")}) {
    INFO(bad.substr(0, 100));
    CHECK(post(bad).empty());
  }
}

// Names that fall into one place of a table cost the square of their number.
TEST_CASE("a body with more values than any request has is not even read", "[http][routes]") {
  Routes f;
  std::string body = "[{\"op\":\"get\",\"key\":\",,,\\\",\"}";
  const std::string operations = body + "]";
  CHECK(f.command(Method::post, "/v1/batch", operations).size() == 1);
  for (int i = 0; i < 1100; ++i) body += ",0";
  const Response refused = f.serve(Method::post, "/v1/batch", body + "]");
  CHECK(refused.status == 400);
  CHECK(refused.body.find("too many values") != std::string::npos);
}

TEST_CASE("commas count only behind the quote that ends a string", "[http][routes]") {
  Routes f;
  const auto is_too_many = [&](const std::string& beginning) {
    const Response refused = f.serve(Method::post, "/v1/batch", beginning + std::string(1100, ','));
    return refused.body.find("too many values") != std::string::npos;
  };
  for (const char* ended : {R"("")", R"("\\")", R"("\"")", R"("a\\\\")"}) CHECK(is_too_many(ended));
  for (const char* open : {R"(")", R"("\")", R"("\\\")", R"(""")"}) CHECK_FALSE(is_too_many(open));
}

TEST_CASE("usual spellings mean the same as the clean ones", "[http][routes]") {
  Routes f;
  CHECK(f.command(
            Method::post, "/v1/batch",
            "\xef\xbb\xbf"
            R"([{"op":"PUT","key":"a","value_base64":"_-8","ttl":60.0,"cas":"0"},)"
            R"({"op":"incr","key":"n","by":2.0,"ttl":null},{"op":"touch","key":"t","ttl":0.5}])") ==
        Command{{Kind::put, "a", "\xff\xef", Unchanged{{0}}, 60 * second},
                {Kind::increment, "n", "2"},
                {Kind::touch, "t", "", Always{}, std::chrono::milliseconds(500)}});
  const std::string keys = f.serve(Method::get, "/v1/kv?keys=true").body;
  for (const char* target :
       {"/v1/kv?keys", "/v1/kv?keys=True", "/v1/kv?keys=1&timeout=5&consistency=Stale"}) {
    CHECK(f.serve(Method::get, target).body == keys);
  }
  CHECK(f.status("/ui/") == 200);
  CHECK_THAT(f.serve(Method::post, "/v1/batch", R"([{"op" "put"}])").body,
             Catch::Contains("at byte 7"));
}

TEST_CASE("no part of a write is dropped in silence", "[http][routes]") {
  Routes f;
  for (const char* target :
       {"/v1/kv/n?op=incr", "/v1/kv/n?op=touch&ttl=1", "/set?key=a&value=b", "/del?key=a"}) {
    CHECK(f.serve(Method::post, target, "ttl=60").status == 400);
  }
  CHECK(f.serve(Method::delete_, "/v1/kv/a", "x").status == 400);
  CHECK(f.serve(Method::delete_, "/v1/kv?prefix=a", "x").status == 400);
  Request put{Method::put, "/v1/kv/a", {}, "tail"};
  put.headers.content_range = "bytes 6-9/10";
  CHECK(f.serve(put).status == 400);
  put.headers.content_range.reset();
  put.headers.ttl = "60";
  CHECK(f.serve({Method::put, "/v1/kv/a?ttl=5", put.headers, "v"}).status == 400);
  CHECK(f.serve({Method::post, "/v1/batch", put.headers, R"([{"op":"put","key":"a","value":""}])"})
            .status == 400);
  CHECK(f.backend.commands.empty());
  CHECK(f.command(put) == Command{{Kind::put, "a", "tail", Always{}, 60 * second}});
}

TEST_CASE("a read heeds If-Match", "[http][routes]") {
  Routes f;
  f.backend.put("k", "v");  // 41
  Request get{Method::get, "/v1/kv/k", {}, {}};
  for (const auto& [tags, status] :
       {std::pair{R"("7", "41")", 200U}, {"*", 200U}, {R"("7")", 412U}}) {
    get.headers.if_match = tags;
    CHECK(f.serve(get).status == status);
  }
}

TEST_CASE("an empty JSON body counts as no body", "[http][routes]") {
  Routes f;
  CHECK(f.serve({Method::post, "/set?key=a&value=1", {}, GENERATE("{}", "null")}).status == 200);
  CHECK(f.serve({Method::post, "/set?key=a&value=1", {}, R"({"ttl":5})"}).status == 400);
}

TEST_CASE("Idempotency-Key is a client and a number, or any other text", "[http][routes]") {
  Routes f;
  Request put{Method::put, "/v1/kv/k", {}, "v"};
  put.headers.idempotency_key = "urn:me:12";
  CHECK(f.serve(put).status == 201);
  CHECK(f.backend.options.back().session.client == "urn:me");
  CHECK(f.backend.options.back().session.sequence == 12);
  put.headers.idempotency_key = "me:9223372036854775807";
  CHECK(f.serve(put).status == 200);
  const auto session = [&](std::string_view key) {
    put.headers.idempotency_key = key;
    CHECK(f.serve(put).status == 200);
    const raft::Session& sent = f.backend.options.back().session;
    CHECK(sent.client.size() <= 64);
    return sent.client + " " + std::to_string(sent.sequence);
  };
  CHECK(session("8e03-4b") == session(R"("8e03-4b")"));
  std::set<std::string> sessions;
  for (const char* key : {"job", "job:1", R"("job:1")", "job:0", "job:2", R"("job:2")"}) {
    CHECK(sessions.insert(session(key)).second);
  }
  CHECK(session(R"("order:4711")").ends_with(" " + std::to_string(raft::Session::single_number)));
  const std::string long_name(200, 'c');
  CHECK(session(long_name + ":2") != session(long_name + ":3"));
  CHECK(session(long_name) == session('"' + long_name + '"'));
  for (const char* empty : {"", R"("")"}) {
    put.headers.idempotency_key = empty;
    CHECK(code(f.serve(put)) == "bad_request");
  }
}

// Whatever follows on such a connection is not for this server either.
TEST_CASE("a target that is no path is refused and the connection closed", "[http][routes][H10]") {
  Routes f;
  for (const char* target : {"*", "host:80", "ftp://host/v1/kv/k", "v1/kv/k", "http:///x"}) {
    INFO(target);
    const Response refused = f.serve(Method::get, target);
    CHECK(refused.status == 400);
    CHECK(refused.close);
  }
  CHECK(f.serve(Method::get, "/v1/kv/a#b").body.find("%23") != std::string::npos);
}

// Answering as if a parameter were not there would promise something else than was asked for.
TEST_CASE("unknown, repeated and malformed parameters are refused", "[http][routes]") {
  Routes f;
  for (const char* target : {"/v1/kv/k?consistancy=stale",
                             "/v1/kv/k?consistency=strong",
                             "/v1/kv/k?timeout=5x",
                             "/v1/kv/k?timeout=0s",
                             "/v1/kv/k?timeout=9h",
                             "/v1/kv/k?timeout=1s&timeout=2s",
                             "/v1/kv/k?timeout=%zz",
                             "/v1/kv/%zz",
                             "/set?value=v",
                             "/get?k=v",
                             "/set?key=k&value=v&ttl=5y",
                             "/v1/status?x=1",
                             "/v1/kv/k?forward=never",
                             "/v1/kv?limit=0",
                             "/v1/kv?limit=10001",
                             "/v1/kv?limit=x",
                             "/v1/kv?after=zz",
                             "/v1/kv?after=616",
                             "/v1/kv?keys=some",
                             "/v1/kv?count=true&keys=true",
                             "/v1/kv?count=true&limit=3",
                             "/v1/kv?reverse=2",
                             "/v1/kv?key=a&prefix=b",
                             "/v1/kv?key=a&key="}) {
    INFO(target);
    CHECK(f.status(target) == 400);
  }
  CHECK(f.status("/v1/kv?prefix=" + std::string(4097, 'p')) == 414);
  CHECK(f.serve(Method::get, "/get?key=k&x=\r\n").body.find('\r') == std::string::npos);
  CHECK(f.serve(Method::get, "/set?key=k&value=100%").body.find("value=100%") != std::string::npos);
  CHECK(f.status("/v1/kv?key*=a") == 400);
  CHECK(f.status("/v1/kv?limit%20keys=a") == 400);
  CHECK(f.serve(Method::get, "/get?key=a&key=b").body.find("parameter key occurs twice") !=
        std::string::npos);
  std::string many = "/v1/kv?key=k";
  for (int i = 0; i < 128; ++i) many += "&key=" + std::to_string(i);
  CHECK(f.serve(Method::get, many).body.find("at most 128") != std::string::npos);
}

TEST_CASE("a prefix is deleted only if it is meant", "[http][routes]") {
  Routes f;
  CHECK(f.command(Method::delete_, "/v1/kv?prefix=a%2F") == Command{{Kind::erase_prefix, "a/"}});
  CHECK(f.command(Method::delete_, "/v1/kv").empty());
  CHECK(f.command(Method::delete_, "/v1/kv?prefix=&confirm=yes").empty());
  CHECK(f.command(Method::delete_, "/v1/kv?confirm=ALL") == Command{{Kind::erase_prefix}});
  CHECK(f.command(Method::delete_, "/v1/kv?confirm=all") == Command{{Kind::erase_prefix}});
}

TEST_CASE("wrong methods are told the right ones", "[http][routes][H09]") {
  struct Row {
    Method method;
    const char* target;
    const char* allow;
  };
  const Row rows[] = {{Method::other, "/v1/kv/k", "GET, HEAD, PUT, POST, DELETE, OPTIONS"},
                      {Method::delete_, "/set?key=k&value=v", "GET, POST, PUT, OPTIONS"},
                      {Method::get, "/v1/cluster/join", "POST, OPTIONS"},
                      {Method::get, "/v1/cluster/members", "POST, PUT, OPTIONS"},
                      {Method::get, "/v1/cluster/members/4", "DELETE, OPTIONS"},
                      {Method::put, "/v1/cluster/leader", "GET, HEAD, POST, OPTIONS"},
                      {Method::post, "/metrics", "GET, HEAD, OPTIONS"}};
  Routes f;
  for (const Row& row : rows) {
    INFO(row.target);
    const Response refused = f.serve(row.method, row.target);
    CHECK(refused.status == 405);
    CHECK(header(refused, "Allow") == row.allow);
    const Response options = f.serve(Method::options, row.target);
    CHECK(options.status == 204);
    CHECK(header(options, "Allow") == row.allow);
  }
  CHECK(f.serve(Method::options, "*").status == 204);
  CHECK(f.status("/nowhere") == 404);
  CHECK(f.status("/v1/kvs") == 404);
}

TEST_CASE("encoded values are not stored", "[http][routes][H14]") {
  Routes f;
  Request put{Method::put, "/v1/kv/k", {}, "v"};
  put.headers.content_encoding = "gzip";
  CHECK(f.serve(put).status == 415);
  put.headers.content_encoding = "identity";
  CHECK(f.serve(put).status == 201);
}

TEST_CASE("members come as JSON", "[http][routes]") {
  Routes f;
  const auto post = [&](std::string_view body) {
    return f.serve(Method::post, "/v1/cluster/members?timeout=20s", body);
  };
  CHECK(post(R"({"id":4,"raft":"127.0.0.1:7003","http":"127.0.0.1:6003"})").status == 201);
  REQUIRE(f.backend.added.size() == 1);
  CHECK(f.backend.added[0].id == raft::NodeId{4});
  CHECK(f.backend.added[0].address == "127.0.0.1:7003");
  CHECK(f.backend.added[0].attributes == "127.0.0.1:6003");
  CHECK(f.backend.added[0].role == raft::Role::learner);
  CHECK(f.backend.added[0].promote);
  CHECK(post(R"({"id":4,"raft":"h:1","http":"h:2","role":"learner"})").status == 201);
  CHECK_FALSE(f.backend.added[1].promote);
  for (const char* bad :
       {"", "{", "[]", "{}", R"({"id":0,"raft":"h:1","http":"h:2"})",
        R"({"id":-1,"raft":"h:1","http":"h:2"})", R"({"id":"x","raft":"h:1","http":"h:2"})",
        R"({"id":4,"raft":"h","http":"h:2"})", R"({"id":4,"raft":"h:1"})",
        R"({"id":4,"raft":"h:1","http":"h:2\r\nX: y"})",
        R"({"id":4,"raft":"h:1","http":"h:2","role":"king"})",
        R"({"id":1e30,"raft":"h:1","http":"h:2"})", R"({"id":4.5,"raft":"h:1","http":"h:2"})",
        R"({"id":4,"raft":"h:1","http":"h:2","rolle":"learner"})", "[[[[[[[[[[]]]]]]]]]]"}) {
    INFO(bad);
    CHECK(code(post(bad)) == "bad_request");
  }
  CHECK(f.backend.added.size() == 2);
  CHECK(f.serve(Method::delete_, "/v1/cluster/members/0").status == 400);
  CHECK(f.serve(Method::delete_, "/v1/cluster/members/x").status == 400);
  CHECK(f.serve(Method::post, "/v1/cluster/leader", R"({"too":2})").status == 400);
}

TEST_CASE("a member's fields are read as those of a batch are", "[http][routes]") {
  const auto [role, votes] = GENERATE(table<std::string, bool>(
      {{R"("Voter")", true}, {R"(" voter ")", true}, {"null", true}, {R"("LEARNER")", false}}));
  Routes f;
  f.serve(Method::post, "/v1/cluster/members",
          R"({"id":4,"raft":" 127.0.0.1:7003","http":"127.0.0.1:6003 ","role":)" + role + "}");
  REQUIRE(f.backend.added.size() == 1);
  CHECK(f.backend.added.front().promote == votes);
  CHECK(f.backend.added.front().address == "127.0.0.1:7003");
}

TEST_CASE("a body with a field twice, or in another encoding, is refused with the reason",
          "[http][routes]") {
  Routes f;
  const auto answer = [&](std::string_view body) {
    return f.serve(Method::post, "/v1/batch", body).body;
  };
  CHECK_THAT(answer(R"([{"op":"put","key":"a","value":"1","key":"b"}])"), Catch::Contains("twice"));
  CHECK_THAT(answer("[{\"op\":\"get\",\"key\":\"\xe4\"}]"), Catch::Contains("UTF-8"));
  CHECK_THAT(answer({"[\0{\0}\0]\0", 8}), Catch::Contains("UTF-8"));
  CHECK(f.backend.commands.empty());
  CHECK_THAT(answer(R"([{"op":"put","key":"a:\":","value":"{\"b\":1}"}])"),
             Catch::Contains("created"));
}

TEST_CASE("all integers of the OpenAPI document have 64 bits", "[http][routes][table]") {
  const std::string document = Routes().serve(Method::get, "/openapi.json").body;
  const std::string integer = R"("type":"integer")";
  REQUIRE(document.find(integer) != document.npos);
  for (std::size_t at = 0; (at = document.find(integer, at)) != document.npos;) {
    at += integer.size();
    CHECK(document.substr(at, 17) == R"(,"format":"int64")");
  }
}

TEST_CASE("browsers get the dashboard, and may ask no other origin but whether it lives",
          "[http][routes][ui]") {
  Fixture f;
  auto membership = std::make_shared<raft::Membership>();
  membership->members.emplace_back().attributes = "10.0.0.2:6000";
  f.backend.state.membership = {{5}, std::move(membership)};
  Request request{Method::get, "/", {}, {}};
  request.headers.accept = "*/*";
  CHECK(f.serve(request).status == 200);
  request.headers.accept = "text/html,application/xhtml+xml";
  const Response sent_on = f.serve(request);
  CHECK(sent_on.status == 302);
  CHECK(header(sent_on, "Location") == "ui");

  const Response page = f.serve(Method::get, "/ui");
  CHECK(page.content_type == "text/html; charset=utf-8");
  const std::string policy = header(page, "Content-Security-Policy");
  CHECK_THAT(policy, Catch::StartsWith("default-src 'none'; script-src 'sha256-"));
  CHECK_THAT(policy, Catch::EndsWith("connect-src 'self' *:*/livez"));
}

TEST_CASE("the OpenAPI document has bodies, schemas and security", "[http][routes][table]") {
  const std::string text = openapi();
  const auto document = boost::json::parse(text);
  const auto& put = document.at("paths").at("/v1/kv/{key}").at("put");
  CHECK(put.at("requestBody").at("content").as_object().contains("application/octet-stream"));
  CHECK(put.at("responses").as_object().contains("201"));
  CHECK(put.at("security").at(1).as_object().contains("bearer"));
  const std::string reference = "#/components/schemas/";
  for (auto at = text.find(reference); at != text.npos; at = text.find(reference, at)) {
    at += reference.size();
    const std::string name = text.substr(at, text.find('"', at) - at);
    INFO(name);
    CHECK(document.at("components").at("schemas").as_object().contains(name));
  }
}

// The table is what all the rest is made from.
TEST_CASE("every operation is told to people and programs", "[http][routes][table]") {
  Routes f;
  const std::string help = f.serve(Method::get, "/").body;
  const auto document = f.serve(Method::get, "/openapi.json");
  const auto paths = boost::json::parse(document.body).at("paths").as_object();
  std::set<std::string> known;
  for (const Parameter& parameter : parameters()) known.emplace(parameter.name);
  for (const Route& route : routes()) {
    INFO(route.path);
    CHECK(help.find(route.path) != std::string::npos);
    CHECK(paths.contains(boost::json::string_view(route.path.data(), route.path.size())));
    std::istringstream names{std::string(route.parameters)};
    for (std::string name; names >> name;) {
      std::erase(name, '*');
      CHECK(known.contains(name));
    }
  }
  std::ifstream file(HTTP_API_DOCUMENT);
  const std::string text{std::istreambuf_iterator<char>(file), {}};
  INFO("docs/server/http-api.md has to say:\n" << routes_in_markdown());
  CHECK(text.find(routes_in_markdown()) != std::string::npos);
}

}  // namespace http_test::routes_cases
