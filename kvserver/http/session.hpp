// One client connection: reads requests, one after the other, and writes their replies in order.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include <libraft/options.hpp>
#include "kvserver/http/http_counters.hpp"
#include "kvserver/http/request_reader.hpp"
#include "kvserver/http/responder.hpp"
#include "kvserver/http/tls.hpp"

namespace kv {

/// Bounds on what one client, and all together, may take. Times are checked every `sweep`.
struct HttpLimits {
  ReadLimits read;
  std::size_t inflight_body_bytes_max = std::size_t{64} << 20;  ///< Over all connections.
  std::size_t reply_bytes_max = std::size_t{256} << 10;  ///< Unsent beyond: no further request is
                                                         ///< read until some are.
  /// Unsent over all connections. Beyond, streams and large replies wait for the clients that do
  /// not read theirs, until these are cut off.
  std::size_t all_reply_bytes_max = std::size_t{64} << 20;
  std::size_t connections_max = 4096;
  /// When there are so many, a newcomer takes the place of one that has been idle for so long.
  raft::Duration rest_min = std::chrono::seconds(1);
  /// Beyond them so many more are taken, to ask once whether the node is well (/livez, /readyz). Of
  /// anything else, and when nothing is asked in time, they hear that there are too many. A
  /// newcomer takes the place of the oldest.
  std::size_t spare_connections_max = 64;
  raft::Duration spare_deadline = std::chrono::seconds(1);

  raft::Duration head_deadline = std::chrono::seconds(10);  ///< From its first byte to its last.
  /// Within so long a body, or a reply, has to move on by the minimum rate, again and again: what
  /// came fast earlier buys no rest.
  raft::Duration body_grace = std::chrono::seconds(5);
  raft::Duration write_grace = std::chrono::seconds(10);
  /// The kernel hides a reader's progress until it has taken 150 kB or more, so a reply gets so
  /// many times `write_grace`, unless unread replies take half of `all_reply_bytes_max`.
  int write_periods = 3;
  std::uint64_t bytes_per_second_min = 1024;
  /// Load balancers keep connections for a minute; this side is to be the more patient one.
  raft::Duration idle = std::chrono::seconds(75);
  /// A stream in which nothing happens says so this often.
  raft::Duration heartbeat = std::chrono::seconds(15);
  /// How long a client may go on sending after its last reply: until it pauses, and in all.
  raft::Duration linger_pause = std::chrono::seconds(5);
  raft::Duration linger = std::chrono::seconds(30);
  raft::Duration sweep = std::chrono::milliseconds(100);
};

using HttpLog = std::function<void(raft::LogLevel, const std::string&)>;

/// What all connections of a server share. Outlives the last of them.
struct HttpShared {
  using Clock = std::chrono::steady_clock;

  Responder& service;
  HttpCounters& counters;
  const HttpLimits limits;
  const HttpLog log;
  HttpTls tls{};                         ///< Of connections that begin from now on.
  Clock::time_point now = Clock::now();  ///< Taken once per sweep: exact enough, and free.
  std::string common_fields{};           ///< Of every reply.
  std::uint64_t next_request_id = 0;
  std::string spare_bytes{};  ///< Memory for the next reply.
};

/// Runs on the server's executor only. Lives as long as its coroutine or an operation.
class HttpSession {
 public:
  virtual ~HttpSession() = default;
  /// Acts on a deadline that has passed.
  virtual void check_deadline() = 0;
  virtual void close() = 0;
  virtual bool is_closed() const = 0;
  /// Whether the client has got all that it will get.
  virtual bool has_ended() const = 0;
  /// Since when nothing is asked and nothing owed. Absent: something is.
  virtual std::optional<HttpShared::Clock::time_point> idle_since() const = 0;
};

/// Begins to serve a client. `is_spare`: one beyond the cap, see HttpLimits.
std::shared_ptr<HttpSession> serve_client(boost::asio::ip::tcp::socket socket,
                                          std::shared_ptr<HttpShared> shared, bool is_spare);

}  // namespace kv
