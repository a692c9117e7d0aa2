// What the HTTP server asks of the application that it serves.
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

/// Answers the requests of one connection, run by run. All requests of a run have arrived
/// completely before the first is served, and `place` counts them from 0. It holds their state, so
/// that a run of one request needs no memory of its own for that.
class Dialog {
 public:
  /// What the connection has to know of a request beside its reply.
  struct Receipt {
    RouteClass group = RouteClass::other;
    Style style = Style::json;  ///< Of an error's reply.
    RaftFields position{};
  };

  virtual ~Dialog() = default;

  /// Called in the order of the places, once all earlier requests are answered; for a write also
  /// after Client::let_next_write_begin(). The request is valid until the reply. May throw, here or
  /// while it is awaited.
  virtual boost::asio::awaitable<Response> serve(std::size_t place, Request& request) = 0;
  /// What an exception of serve() other than a Problem means. Absent: it is unexpected.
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
  waits,     ///< It may wait for a change, so it is the last of its run.
};

/// Used on the server's executor only, unless a function says otherwise.
class Responder {
 public:
  virtual ~Responder() = default;

  /// For a new connection, which outlives the result.
  virtual std::unique_ptr<Dialog> connect(Client& client) = 0;
  /// Whether a request is answered even when there are too many connections. Any thread.
  virtual bool is_health_check(std::string_view target) const = 0;
  /// Any thread may call this.
  virtual Pipelining pipelining_of(const Request& request) const = 0;
  /// Runs a step of long work when that delays nothing urgent, and never within this call.
  virtual void schedule(std::function<void()> step) = 0;
  /// Returns the Raft headers for a reply to input that is no valid request.
  virtual RaftFields position() const = 0;
  /// Whether connections are to end with their present reply.
  virtual bool draining() const = 0;
};

}  // namespace kv
