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

/// Answers the requests of one connection. Requests are served in batches, called runs. A run is
/// received in full before its first request is served. `place` is a request's zero-based position
/// in its run. Per-request state is stored in the Dialog, which saves an allocation when a run has
/// a single request.
class Dialog {
 public:
  /// Tells the connection how to finish a request: the route class under which to count it in the
  /// metrics, the format for errors, and the Raft headers for the response.
  struct Receipt {
    RouteClass group = RouteClass::other;
    Style style = Style::json;  ///< The response's format if this request fails.
    RaftFields position{};
  };

  virtual ~Dialog() = default;

  /// Serves one request. Requests are served in order, each after all earlier ones are answered. As
  /// an exception, Client::let_next_write_begin() lets the next write start early. `request` stays
  /// valid until the reply. Both the call and the awaitable may throw.
  virtual boost::asio::awaitable<Response> serve(std::size_t place, Request& request) = 0;
  /// Converts an exception from serve() into a Problem. Returns nothing for an unexpected one.
  virtual std::optional<Problem> explain(const std::exception& error) const = 0;
  virtual Receipt receipt(std::size_t place) const = 0;
  /// Reports the HTTP status of a request's reply. Called even if the client has disconnected.
  virtual void answered(std::size_t place, unsigned status) = 0;
  /// Called when all requests of the current batch have been answered.
  virtual void end_run() = 0;
};

/// When a request may start, relative to the other requests on its connection.
enum class Pipelining : std::uint8_t {
  in_order,  ///< The request starts once all earlier requests are answered.
  write,     ///< The request may start while earlier writes are in flight.
  waits,     ///< A watch or long poll. It may block, so it is the last of its pipelined batch.
};

/// Which of the server's shared resources a request may hold, judged by its head. This grants no
/// access: every request still goes to Dialog::serve().
struct Screening {
  bool is_authorized = true;  ///< The client has a valid token, or may read without one.
  bool needs_body = true;     ///< If false, the body is dropped as it arrives.
};

/// The application behind the HTTP server. Used on the server's executor only, unless a function
/// says otherwise.
class Responder {
 public:
  virtual ~Responder() = default;

  /// Creates the Dialog for a new connection. `client` outlives it.
  virtual std::unique_ptr<Dialog> connect(Client& client) = 0;
  /// Whether `target` is a health check, which is answered even when there are too many
  /// connections. Any thread may call this.
  virtual bool is_health_check(std::string_view target) const = 0;
  /// Returns the pipelining rule for `request`. Any thread may call this.
  virtual Pipelining pipelining_of(const Request& request) const = 0;
  /// Whether clients have to authenticate. Any thread may call this.
  virtual bool has_tokens() const = 0;
  /// Judges a request whose body may be incomplete. Any thread may call this.
  virtual Screening screen(const Request& request) const = 0;
  /// Queues one step of long-running work, to run when it will not delay urgent work. `step` never
  /// runs within this call.
  virtual void schedule(std::function<void()> step) = 0;
  /// Returns the Raft headers for the response to a malformed request.
  virtual RaftFields position() const = 0;
  /// Whether the server is shutting down, so that each connection closes after its current reply.
  virtual bool draining() const = 0;
};

}  // namespace kv
