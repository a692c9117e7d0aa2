// The limits of the HTTP server.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include <libraft/types.hpp>
#include "kvserver/http/http_counters.hpp"
#include "kvserver/http/request_reader.hpp"

namespace kv {

/// So many bytes of a body, a reply or a buffer need no room under a limit for all connections.
inline constexpr std::size_t small_bytes_max = std::size_t{16} << 10;

/// Bounds on what one client, and all together, may take. Times are checked every `sweep`.
struct HttpLimits {
  ReadLimits read;
  std::size_t inflight_body_bytes_max = std::size_t{64} << 20;  ///< Over all connections.
  std::size_t reply_bytes_max = std::size_t{256} << 10;  ///< Unsent beyond: no further request is
                                                         ///< read until some are.
  /// Unsent over all connections. Beyond, a client may leave less unread, and for less long.
  std::size_t crowded_bytes = std::size_t{32} << 20;
  /// A run is the requests of one connection that have arrived together and are served together. A
  /// session of libraft has at most 64 requests under way.
  std::size_t run_requests_max = 64;
  std::size_t run_bytes_max = std::size_t{64} << 10;  ///< The request that exceeds it is the last.
  /// Requests after the first of their run, over all connections. Beyond, a run has one request.
  std::size_t all_pipelined_max = 4096;
  std::size_t connections_max = 4096;
  /// At the limit on connections, a new client replaces one that has been idle for at least this
  /// long.
  raft::Duration rest_min = std::chrono::seconds(1);
  /// This many connections are accepted beyond the limit, each for one health check (/livez,
  /// /readyz). Any other request, or none in time, gets the answer that there are too many
  /// connections. A new one replaces the oldest.
  std::size_t spare_connections_max = 64;
  raft::Duration spare_deadline = std::chrono::seconds(1);

  raft::Duration head_deadline = std::chrono::seconds(10);  ///< From its first byte to its last.
  /// In each period of this length, a body or a reply must advance at the minimum rate. Bytes from
  /// earlier periods do not count.
  raft::Duration body_grace = std::chrono::seconds(5);
  raft::Duration write_grace = std::chrono::seconds(10);
  /// The kernel hides a reader's progress until it has taken 150 kB or more, so a reply gets so
  /// many times `write_grace`, unless unread replies exceed `crowded_bytes`.
  int write_periods = 3;
  std::uint64_t bytes_per_second_min = 1024;
  /// Load balancers keep idle connections for a minute, and the server must keep them longer.
  raft::Duration idle = std::chrono::seconds(75);
  /// An idle stream sends a heartbeat at this interval.
  raft::Duration heartbeat = std::chrono::seconds(15);
  /// How long a client may go on sending after its last reply: until it pauses, and in all.
  raft::Duration linger_pause = std::chrono::seconds(5);
  raft::Duration linger = std::chrono::seconds(30);
  raft::Duration sweep = std::chrono::milliseconds(100);
};

inline bool is_crowded(const HttpLimits& limits, const HttpCounters& counters) {
  return counters.reply_bytes_unsent > limits.crowded_bytes;
}

/// Whether a request of which so many bytes have arrived may go on. The smaller its body, the
/// further it may exceed the limit, by a quarter at most: large uploads must not stop other writes.
inline bool has_room_for_body(const HttpLimits& limits, const HttpCounters& counters,
                              std::size_t bytes) {
  if (bytes <= small_bytes_max) return true;
  const std::size_t limit = limits.inflight_body_bytes_max;
  return counters.body_bytes_inflight <= limit + limit / 4 * small_bytes_max / bytes;
}

/// How much one client may leave unread now: little, if all together leave too much.
inline std::size_t unsent_bytes_max(const HttpLimits& limits, const HttpCounters& counters) {
  return is_crowded(limits, counters) ? small_bytes_max : limits.reply_bytes_max;
}

}  // namespace kv
