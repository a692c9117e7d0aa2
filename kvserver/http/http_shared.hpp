// What the connections of one thread have in common.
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

/// Called on any thread.
using HttpLog = std::function<void(raft::LogLevel, const std::string&)>;

/// The same for all connections of a server, and never changed.
struct HttpSetup {
  Responder& service;
  boost::asio::any_io_executor executor;  ///< The executor on which `service` runs.
  HttpCounters& counters;
  HttpLimits limits;
  HttpLog log;
};

/// Belongs to the thread that serves the sockets, and outlives the last of them.
struct HttpShared {
  using Clock = std::chrono::steady_clock;

  std::shared_ptr<const HttpSetup> setup;
  std::shared_ptr<Mailbox> to_service;
  /// Pipelines send through it, and only on the service's executor.
  std::shared_ptr<Mailbox> from_service;
  HttpTls tls{};  ///< The TLS context for new connections.
  bool is_draining = false;
  Clock::time_point now = Clock::now();  ///< Updated once per sweep, to save clock reads.
  std::string common_fields{};           ///< The header lines that every reply has.
  std::uint64_t next_request_id = 0;
  std::string spare_bytes{};  ///< Memory for the next reply.
};

}  // namespace kv
