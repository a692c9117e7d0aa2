#include "kvserver/api/call.hpp"

#include <openssl/sha.h>

#include <algorithm>
#include <limits>
#include <utility>

#include <libraft/settings.hpp>
#include "kvserver/input/values.hpp"

namespace kv {
namespace {

using input::trim;

constexpr std::size_t client_bytes_max = 64;
// The log's sequences end here. There is no end to reach: a new client's name begins anew.
constexpr auto sequence_max = static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max());
constexpr raft::Duration ttl_max = std::chrono::hours(24 * 365 * 100);

// A client's name that no header can spell. It depends on the token's prefixes, since a repetition
// gets the first reply and must not get one about keys that its token cannot reach.
Bytes derived_client(std::vector<std::string> prefixes, std::string_view kind,
                     std::string_view text) {
  std::sort(prefixes.begin(), prefixes.end());
  std::string all;
  for (const std::string& prefix : prefixes) all += std::to_string(prefix.size()) + ':' + prefix;
  all.append(kind).append(text);
  Bytes name(1 + SHA256_DIGEST_LENGTH, '\n');
  ::SHA256(reinterpret_cast<const unsigned char*>(all.data()), all.size(),
           reinterpret_cast<unsigned char*>(name.data() + 1));
  return name;
}

// Absent: not of the form "N".
std::optional<Index> parse_tag(std::string_view text) {
  // A proxy that compresses makes tags weak. Ours name the very bytes all the same.
  if (text.starts_with("W/")) text.remove_prefix(2);
  if (text.size() < 3 || text.front() != '"' || text.back() != '"') return std::nullopt;
  const auto index = raft::parse_number(text.substr(1, text.size() - 2));
  if (!index || *index == 0) return std::nullopt;
  return Index{*index};
}

std::vector<Index> parse_tags(std::string_view list) {
  std::vector<Index> tags;
  for (const std::string_view tag : input::list(list)) {
    if (const auto index = parse_tag(tag)) tags.push_back(*index);
  }
  return tags;
}

// RFC 7240 2: preferences are separated by commas, and each may have a value and parameters.
// Returns what follows the name of the preference `wanted`, if the request has that preference.
std::optional<std::string_view> preference(const Request& request, std::string_view wanted) {
  if (!request.headers.prefer) return std::nullopt;
  for (const std::string_view each : input::list(*request.headers.prefer)) {
    const std::size_t end = std::min(each.find_first_of("=;"), each.size());
    if (input::word(each.substr(0, end)) == wanted) return each.substr(end);
  }
  return std::nullopt;
}

// People read the plain routes and health, programs the others.
Style style_of(RouteClass group) {
  const bool is_json = group == RouteClass::kv || group == RouteClass::watch ||
                       group == RouteClass::cluster || group == RouteClass::status;
  return is_json ? Style::json : Style::text;
}

// No client of this server: whatever it sends next is not for us either (RFC 9112 3.2).
Problem unfit_target(std::string_view target) {
  Problem problem = bad_request(
      target.find('#') != target.npos
          ? "a # begins a fragment, which is never sent; in a key it is written %23, for example "
            "/v1/kv/a%23b"
          : "the request target is a path that begins with a slash, or a URL with http, for "
            "example "
            "/v1/kv/name");
  problem.ends_connection = true;
  return problem;
}

// "name", or "name*" if it may occur repeatedly. Empty: it is not known.
std::string_view entry_of(std::string_view name, std::string_view known) {
  while (!known.empty()) {
    const std::string_view entry = known.substr(0, known.find(' '));
    if (entry.substr(0, entry.find('*')) == name) return entry;
    known.remove_prefix(entry.size() + 1);
  }
  return {};
}

// A parameter that is silently ignored, `?consistancy=stale`, would change what a reply promises.
void check_parameters(const Query& query, std::string_view known) {
  for (const auto& [name, value] : query.parameters()) {
    const std::string_view entry = entry_of(name, known);
    if (entry.empty()) {
      throw bad_request("unknown parameter " + printable(name) + "; known here: " +
                        std::string(known.substr(0, known.find_last_not_of(' ') + 1)));
    }
    if (entry.back() != '*' && query.find(name) != &value) {
      throw bad_request("the parameter " + printable(name) +
                        " occurs twice; an & inside a value is %26");
    }
  }
}

// A part of a write that is dropped in silence would change what its success means.
void check_write(const Request& request, const Route& route) {
  // RFC 9110 14.5.
  if (request.headers.content_range) {
    throw bad_request("a value is written as a whole, without Content-Range");
  }
  if (request.headers.ttl && entry_of("ttl", route.parameters).empty()) {
    throw bad_request(
        "X-KV-TTL is for a write of one value; in a batch each operation has its ttl");
  }
}

}  // namespace

std::optional<raft::Duration> parse_ttl(std::string_view text) {
  const auto ttl = raft::parse_duration(text);
  if (!ttl || *ttl > ttl_max) return std::nullopt;
  return ttl;
}

Lifetime parse_lifetime(std::string_view ttl) {
  if (input::word(ttl) == "keep") return {raft::Duration{0}, true};
  if (const auto parsed = parse_ttl(ttl)) return {parsed};
  throw bad_request(std::string("ttl is ") + ttl_forms + "; or keep");
}

std::string etag(Index change_index) { return '"' + std::to_string(change_index.value) + '"'; }

std::uint64_t seconds_of(raft::Duration ttl) {
  return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::seconds>(ttl).count());
}

raft::Duration left_until(LogTime expires, LogTime now) {
  if (expires == LogTime{}) return {};
  // The key is there until the entry that removes it is applied.
  return std::max(expires.since_founding - now.since_founding, raft::Duration(1));
}

void add_freshness(Response& response, const Access& access) {
  response.add("X-KV-Consistency",
               access.level == raft::ReadLevel::stale ? "stale" : "linearizable");
  response.add("X-KV-Applied-Index", access.as_of.value_or(Index{}).value);
}

const Route& Call::find_route() {
  const bool asks_for_all = request.method == Method::options && request.target == "*";
  const auto parts = asks_for_all ? Target{"*", {}} : split_target(request.target);
  if (!parts) throw unfit_target(request.target);
  target = *parts;
  if (target.path == "/ui/") target.path = "/ui";
  const Route& route = kv::find_route(request.method, target.path);
  if (request.method == Method::options) return route;
  rest = target.path.substr(fixed_part(route).size());
  group = route.group;
  style = style_of(group);
  // Probes and links add queries of their own, so the query of a public route is not checked.
  if (route.right == Right::none) return route;
  auto parsed = Query::parse(target.query);
  if (!parsed) throw bad_request(parsed.error().detail);
  query = *std::move(parsed);
  check_parameters(query, route.parameters);
  if (route.right == Right::write) check_write(request, route);
  return route;
}

bool Call::redirects(const Route& route) const {
  if (text("forward") != nullptr && !flag("forward")) return true;
  return prefers("redirect") && !entry_of("forward", route.parameters).empty();
}

bool Call::prefers(std::string_view name) const { return preference(request, name).has_value(); }

std::optional<Turn> Call::turn() const {
  const auto asked = preference(request, "turn");
  if (!asked) return std::nullopt;
  const std::size_t end = std::min(asked->find(';'), asked->size());
  const std::string parameter = input::word(asked->substr(std::min(end + 1, asked->size())));
  Turn turn{.is_last = parameter == "last"};
  if (end != 0) turn.ticket = raft::parse_number(input::unquote(asked->substr(1, end - 1)));
  if ((end != 0 && !turn.ticket) || (!parameter.empty() && !turn.is_last)) {
    throw bad_request(
        "Prefer: turn takes the ticket from X-KV-Turn, for example turn=17 or turn=17; last");
  }
  return turn;
}

bool Call::flag(std::string_view name) const {
  const std::string* value = text(name);
  if (value == nullptr) return false;
  if (value->empty()) return true;  // The bare name.
  if (const auto given = input::boolean(*value)) return *given;
  const std::string flag(name);
  throw bad_request(flag + " is true or false, for example " + flag + "=true");
}

std::uint64_t Call::number(std::string_view name, std::uint64_t fallback,
                           std::uint64_t most) const {
  const std::string* value = text(name);
  if (value == nullptr) return fallback;
  const auto number = raft::parse_number(*value);
  if (number && *number > 0 && *number <= most) return *number;
  throw bad_request(std::string(name) + " is a number from 1 to " + std::to_string(most) +
                    ", for example " + std::string(name) + "=100");
}

raft::Duration Call::duration(std::string_view name, raft::Duration fallback,
                              raft::Duration least) const {
  const std::string* value = text(name);
  if (value == nullptr) return fallback;
  const auto duration = raft::parse_duration(*value);
  if (duration && *duration >= least && *duration <= limits.timeout_max) return *duration;
  throw bad_request(std::string(name) + " is a duration up to " +
                    raft::format_duration(limits.timeout_max) + ", for example " +
                    std::string(name) + "=500ms");
}

Access& Call::reading(raft::Duration default_timeout) {
  access.level = level();
  access.timeout = duration("timeout", default_timeout);
  return access;
}

Access& Call::writing(const Command& command) {
  access.session = session(permit.prefixes);
  if (permit.prefixes.size() < 2 || access.session.client.empty()) return reading();
  std::vector<std::string> used;
  for (const Operation& operation : command) {
    // The longest, so that neither the order of the token's lines nor a wider one matters.
    const std::string* prefix = nullptr;
    for (const std::string& each : permit.prefixes) {
      const bool is_longer = prefix == nullptr || each.size() > prefix->size();
      if (is_longer && operation.key.starts_with(each)) prefix = &each;
    }
    if (prefix == nullptr) throw permit.refusal();
    if (std::ranges::find(used, *prefix) == used.end()) used.push_back(*prefix);
  }
  access.session = session(used);
  return reading();
}

std::optional<Index> Call::index(std::string_view name) const {
  const std::string* value = text(name);
  if (value == nullptr) return std::nullopt;
  return parse_index(name, *value);
}

Lifetime Call::lifetime() const {
  Lifetime asked;
  if (const std::string* parameter = text("ttl")) asked = parse_lifetime(*parameter);
  if (const auto& header = request.headers.ttl) {
    const Lifetime other = parse_lifetime(*header);
    if (asked.ttl && asked != other) throw bad_request("ttl and X-KV-TTL differ; give one");
    asked = other;
  }
  if (text("pin") != nullptr) asked.pin = flag("pin");
  if (const auto& header = request.headers.pin) {
    const std::optional<bool> other = input::boolean(*header);
    if (!other) throw bad_request("X-KV-Pin is true or false");
    if (asked.pin && asked.pin != other) throw bad_request("pin and X-KV-Pin differ; give one");
    asked.pin = other;
  }
  return asked;
}

raft::ReadLevel Call::level() const {
  const std::string* value = text("consistency");
  if (value == nullptr) return raft::ReadLevel::linearizable;
  const std::string name = input::word(*value);
  if (name == "linearizable") return raft::ReadLevel::linearizable;
  if (name == "stale") return raft::ReadLevel::stale;
  throw bad_request("consistency is linearizable or stale, for example consistency=stale");
}

Bytes Call::key() const {
  const std::string* given = text("key");
  auto key = given != nullptr ? *given : percent_decode(rest, Plus::plus);
  if (!key) {
    throw bad_request(
        "a % in the path is not followed by two hexadecimal digits; a percent sign itself is "
        "%25");
  }
  check_key(*key);
  return *std::move(key);
}

Bytes Call::prefix() const {
  const std::string* given = text("prefix");
  if (given != nullptr && !given->empty()) {
    check_key(*given);
    return *given;
  }
  check_scope({});
  return {};
}

void Call::check_key(BytesView key) const {
  if (key.empty()) throw bad_request("the key is empty; for example /v1/kv/name or key=name");
  if (key.size() <= key_bytes_max) return check_scope(key);
  throw too_large(414, "a key has at most " + raft::format_size(key_bytes_max));
}

void Call::check_value(BytesView value) const {
  if (value.size() <= limits.value_bytes_max) return;
  throw too_large(
      413, "a value has at most " + raft::format_size(limits.value_bytes_max) + " (--max-value)");
}

void Call::check_no_body() const {
  // JSON clients send these for "no body".
  const std::string_view body = trim(request.body);
  if (body.empty() || body == "{}" || body == "null") return;
  throw bad_request(
      "this request takes no body; its parameters go into the query, as in ?op=incr&by=5&ttl=60");
}

void Call::check_scope(BytesView key) const {
  if (!permit.covers(key)) throw permit.refusal();
}

void Call::check_unconditional() const {
  if (!request.headers.if_match && !request.headers.if_none_match) return;
  throw bad_request("If-Match and If-None-Match are for one key or for the members");
}

Condition Call::condition() {
  const auto& if_match = request.headers.if_match;
  const auto& if_none_match = request.headers.if_none_match;
  const std::string* cas = text("cas");
  if (int{if_match.has_value()} + int{if_none_match.has_value()} + int{cas != nullptr} > 1) {
    throw bad_request("give only one of If-Match, If-None-Match and cas");
  }
  if (cas != nullptr) {
    if (const auto index = raft::parse_number(*cas)) return Unchanged{{*index}};
    throw bad_request("cas takes the index of the last change, for example cas=17; 0: absent");
  }
  if (if_match) {
    if (trim(*if_match) == "*") return Exists{};
    expected = parse_tags(*if_match);
    if (!expected.empty()) return Unchanged{expected.front()};
    throw bad_request("If-Match takes ETags as they were given, for example If-Match: \"17\"");
  }
  if (!if_none_match) return Always{};
  if (trim(*if_none_match) == "*") return Unchanged{{0}};
  throw bad_request("a write takes If-None-Match: * only, which asks for an absent key");
}

void Call::check_if_match(Index change_index) const {
  const auto& list = request.headers.if_match;
  if (!list || trim(*list) == "*") return;
  const std::vector<Index> tags = parse_tags(*list);
  if (std::find(tags.begin(), tags.end(), change_index) != tags.end()) return;
  Problem problem{ProblemCode::precondition_failed,
                  "the key was last changed at index " + raft::to_string(change_index)};
  problem.current_index = change_index;
  throw problem;
}

std::vector<Index> Call::known_changes() const {
  if (!request.headers.if_none_match) return {};
  const std::string_view list = trim(*request.headers.if_none_match);
  if (list == "*") return {Index{0}};
  if (list.empty()) {
    throw bad_request("If-None-Match takes ETags, for example If-None-Match: \"17\"");
  }
  return parse_tags(list);
}

// CLIENT:SEQUENCE, where the name may contain colons itself. Any other key is the first and only
// request of a client of its own. So is a quoted key, which is opaque by the IETF draft.
raft::Session Call::session(const std::vector<std::string>& used) const {
  if (!request.headers.idempotency_key) return {};
  const std::string_view text = input::unquote(*request.headers.idempotency_key);
  if (text.empty()) throw bad_request("Idempotency-Key is empty; send a UUID, or CLIENT:SEQUENCE");
  const bool is_quoted = text.size() < trim(*request.headers.idempotency_key).size();
  const std::size_t colon = std::min(text.rfind(':'), text.size());
  const auto sequence =
      raft::parse_number(text.substr(std::min(text.size(), colon + 1))).value_or(0);
  const bool is_counted = !is_quoted && sequence > 0 && sequence <= sequence_max;
  if (!is_counted || colon == 0 || colon > client_bytes_max) {
    return raft::Session::single(derived_client(used, "key", text));
  }
  const std::string_view name = text.substr(0, colon);
  return {permit.prefixes.empty() ? Bytes(name) : derived_client(permit.prefixes, "name", name),
          sequence};
}

Index parse_index(std::string_view name, std::string_view text) {
  const auto index = raft::parse_number(text);
  // The log's indexes end below: there is always one behind it.
  if (index && *index < std::numeric_limits<std::uint64_t>::max()) return {*index};
  throw bad_request(std::string(name) + " is the index of an entry, a number; for example " +
                    std::string(name) + "=17");
}

}  // namespace kv
