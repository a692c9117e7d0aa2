// The table of operations, one row for each. From it come routing, the checks of parameters, Allow,
// rights, the help page, /openapi.json and the table in docs/server/http-api.md.
#pragma once

#include <boost/asio/awaitable.hpp>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "kvserver/http/http_counters.hpp"
#include "kvserver/http/request.hpp"

namespace kv {

class Call;
class Job;
class Service;
struct Response;
using Answer = boost::asio::awaitable<Response>;
/// The type of a function that carries an operation out.
using Handler = Answer(Service&, Call&);
/// The same for an operation that may do long work. The job ends with the handler.
using LongHandler = Answer(Service&, Call&, Job);

/// A request costs little time, and its reply little memory, whatever it says and the store holds.
struct Bounded {
  Handler* handle;
};
/// The cost grows with the request, its result or a backlog. Only such a route gets a Job, without
/// which the cache does no long work.
struct Unbounded {
  LongHandler* handle;
};

/// What a client must be allowed to do.
enum class Right : std::uint8_t { none, read, write, admin };

struct Route {
  std::string_view methods;  ///< "GET, HEAD"
  std::string_view path;     ///< "{key}" or "{id}" at its end stands for the rest, encoded.
  RouteClass group;
  Right right;
  std::string_view parameters;  ///< Names, a space behind each; one with "*" may occur repeatedly.
  std::string_view summary;
  std::variant<Bounded, Unbounded> cost;  ///< With the handler.
  // For /openapi.json. A body is "bytes", "text", a list of media types of text, or the name of a
  // schema there; empty: none.
  std::string_view gives = "text";
  std::string_view statuses = "200";  ///< Of success, separated by blanks.
  std::string_view takes{};
};

std::span<const Route> routes();

/// A parameter of the query, and what it means.
struct Parameter {
  std::string_view name;
  std::string_view meaning;
  std::string_view type = "string";  ///< Also "integer", "boolean", or "duration".
};
std::span<const Parameter> parameters();

/// The words of a list in the table: of "a, b" and of "a b " alike.
std::vector<std::string> words(std::string_view list);

/// The path before the part that is left to the handler.
std::string_view fixed_part(const Route& route);

/// The row for a request. Null: there is none.
const Route* match_route(Method method, std::string_view path);
/// The same, and one for OPTIONS. Throws a Problem if there is none.
const Route& find_route(Method method, std::string_view path);

}  // namespace kv
