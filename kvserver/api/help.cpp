#include "kvserver/api/help.hpp"

#include <vector>

#include "kvserver/api/handlers.hpp"

namespace kv {
namespace {

// "/v1/kv/{key}?ttl=&cas="
std::string usage_of(const Route& route) {
  std::string usage(route.path);
  char separator = '?';
  for (std::string& name : words(route.parameters)) {
    if (name == "timeout" || name == "forward" || name == "consistency") continue;
    std::erase(name, '*');
    usage.append(1, separator).append(name).append("=");
    separator = '&';
  }
  return usage;
}

}  // namespace

std::string version_line() { return "kvserver " KVSERVER_VERSION; }

std::string help_page() {
  std::string page = version_line() + R"(

A replicated cache. Any node takes any request.

  curl 'http://HOST/set?key=K&value=V&ttl=60'        write a short value that lives for a minute
  curl 'http://HOST/get?key=K'                       read it
  curl -T FILE http://HOST/v1/kv/K                   write the bytes of a file
  curl -d V http://HOST/v1/kv/K                      write a value
  curl http://HOST/v1/kv/K                           read exactly these bytes
  curl -X POST 'http://HOST/v1/kv/K?op=incr&ttl=60'  count
  curl -N 'http://HOST/v1/watch?prefix=P'            every change from now on

  Only if unchanged:  -H 'If-Match: "17"'  or  ?cas=17   (?cas=0: only if absent)
  How long to wait:   ?timeout=500ms
  Exactly once:       -H 'Idempotency-Key: CLIENT:SEQUENCE'

)";
  for (const Route& route : routes()) {
    std::string methods = words(route.methods).front();
    methods.resize(8, ' ');
    page.append("  ").append(methods).append(usage_of(route)).append("\n");
  }
  return page;
}

// Browsers ask for a page, curl for anything.
Answer show_help(Service&, Call& call) {
  if (call.request.headers.accept.value_or("").find("text/html") == std::string_view::npos) {
    static const std::string page = help_page();
    co_return text_response(200, page);
  }
  Response sent_on = text_response(302, "");
  sent_on.add("Location", "ui");  // Relative, since a proxy may serve this node under a path.
  co_return sent_on;
}
Answer show_version(Service&, Call&) { co_return text_response(200, version_line() + "\n"); }
Answer show_openapi(Service&, Call&) {
  static const std::string document = openapi();
  co_return json_response(200, document);
}

}  // namespace kv
