// Sends requests, and checks that a kvserver has answered them.
#include <boost/json/parse.hpp>

#include "kvserver/kvctl/commands.hpp"

namespace kvctl {
namespace {

// Whether the server answers `call` with a 404, 410 or 412 that no kvserver has made, or with a
// page other than kvserver's version. Any other error proves nothing, because a proxy may send it.
bool has_foreign_answer(Cache& server, const Cache::Call& call) try {
  return !server.request(call).body().starts_with("kvserver ");
} catch (const Cache::Error& error) {
  if (error.status == 404) return error.code != "not_found";
  return (error.status == 410 || error.status == 412) && error.code.empty();
}

}  // namespace

Cache client_for(const Cache::Node& node, const Cache& all) {
  Cache cache = all.for_node(node);
  cache.options.patience = {};
  return cache;
}

void expect_kvserver(Cache& server) {
  // A proxy may forward only the routes of keys. A kvserver answers the second request with 400.
  if (has_foreign_answer(server, {.path = "/version"}) &&
      has_foreign_answer(server, {.path = "/v1/kv/kvctl", .query = "consistency=invalid"})) {
    throw ForeignServer(server.nodes.front().host + ":" + server.nodes.front().port);
  }
}

void check_sender(const Cache& cache, const Cache::Error& error) {
  // An Error has no headers, but each error of a kvserver has a code.
  if (error.status == 404 ? error.code == "not_found" : !error.code.empty()) return;
  if (error.status / 100 != 4 && error.status != 501) return;
  // After a 501, the client has moved the node to the end of its list.
  Cache sender = client_for(error.status == 501 ? cache.nodes.back() : cache.nodes.front(), cache);
  expect_kvserver(sender);
}

Cache::Response request(Cache& cache, const Cache::Call& call) try {
  Cache::Response response = cache.request(call);
  if (response["X-Raft-Node"].empty()) {
    Cache sender = client_for(cache.nodes.front(), cache);
    expect_kvserver(sender);
  }
  return response;
} catch (const Cache::Error& error) {
  check_sender(cache, error);
  throw;
}

boost::json::object document(Cache& cache, const Cache::Call& call) {
  return boost::json::parse(request(cache, call).body()).as_object();
}

void find_serving_node(Cache& cache) { request(cache, {.path = "/v1/cluster/leader"}); }

Cache::Response administer(Cache& cache, const Arguments& arguments, Cache::Call call) {
  if (!call.timeout) call.timeout = std::chrono::seconds(30);
  if (const auto timeout = arguments.duration("timeout")) call.timeout = timeout;
  find_serving_node(cache);
  return request(cache, call);
}

}  // namespace kvctl
