// The limits of the HTTP server.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include <libraft/types.hpp>
#include "kvserver/http/http_counters.hpp"
#include "kvserver/http/request_reader.hpp"

namespace kv {

/// A body, reply or buffer of up to this size is exempt from the server-wide memory limits.
inline constexpr std::size_t small_bytes_max = std::size_t{16} << 10;

/// Resource limits for each client and for the whole server. Timeouts are checked every `sweep`.
struct HttpLimits {
  ReadLimits read;
  std::size_t inflight_body_bytes_max = std::size_t{64} << 20;  ///< Over all connections.
  /// While a connection has more unsent bytes than this, no further request is read from it.
  std::size_t reply_bytes_max = std::size_t{256} << 10;
  /// Once all connections together have more unsent bytes than this, each client gets a lower limit
  /// on unsent bytes and less time to read them.
  std::size_t crowded_bytes = std::size_t{32} << 20;
  /// The most requests in a run: a batch that arrives together on one connection. The value matches
  /// the 64 requests that a libraft session may have in flight.
  std::size_t run_requests_max = 64;
  /// A run ends with the request that takes it over this size.
  std::size_t run_bytes_max = std::size_t{64} << 10;
  /// The server-wide limit on pipelined requests, not counting the first of each run. Above it,
  /// each run has only one request.
  std::size_t all_pipelined_max = 4096;
  std::size_t connections_max = 4096;
  /// At the limit on connections, a new client replaces one that has been idle for at least this
  /// long.
  raft::Duration rest_min = std::chrono::seconds(1);
  /// This many connections are accepted beyond the limit, each for one health check (/livez,
  /// /readyz). If it sends another request, or none in time, it is told that there are too many
  /// connections. When all are in use, a new connection replaces the oldest.
  std::size_t spare_connections_max = 64;
  raft::Duration spare_deadline = std::chrono::seconds(1);

  /// The time allowed from the first to the last byte of a request's headers.
  raft::Duration head_deadline = std::chrono::seconds(10);
  /// In each period of this length, a body or a reply must advance at the minimum rate. Bytes from
  /// earlier periods do not count.
  raft::Duration body_grace = std::chrono::seconds(5);
  raft::Duration write_grace = std::chrono::seconds(10);
  /// A reply gets this many times `write_grace`, because the kernel shows a client's progress only
  /// after it has read 150 kB or more. That does not apply while unsent replies exceed
  /// `crowded_bytes`.
  int write_periods = 3;
  std::uint64_t bytes_per_second_min = 1024;
  /// Load balancers keep idle connections for a minute, and the server must keep them longer.
  raft::Duration idle = std::chrono::seconds(75);
  /// An idle stream sends a heartbeat at this interval.
  raft::Duration heartbeat = std::chrono::seconds(15);
  /// After the last reply, the server keeps reading until the client is silent for `linger_pause`,
  /// and for at most `linger` in total.
  raft::Duration linger_pause = std::chrono::seconds(5);
  raft::Duration linger = std::chrono::seconds(30);
  raft::Duration sweep = std::chrono::milliseconds(100);
};

inline bool is_crowded(const HttpLimits& limits, const HttpCounters& counters) {
  return counters.reply_bytes_unsent > limits.crowded_bytes;
}

/// Whether the server may keep reading a request of which `bytes` have arrived. Smaller bodies may
/// exceed the server-wide limit by up to a quarter, so that large uploads do not block other
/// writes.
inline bool has_room_for_body(const HttpLimits& limits, const HttpCounters& counters,
                              std::size_t bytes) {
  if (bytes <= small_bytes_max) return true;
  const std::size_t limit = limits.inflight_body_bytes_max;
  return counters.body_bytes_inflight <= limit + limit / 4 * small_bytes_max / bytes;
}

/// Returns the present limit on one connection's unsent bytes. It is low while is_crowded() holds.
inline std::size_t unsent_bytes_max(const HttpLimits& limits, const HttpCounters& counters) {
  return is_crowded(limits, counters) ? small_bytes_max : limits.reply_bytes_max;
}

}  // namespace kv
