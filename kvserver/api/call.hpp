// One request on its way to a reply: what it says, checked.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <libraft/request.hpp>
#include "kvserver/api/routes.hpp"
#include "kvserver/api/target.hpp"
#include "kvserver/api/tokens.hpp"
#include "kvserver/cache/access.hpp"
#include "kvserver/http/problem.hpp"
#include "kvserver/http/request.hpp"
#include "kvserver/http/response.hpp"
#include "kvserver/store/command.hpp"
#include "kvserver/store/records.hpp"

namespace kv {

struct RouteLimits {
  std::size_t value_bytes_max = std::size_t{1} << 20;
  raft::Duration timeout = std::chrono::seconds(5);  ///< Without `?timeout=`.
  raft::Duration membership_timeout = std::chrono::seconds(30);
  raft::Duration timeout_max = std::chrono::minutes(10);
  std::size_t page_keys = 1000;  ///< Without `?limit=`.
  std::size_t page_keys_max = 10'000;
  raft::Duration wait = std::chrono::seconds(30);  ///< Of a long poll, without `?wait=`.
  std::vector<std::string> host_names{};           ///< See check_page().
};

inline constexpr char ttl_forms[] =
    "a time to live of up to 100 years, in seconds or with units, for example 60, 500ms or 1h30m";
/// 0: for ever. Absent: none of `ttl_forms`.
std::optional<raft::Duration> parse_ttl(std::string_view text);
/// The `ttl` of a write, which may also be `keep`. Throws a Problem.
Lifetime parse_lifetime(std::string_view ttl);
/// What is left of a time to live, as replies have it: in seconds, a begun one counted. 0: none.
std::uint64_t seconds_of(raft::Duration ttl);
raft::Duration left_until(LogTime expires, LogTime now);
/// `"17"`, the strong tag of a value that the entry at index 17 wrote.
std::string etag(Index change_index);
/// How fresh the reply to a read is.
void add_freshness(Response& response, const Access& access);

/// Lives until the reply. Whatever is wrong with the request is thrown as a Problem.
class Call {
 public:
  /// All of them outlive it.
  Call(Request& from, Client& by, const RouteLimits& bounds)
      : request(from), client(by), limits(bounds) {}

  /// Finds the operation, and fills in what follows here.
  const Route& find_route();
  Target target;
  std::string_view rest;  ///< The path behind the route's fixed part, encoded.
  Query query;
  RouteClass group = RouteClass::other;
  Style style = Style::json;

  Request& request;  ///< Its body may be moved away.
  Client& client;
  const RouteLimits& limits;
  const Route* matched = nullptr;  ///< Set once path and parameters are known to be valid.
  Permit permit;                   ///< Which keys its token may use.
  Access access;                   ///< See reading() and writing().

  /// Null: absent.
  const std::string* text(std::string_view name) const { return query.find(name); }
  bool flag(std::string_view name) const;
  std::uint64_t number(std::string_view name, std::uint64_t fallback, std::uint64_t most) const;
  raft::Duration duration(std::string_view name, raft::Duration fallback,
                          raft::Duration least = raft::Duration(1)) const;
  /// Absent if the parameter is.
  std::optional<Index> index(std::string_view name) const;
  /// From `?ttl=` or X-KV-TTL, and from `?pin=` or X-KV-Pin.
  Lifetime lifetime() const;
  /// Whether the client asks the leader itself: `?forward=false` or `Prefer: redirect`.
  bool redirects(const Route& route) const;
  /// Whether the header `Prefer` names this preference.
  bool prefers(std::string_view name) const;
  /// From `Prefer: turn`. Absent if the client does not wait in turn.
  std::optional<Turn> turn() const;
  raft::ReadLevel level() const;

  /// `access` with what the request says of timeout and consistency; for a write also the session.
  Access& reading() { return reading(limits.timeout); }
  Access& reading(raft::Duration default_timeout);
  Access& writing(const Command& command);

  /// From the path, or from `?key=` where that has none.
  Bytes key() const;
  Bytes prefix() const;
  /// Not empty, not too long, and permitted.
  void check_key(BytesView key) const;
  void check_value(BytesView value) const;
  /// Of a write: If-Match, If-None-Match or `?cas=`. Of several ETags the first; see `expected`.
  Condition condition();
  std::vector<Index> expected;  ///< All ETags of the condition, of which one is enough.
  /// Refuses a body where it would be ignored.
  void check_no_body() const;
  /// Of a read of a key that is there.
  void check_if_match(Index change_index) const;
  /// Refuses a condition where it would be ignored.
  void check_unconditional() const;
  /// Of a read, If-None-Match: the changes for which 304 is enough. Index 0 stands for all.
  std::vector<Index> known_changes() const;

 private:
  void check_scope(BytesView key) const;
  /// From Idempotency-Key. An opaque key is scoped to the prefixes `used`, so that it does not
  /// depend on those which the token gains later. A client that counts has one session for all.
  raft::Session session(const std::vector<std::string>& used) const;
};

/// The index of an entry, as the parameter or header field of that name has it.
Index parse_index(std::string_view name, std::string_view text);

}  // namespace kv
