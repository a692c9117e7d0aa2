// The interface that an application implements for the HTTP server.
#pragma once

#include <boost/asio/awaitable.hpp>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "kvserver/http/http_counters.hpp"
#include "kvserver/http/problem.hpp"
#include "kvserver/http/request.hpp"
#include "kvserver/http/response.hpp"

namespace kv {

/// Answers the requests of one connection. They come in runs: batches that have arrived completely
/// before the first request is served. `place` is a request's position in its run, from 0. The
/// Dialog holds the requests' state, so that a run of one request needs no allocation for it.
class Dialog {
 public:
  /// The data about a request that the connection needs in addition to the response.
  struct Receipt {
    RouteClass group = RouteClass::other;
    Style style = Style::json;  ///< The format of an error response.
    RaftFields position{};
  };

  virtual ~Dialog() = default;

  /// Called for each request in order, once all earlier ones are answered. A write may be served
  /// sooner, after Client::let_next_write_begin(). `request` stays valid until the reply. Both the
  /// call and the awaitable may throw.
  virtual boost::asio::awaitable<Response> serve(std::size_t place, Request& request) = 0;
  /// Converts an exception from serve() into a Problem. Returns nothing for an unexpected one.
  virtual std::optional<Problem> explain(const std::exception& error) const = 0;
  virtual Receipt receipt(std::size_t place) const = 0;
  /// The request has got a reply with this status, whether or not its client is still there.
  virtual void answered(std::size_t place, unsigned status) = 0;
  /// All requests of the run are answered.
  virtual void end_run() = 0;
};

/// How a request relates to the others of its connection.
enum class Pipelining : std::uint8_t {
  in_order,  ///< It begins when all earlier ones are answered.
  write,     ///< It may begin while earlier writes are under way.
  waits,     ///< It may wait for a change, so it ends its batch of pipelined requests.
};

/// Used on the server's executor only, unless a function says otherwise.
class Responder {
 public:
  virtual ~Responder() = default;

  /// Creates the Dialog for a new connection. `client` outlives it.
  virtual std::unique_ptr<Dialog> connect(Client& client) = 0;
  /// Whether a request is answered even when there are too many connections. Any thread.
  virtual bool is_health_check(std::string_view target) const = 0;
  /// Any thread may call this.
  virtual Pipelining pipelining_of(const Request& request) const = 0;
  /// Runs a step of long work when that delays nothing urgent, and never within this call.
  virtual void schedule(std::function<void()> step) = 0;
  /// Returns the Raft headers for the response to a malformed request.
  virtual RaftFields position() const = 0;
  /// Whether connections are to end with their present reply.
  virtual bool draining() const = 0;
};

}  // namespace kv
