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
  boost::asio::any_io_executor executor;  ///< The service's.
  HttpCounters& counters;
  HttpLimits limits;
  HttpLog log;
};

/// Belongs to the thread that serves the sockets, and outlives the last of them.
struct HttpShared {
  using Clock = std::chrono::steady_clock;

  std::shared_ptr<const HttpSetup> setup;
  std::shared_ptr<Mailbox> to_service;
  std::shared_ptr<Mailbox> from_service;  ///< Only to be passed on to the service's executor.
  HttpTls tls{};                          ///< Of connections that begin from now on.
  bool is_draining = false;
  Clock::time_point now = Clock::now();  ///< Taken once per sweep: exact enough, and free.
  std::string common_fields{};           ///< Of every reply.
  std::uint64_t next_request_id = 0;
  std::string spare_bytes{};  ///< Memory for the next reply.
};

}  // namespace kv
