// State shared by the connections of one I/O thread.
#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include <libraft/options.hpp>
#include "kvserver/http/http_counters.hpp"
#include "kvserver/http/http_limits.hpp"
#include "kvserver/http/mailbox.hpp"
#include "kvserver/http/responder.hpp"
#include "kvserver/http/tls.hpp"

namespace kv {

/// Receives the HTTP server's log messages. May be called on any thread.
using HttpLog = std::function<void(raft::LogLevel, const std::string&)>;

/// Immutable settings shared by all connections of a server.
struct HttpSetup {
  Responder& service;
  boost::asio::any_io_executor executor;  ///< The executor on which `service` runs.
  HttpCounters& counters;
  HttpLimits limits;
  HttpLog log;
};

/// State shared by the connections of one I/O thread. This object outlives the connections, and is
/// used only on that thread.
struct HttpShared {
  using Clock = std::chrono::steady_clock;

  std::shared_ptr<const HttpSetup> setup;
  std::shared_ptr<Mailbox> to_service;
  /// Posts work from the service's thread to this I/O thread. Use it only on the service's
  /// executor.
  std::shared_ptr<Mailbox> from_service;
  HttpTls tls{};  ///< The TLS context for new connections.
  bool is_draining = false;
  /// The time of the last sweep. No deadline may begin at it: after a pause of the process, the
  /// sockets are served before the next sweep, which would hold the pause against their clients.
  Clock::time_point now = Clock::now();
  Clock::time_point previous_now = now;  ///< What `now` was before its last refresh.
  Clock::duration stalled{};             ///< The sum of this thread's stalls until `now`.
  std::string common_fields{};           ///< The header lines that every reply has.
  std::uint64_t next_request_id = 0;
  std::string spare_bytes{};  ///< A buffer kept for reuse by the next reply.

  /// Returns the sum of this thread's stalls until `time`. A stall is an interval between two
  /// sweeps that is more than twice as long as it should be.
  Clock::duration stalled_until(Clock::time_point time) const {
    return time - now > 2 * setup->limits.sweep ? stalled + (time - now) : stalled;
  }
};

}  // namespace kv
