// The half of a connection that lives with its socket: it parses requests, formats replies, and
// checks deadlines.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <memory>
#include <optional>

#include "kvserver/http/http_shared.hpp"

namespace kv {

/// Runs on its socket's executor only. Its owner closes it before letting go of it.
class HttpSession {
 public:
  virtual ~HttpSession() = default;
  /// Acts on a deadline that has passed.
  virtual void check_deadline() = 0;
  virtual void close() = 0;
  virtual bool is_closed() const = 0;
  /// Since when nothing is asked and nothing owed. Absent: something is.
  virtual std::optional<HttpShared::Clock::time_point> idle_since() const = 0;
  /// When the connection was opened, if it holds a regular place and has never been authorized.
  virtual std::optional<HttpShared::Clock::time_point> unauthorized_since() const = 0;
};

/// Begins to serve a client. `is_spare`: one beyond the cap, see HttpLimits.
std::shared_ptr<HttpSession> serve_client(boost::asio::ip::tcp::socket socket,
                                          std::shared_ptr<HttpShared> shared, bool is_spare);

}  // namespace kv
