// Catches: a web page that reads, writes or takes over the cluster through the browser of a person
// who can reach it, and a program that is refused because of that.
#include "kvserver/api/browser_policy.hpp"

#include <catch2/catch.hpp>

#include "tests/kvserver/http/server_fixture.hpp"

namespace http_test::browser_policy_cases {
namespace {

using kv::Method;

unsigned verdict(Method method, std::string_view target, const kv::RequestHeaders& headers) {
  try {
    const kv::Route& route = kv::find_route(method, kv::split_target(target)->path);
    check_page({method, target, headers, {}}, route.right, {"kv.example"});
  } catch (const kv::Problem& problem) {
    return to_response(problem, kv::Style::json).status;
  }
  return 200;
}

constexpr std::string_view set = "/set?key=a&value=b";

}  // namespace

TEST_CASE("only names of the node itself are answered", "[http][web-pages]") {
  const auto asked = [](std::string_view host, std::string_view target = "/v1/kv/a") {
    kv::RequestHeaders headers;
    headers.host = host;
    return verdict(Method::get, target, headers);
  };
  for (const char* ours :
       {"localhost", "LOCALHOST:6000", "localhost.:6000", "kv.localhost", "127.0.0.1:6000",
        "10.1.2.3", "[::1]:6000", "kv.example", "KV.Example:80", "server7:6000", ""}) {
    CAPTURE(ours);
    CHECK(asked(ours) == 200);
  }
  for (const char* foreign : {"evil.example", "evil.example:6000", "localhost.evil.example",
                              "127.0.0.1.evil.example", "not-kv.example", "[::1].evil.example",
                              "user@evil.example", "evil.example..", "evil.example..:6000"}) {
    CAPTURE(foreign);
    CHECK(asked(foreign) == 421);
    CHECK(asked(foreign, "/livez") == 200);
  }
  // The target's own host counts, where there is one.
  CHECK(asked("localhost", "http://evil.example/v1/kv/a") == 421);
  CHECK(asked("localhost", "/v1/kv/http://evil.example/") == 200);
  CHECK(verdict(Method::get, set, {}) == 200);  // HTTP/1.0.
}

TEST_CASE("pages of other origins are refused", "[http][web-pages]") {
  struct Row {
    const char* what;
    unsigned status;
    Method method;
    std::string_view target;
    kv::RequestHeaders headers;
  };
  const auto from = [](const char* site, const char* origin, const char* referer = nullptr,
                       const char* agent = nullptr) {
    kv::RequestHeaders headers;
    headers.host = "127.0.0.1:6000";
    if (site != nullptr) headers.fetch_site = site;
    if (origin != nullptr) headers.origin = origin;
    if (referer != nullptr) headers.referer = referer;
    if (agent != nullptr) headers.user_agent = agent;
    return headers;
  };
  const char* const browser = "Mozilla/5.0 (X11; Linux x86_64)";
  const char* const ours = "http://127.0.0.1:6000";
  const Row rows[] = {
      {"curl", 200, Method::get, set, from(nullptr, nullptr, nullptr, "curl/7.88.1")},
      {"a link in a mail", 403, Method::get, set, from("none", nullptr, nullptr, browser)},
      {"one that deletes", 403, Method::get, "/del?key=a", from("none", nullptr, nullptr, browser)},
      {"a typed read", 200, Method::get, "/get?key=a", from("none", nullptr, nullptr, browser)},
      {"the dashboard", 200, Method::put, "/v1/kv/a", from("same-origin", ours, nullptr, browser)},
      {"the same without https", 200, Method::put, "/v1/kv/a", from(nullptr, ours)},
      {"an image", 403, Method::get, set, from("cross-site", nullptr)},
      {"an image on another port", 403, Method::get, set, from("same-site", nullptr)},
      {"a form", 403, Method::post, "/v1/cluster/members", from(nullptr, "https://evil.example")},
      {"a local file", 403, Method::post, "/v1/cluster/members", from(nullptr, "null")},
      {"another port", 403, Method::put, "/v1/kv/a", from(nullptr, "http://127.0.0.1:6001")},
      {"reading", 403, Method::get, "/v1/kv/a", from("cross-site", nullptr)},
      {"a link to data", 403, Method::get, "/v1/status", from("cross-site", nullptr)},
      {"a link to the dashboard", 200, Method::get, "/ui", from("cross-site", nullptr)},
      {"a link to the start page", 200, Method::get, "/", from("cross-site", nullptr)},
      {"an old browser", 403, Method::get, set, from(nullptr, nullptr, "http://evil.example/x")},
      {"our own link", 200, Method::get, set, from(nullptr, nullptr, "http://127.0.0.1:6000/")},
      {"an image without a trace", 403, Method::get, set, from(nullptr, nullptr, nullptr, browser)},
      {"it can read", 200, Method::get, "/get?key=a", from(nullptr, nullptr, nullptr, browser)},
  };
  for (const Row& row : rows) {
    CAPTURE(row.what);
    CHECK(verdict(row.method, row.target, row.headers) == row.status);
  }
  // No beginning of our own origin is ours, however short it is.
  for (std::string part = ours; !part.empty();) {
    part.pop_back();
    CAPTURE(part);
    CHECK(verdict(Method::put, "/v1/kv/a", from(nullptr, part.c_str())) == 403);
    CHECK(verdict(Method::get, set, from(nullptr, nullptr, part.c_str())) == 403);
  }
  CHECK(verdict(Method::put, "/v1/kv/a", from(nullptr, "ab127.0.0.1:6000")) == 403);
}

TEST_CASE("what is refused never reaches the cluster", "[http][web-pages]") {
  ServerFixture f;
  RawClient client = f.client();
  CHECK(client.ask(get("/set?key=a&value=b", "Sec-Fetch-Site: cross-site\r\n")).status == 403);
  CHECK(client.ask("GET /get?key=a HTTP/1.1\r\nHost: evil.example\r\n\r\n").status == 421);
  CHECK(client.ask(put("/v1/kv/a", "b", "Origin: http://evil.example\r\n")).status == 403);
  for (const std::string field : {"Sec-Purpose: prefetch", "Sec-Purpose: prefetch;prerender",
                                  "Purpose: prefetch", "X-moz: prefetch"}) {
    CHECK(client.ask(get("/del?key=a", field + "\r\nSec-Fetch-Site: none\r\n")).status == 403);
  }
  CHECK(f.backend.commands.empty());
  CHECK(client.ask(put("/v1/kv/a", "b", "Origin: http://test\r\n")).status == 201);
}

}  // namespace http_test::browser_policy_cases
