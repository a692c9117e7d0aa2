#include "kvserver/api/routes.hpp"

#include <algorithm>

#include "kvserver/api/documents.hpp"
#include "kvserver/api/handlers.hpp"

namespace kv {
namespace {

bool matches(const Route& route, std::string_view path) {
  const std::string_view fixed = fixed_part(route);
  return fixed.size() < route.path.size() ? path.starts_with(fixed) : path == fixed;
}

// Empty: no such path.
std::string allowed_methods(std::string_view path) {
  if (path == "*") return "GET, HEAD, PUT, POST, DELETE, OPTIONS";
  std::string methods;
  for (const Route& route : routes()) {
    if (matches(route, path)) methods.append(route.methods).append(", ");
  }
  return methods.empty() ? methods : methods + "OPTIONS";
}

// What a node says about itself.
template <Response (*document)(const Facts&)>
Answer show(Service& service, Call&) {
  co_return document(service.cache().facts());
}

template <Response (*document)(const Facts&)>
Answer show_readiness(Service& service, Call&) {
  const Facts facts = co_await service.cache().confirmed_facts();
  co_return document(facts);
}

Answer show_status(Service& service, Call&) {
  co_return status_document(service.cache().facts(), service.counters());
}

Answer show_metrics(Service& service, Call&) {
  Response response = text_response(200, metrics_text(service.cache().facts(), service.counters()));
  response.content_type = "text/plain; version=0.0.4; charset=utf-8";
  co_return response;
}

Answer show_methods(Service&, Call& call) {
  Response response;
  response.status = 204;
  response.add("Allow", allowed_methods(call.target.path));
  co_return response;
}

constexpr Parameter all_parameters[] = {
    {"after", "the `next` of the page before"},
    {"by", "what `op=incr` adds: a whole number, also below 0; 1 if absent", "integer"},
    {"cas", "only if the key's last change is the entry at this index; 0: only if it is absent",
     "integer"},
    {"confirm", "`all`: yes, every key"},
    {"consistency",
     "`linearizable` (default): sees every write acknowledged before; `stale`: what this node has "
     "applied"},
    {"count", "`true`: only how many keys there are", "boolean"},
    {"delimiter", "keys that have it after the prefix are listed as `prefixes`, up to there"},
    {"format", "`sse` (default) or `ndjson`"},
    {"forward", "`false`: `307` to the leader instead of forwarding", "boolean"},
    {"from", "the index of the first entry whose changes count", "integer"},
    {"index", "answer only once the key changes after the entry at this index", "integer"},
    {"key", "the key, percent-encoded"},
    {"keys", "`true`: without values", "boolean"},
    {"limit", "how many keys a page has at most: 1000, up to 10000", "integer"},
    {"op", "`incr` or `touch`"},
    {"prefix", "only keys that begin with it"},
    {"reverse", "`true`: downwards", "boolean"},
    {"sizes", "`true`: with `keys` the size and `ttl` of each key, with `count` their totals",
     "boolean"},
    {"strict", "`true`: `404` if there is no such key", "boolean"},
    {"timeout", "how long to wait, as `500ms`, `5s`, `1m`; 5 s if absent, 30 s for the cluster",
     "duration"},
    {"ttl",
     "how long the key lives: seconds, or as `500ms`, `5m`; 0: for ever; absent: `--default-ttl`",
     "duration"},
    {"value", "the value, percent-encoded"},
    {"wait", "how long to wait for a change, as `30s`", "duration"},
};

}  // namespace

std::span<const Route> routes() {
  using enum RouteClass;
  using enum Right;
  // The data first: nearly every request is for a key.
  static constexpr Route table[] = {
      {"GET, HEAD", "/v1/kv/{key}", kv, read, "consistency timeout forward index wait ",
       "Returns the value, byte for byte. With `index=N`, the request first waits for the key to "
       "change after index N. Answers `304` if `If-None-Match` names the key's current `ETag`.",
       Unbounded{get_value}, "bytes", "200 304"},
      {"PUT", "/v1/kv/{key}", kv, write, "ttl cas timeout forward ",
       "Stores the request body as the key's value. Answers `201` if the key is new, and `200` if "
       "its value was replaced.",
       Bounded{put_value}, "", "200 201", "bytes"},
      {"POST", "/v1/kv/{key}", kv, write, "op by ttl cas timeout forward ",
       "Without `op`, works like PUT. `op=incr` adds the number `by` (default 1) to the value, "
       "and returns the sum. `op=touch` gives the key a new `ttl`, and returns the value.",
       Unbounded{update_value}, "bytes", "200 201", "bytes"},
      {"DELETE", "/v1/kv/{key}", kv, write, "cas strict timeout forward ",
       "Deletes the key, and answers `204` even if the key did not exist. With `strict=true`, a "
       "missing key gets `404`.",
       Bounded{delete_value}, "", "204"},
      {"GET, HEAD", "/get", plain, read, "key consistency timeout forward ",
       "Returns the value, followed by a newline. A missing key gets `404` with a line of text.",
       Unbounded{get_value}},
      {"GET, POST, PUT", "/set", plain, write, "key value ttl timeout forward ",
       "Stores a short value, and answers `ok`. The key and the value must be in the query "
       "string, not in the body.",
       Bounded{plain_set}},
      {"GET, POST", "/del", plain, write, "key timeout forward ",
       "Deletes the key, and answers `ok` even if the key did not exist.", Bounded{delete_value}},
      {"GET, HEAD", "/v1/kv", kv, read,
       "prefix delimiter after limit keys count sizes reverse key* consistency timeout forward ",
       "Lists the keys that begin with `prefix`, one page at a time. With `key=A&key=B`, returns "
       "only the named keys, with `null` for each key that does not exist.",
       Unbounded{list_keys}, "List"},
      {"DELETE", "/v1/kv", kv, write, "prefix confirm timeout ",
       "Deletes all keys that begin with `prefix`, and returns how many were deleted. To delete "
       "every key, omit the prefix and pass `confirm=all`.",
       Unbounded{delete_prefix}, "Deleted"},
      {"POST", "/v1/batch", kv, write, "timeout forward ",
       "Executes up to 128 operations as one atomic transaction.", Unbounded{batch}, "Results",
       "200", "Batch"},
      {"GET", "/v1/watch", watch, read, "prefix from keys format timeout ",
       "Streams the changes of all keys that begin with `prefix`, as the changes happen.",
       Unbounded{watch_changes}},
      {"GET, HEAD", "/v1/status", status, read, "",
       "Returns this node's status, including its role, term, leader, log indexes, peers, data "
       "size and disk space.",
       Bounded{show_status}, "Status"},
      {"GET, HEAD", "/v1/cluster", cluster, read, "",
       "Lists the members with their addresses, health and role (`leader`, `voter`, `learner` or "
       "`leaving`). The leader also reports each member's lag and the time since its last contact.",
       Bounded{show<cluster_document>}, "Cluster"},
      {"GET, HEAD", "/v1/cluster/leader", cluster, read, "",
       "Returns the leader's id and HTTP address, such as "
       "`{\"id\":2,\"http\":\"127.0.0.1:6001\"}`. Answers `503` while there is no leader.",
       Bounded{show<leader_document>}, "Leader"},
      {"POST", "/v1/cluster/leader", cluster, admin, "timeout ",
       "Transfers leadership, and answers `204`. The body names the new leader, such as "
       "`{\"to\":2}`. Without a body, the leader picks the voter that keeps up best.",
       Bounded{transfer_leadership}, "", "204", "Transfer"},
      {"POST", "/v1/cluster/members", cluster, admin, "timeout ",
       "Adds a node that was started with `--join=wait`, and answers `201`. The body describes "
       "the node, such as `{\"id\":4,\"raft\":\"HOST:PORT\",\"http\":\"HOST:PORT\"}`.",
       Bounded{add_member}, "Object", "201", "Member"},
      {"PUT", "/v1/cluster/members", cluster, admin, "timeout ",
       "Replaces the set of voters in one membership change, and answers `204`. The body lists "
       "the desired voters, such as `[{\"id\":4,...},...]`. The change waits until all new nodes "
       "have caught up. To guard against concurrent changes, send the `ETag` of `/v1/cluster` in "
       "`If-Match`.",
       Bounded{replace_voters}, "", "204", "Members"},
      {"DELETE", "/v1/cluster/members/{id}", cluster, admin, "timeout ",
       "Removes the member from the cluster, and answers `204`.", Bounded{remove_member}, "",
       "204"},
      {"POST", "/v1/cluster/join", cluster, admin, "",
       "Returns the cluster's id and the Raft addresses of its members. A node that is started "
       "with `--join` sends this request.",
       Bounded{show<join_document>}, "Object"},
      {"POST", "/v1/cluster/compare", cluster, admin, "timeout ",
       "Makes all members verify their data and compare it with each other now. Returns the "
       "result of the comparison.",
       Bounded{compare_replicas}, "Comparison"},
      {"POST", "/v1/cluster/trust", cluster, admin, "timeout ",
       "Declares whose data is right after a comparison has found no majority (a `split`). The "
       "body names a member, such as `{\"id\":2}`. All members with different data then replace "
       "their data.",
       Bounded{trust_replica}, "Comparison", "200", "Trust"},
      {"GET", "/v1/snapshot", cluster, admin, "consistency timeout ",
       "Returns a consistent backup of all keys. To restore the backup, start a node with "
       "`--bootstrap --restore=FILE`.",
       Unbounded{back_up}, "bytes"},
      {"GET, HEAD", "/livez", health, none, "",
       "Liveness check: succeeds whenever the process can answer.", Bounded{show<live_document>}},
      {"GET, HEAD", "/readyz", health, none, "",
       "Readiness check: tests whether this node is likely to serve requests successfully. "
       "Returns one line for each test, either `[+]name ok` or `[-]name reason`. Answers `503` if "
       "a test fails.",
       Bounded{show_readiness<ready_document>}},
      {"GET, HEAD", "/healthz", health, none, "", "Combines the checks of `/livez` and `/readyz`.",
       Bounded{show_readiness<health_document>}},
      {"GET, HEAD", "/metrics", metrics, read, "",
       "Returns this node's metrics in the Prometheus text format.", Bounded{show_metrics}},
      {"GET, HEAD", "/openapi.json", other, none, "", "Describes all routes in the OpenAPI format.",
       Bounded{show_openapi}, "Object"},
      {"GET, HEAD", "/version", other, none, "", "Returns the version of kvserver.",
       Bounded{show_version}},
      {"GET, HEAD", "/ui", other, none, "", "Serves the dashboard, a web page for browsers.",
       Bounded{show_dashboard}},
      {"GET, HEAD", "/", other, none, "",
       "Returns a help text with curl examples. A browser is redirected to `/ui` instead.",
       Bounded{show_help}},
  };
  return table;
}

std::span<const Parameter> parameters() { return all_parameters; }

std::vector<std::string> words(std::string_view list) {
  std::vector<std::string> words;
  while (!list.empty()) {
    const std::size_t end = std::min(list.find_first_of(", "), list.size());
    if (end != 0) words.emplace_back(list.substr(0, end));
    list.remove_prefix(std::min(list.size(), end + 1));
  }
  return words;
}

std::string_view fixed_part(const Route& route) {
  return route.path.substr(0, route.path.find('{'));
}

const Route* match_route(Method method, std::string_view path) {
  const std::string_view name = to_string(method);
  for (const Route& route : routes()) {
    // No method's name is a part of another one's.
    const bool has_method = !name.empty() && route.methods.find(name) != std::string_view::npos;
    if (has_method && matches(route, path)) return &route;
  }
  return nullptr;
}

const Route& find_route(Method method, std::string_view path) {
  static constexpr Route options{"OPTIONS", "*", RouteClass::other,    Right::none,
                                 "",        "",  Bounded{show_methods}};
  if (const Route* const route = match_route(method, path)) return *route;
  Problem problem{ProblemCode::not_found, "no such route; GET / lists them"};
  problem.allow = allowed_methods(path);
  if (problem.allow.empty()) throw problem;
  if (method == Method::options) return options;
  problem.code = ProblemCode::method_not_allowed;
  problem.detail = "allowed here: " + problem.allow;
  throw problem;
}

}  // namespace kv
