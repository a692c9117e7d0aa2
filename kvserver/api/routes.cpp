#include "kvserver/api/routes.hpp"

#include <algorithm>
#include <utility>

#include "kvserver/api/documents.hpp"
#include "kvserver/api/handlers.hpp"
#include "kvserver/input/not_found.hpp"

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

Answer show_readiness(Service& service, Call& call) {
  // The query of a public route has not been parsed, and a malformed one is ignored.
  if (auto query = Query::parse(call.target.query)) call.query = *std::move(query);
  const bool allows_full = call.flag("allow_full");
  const Facts facts = co_await service.cache().confirmed_facts();
  co_return ready_document(facts, allows_full);
}

Answer show_health(Service& service, Call&) {
  const Facts facts = co_await service.cache().confirmed_facts();
  co_return health_document(facts);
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
    {"allow_full", "`true`: a full disk passes while no majority of the voters has space",
     "boolean"},
    {"by", "what `op=incr` adds: a whole number, also below 0; 1 if absent", "integer"},
    {"cas", "only if the key's last change is the entry at this index; 0: only if it is absent",
     "integer"},
    {"claim", "only if the key is absent and still has the claim that `X-KV-Claim` has named",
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
    {"pin",
     "`true`: the key expires, but is never evicted; `false`: a lock or counter is not pinned by "
     "default, and `op=touch` removes a pin",
     "boolean"},
    {"prefix", "only keys that begin with it"},
    {"reverse", "`true`: downwards", "boolean"},
    {"sizes", "`true`: with `keys` the size and `ttl` of each key, with `count` their totals",
     "boolean"},
    {"strict", "`true`: `404` if there is no such key", "boolean"},
    {"timeout", "how long to wait, as `500ms`, `5s`, `1m`; 5 s if absent, 30 s for the cluster",
     "duration"},
    {"ttl",
     "how long the key lives: seconds, or as `500ms`, `5m`; 0: for ever; `keep`: as before; "
     "absent: `--default-ttl`",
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
       "the exact bytes; `304` with `If-None-Match`; with `index=N` once the key changes after N",
       Unbounded{get_value}, "bytes", "200 304"},
      {"PUT", "/v1/kv/{key}", kv, write, "ttl pin cas claim timeout forward ",
       "the body becomes the value: `201` created, `200` replaced", Bounded{put_value}, "",
       "200 201", "bytes"},
      {"POST", "/v1/kv/{key}", kv, write, "op by ttl pin cas timeout forward ",
       "as PUT; `op=incr` adds `by` and answers the sum; `op=touch` sets a new `ttl` and answers "
       "the "
       "value",
       Unbounded{update_value}, "bytes", "200 201", "bytes"},
      {"DELETE", "/v1/kv/{key}", kv, write, "cas strict timeout forward ",
       "`204`, also when there was none; `strict=true` makes that `404`", Bounded{delete_value}, "",
       "204"},
      {"GET, HEAD", "/get", plain, read, "key consistency timeout forward ",
       "the value and a newline, or `404` with a line of text", Unbounded{get_value}},
      {"GET, POST, PUT", "/set", plain, write, "key value ttl pin timeout forward ",
       "writes a short value; `ok`. Key and value come from the query only", Bounded{plain_set}},
      {"GET, POST", "/del", plain, write, "key timeout forward ",
       "deletes a key; `ok`, also when there was none", Bounded{delete_value}},
      {"GET, HEAD", "/v1/kv", kv, read,
       "prefix delimiter after limit keys count sizes reverse key* consistency timeout forward ",
       "a page of the keys with a prefix; with `key=A&key=B` those keys, `null` for absent ones",
       Unbounded{list_keys}, "List"},
      {"DELETE", "/v1/kv", kv, write, "prefix confirm timeout ",
       "deletes all keys with the prefix and answers how many; all of them with `confirm=all`",
       Unbounded{delete_prefix}, "Deleted"},
      {"POST", "/v1/batch", kv, write, "timeout forward ",
       "up to 128 operations, all or none, as of one moment", Unbounded{batch}, "Results", "200",
       "Batch"},
      {"GET", "/v1/watch", watch, read, "prefix from keys format timeout ",
       "every change under the prefix, as it happens", Unbounded{watch_changes},
       "text/event-stream application/x-ndjson"},
      {"GET, HEAD", "/v1/status", status, read, "",
       "this node: problems, role, term, leader, indexes, peers, data and disk",
       Bounded{show_status}, "Status"},
      {"GET, HEAD", "/v1/cluster", cluster, read, "",
       "members: addresses, roles (`leader`, `voter`, `learner`, `leaving`) and health; on the "
       "leader also lag and last contact",
       Bounded{show<cluster_document>}, "Cluster"},
      {"GET, HEAD", "/v1/cluster/leader", cluster, read, "",
       "`{\"id\":2,\"http\":\"127.0.0.1:6001\"}`; `503` while there is none",
       Bounded{show<leader_document>}, "Leader"},
      {"POST", "/v1/cluster/leader", cluster, admin, "timeout ",
       "`{\"to\":2}` moves leadership; without a body to the fittest voter; `204`",
       Bounded{transfer_leadership}, "", "204", "Transfer"},
      {"POST", "/v1/cluster/members", cluster, admin, "timeout ",
       "`{\"id\":4,\"raft\":\"HOST:PORT\",\"http\":\"HOST:PORT\"}` adds a node that was started "
       "with "
       "`--join=wait`; `201`",
       Bounded{add_member}, "Object", "201", "Member"},
      {"PUT", "/v1/cluster/members", cluster, admin, "timeout ",
       "`[{\"id\":4,...},...]`: makes these the voters, in one change, once newcomers have caught "
       "up; "
       "`If-Match` with the `ETag` of `/v1/cluster`; `204`",
       Bounded{replace_voters}, "", "204", "Members"},
      {"DELETE", "/v1/cluster/members/{id}", cluster, admin, "timeout ", "removes a member; `204`",
       Bounded{remove_member}, "", "204"},
      {"POST", "/v1/cluster/join", cluster, admin, "",
       "what `--join` asks: the cluster's id and its members' Raft addresses",
       Bounded{show<join_document>}, "Object"},
      {"POST", "/v1/cluster/compare", cluster, admin, "timeout ",
       "has all members verify and compare their data now, and answers the verdict",
       Bounded{compare_replicas}, "Comparison"},
      {"POST", "/v1/cluster/trust", cluster, admin, "timeout ",
       "`{\"id\":2}` settles a `split`: the members whose data differs from that member's heal",
       Bounded{trust_replica}, "Comparison", "200", "Trust"},
      {"GET", "/v1/snapshot", cluster, admin, "consistency timeout ",
       "a backup: all keys as of one moment, for `--bootstrap --restore=FILE`", Unbounded{back_up},
       "bytes"},
      {"GET, HEAD", "/livez", health, none, "", "whether the process answers",
       Bounded{show<live_document>}},
      {"GET, HEAD", "/readyz", health, none, "allow_full ",
       "whether requests have a good chance here: lines `[+]name ok` or `[-]name reason`; `503`",
       Bounded{show_readiness}},
      {"GET, HEAD", "/healthz", health, none, "", "both", Bounded{show_health}},
      {"GET, HEAD", "/metrics", metrics, read, "", "Prometheus text", Bounded{show_metrics}},
      {"GET, HEAD", "/openapi.json", other, none, "", "this table for programs",
       Bounded{show_openapi}, "Object"},
      {"GET, HEAD", "/version", other, none, "", "the version", Bounded{show_version}},
      {"GET, HEAD", "/ui", other, none, "", "the dashboard, for browsers", Bounded{show_dashboard},
       "text/html"},
      {"GET, HEAD", "/", other, none, "", "help for curl; browsers are sent to `/ui`",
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
  Problem problem{ProblemCode::not_found, std::string(input::no_such_route) + "; GET / lists them"};
  problem.allow = allowed_methods(path);
  if (problem.allow.empty()) throw problem;
  if (method == Method::options) return options;
  problem.code = ProblemCode::method_not_allowed;
  problem.detail = "allowed here: " + problem.allow;
  throw problem;
}

}  // namespace kv
