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

/// Resource limits for each client and for the whole server. The field `sweep` is the interval at
/// which timeouts are checked.
struct HttpLimits {
  ReadLimits read;
  /// The limit on request body bytes held by all connections together; see has_room_for_body().
  std::size_t inflight_body_bytes_max = std::size_t{64} << 20;
  /// While a connection has more unsent bytes than this, no further request is read from it.
  std::size_t reply_bytes_max = std::size_t{256} << 10;
  /// Once all connections together have more unsent bytes than this, each client gets a lower limit
  /// on unsent bytes and less time to read them.
  std::size_t crowded_bytes = std::size_t{32} << 20;
  /// The maximum number of requests in a run (a batch of pipelined requests on one connection). It
  /// matches the 64 requests that a libraft session may have in flight.
  std::size_t run_requests_max = 64;
  /// No more requests are added to a run (a batch of pipelined requests) once it exceeds this size.
  std::size_t run_bytes_max = std::size_t{64} << 10;
  /// The server-wide limit on pipelined requests. The first request of each connection's batch does
  /// not count. Above the limit, connections read one request at a time.
  std::size_t all_pipelined_max = 4096;
  std::size_t connections_max = 4096;
  /// At the connection limit, a new connection replaces one that has been unauthorized or idle at
  /// least this long.
  raft::Duration rest_min = std::chrono::seconds(1);
  /// How many spare connections are accepted beyond `connections_max`. Each may send one health
  /// check (/livez, /readyz) within `spare_deadline`; otherwise it receives a "too many
  /// connections" error. When all spares are in use, a new connection replaces the oldest spare.
  std::size_t spare_connections_max = 64;
  raft::Duration spare_deadline = std::chrono::seconds(1);

  /// If a client's first TLS message has waited this long, and the client has closed its sending
  /// side, it gets no handshake. A probe that closes its side at once still gets the certificate.
  raft::Duration abandoned_handshake_age = std::chrono::milliseconds(100);
  /// The time allowed from the first to the last byte of a request's headers.
  raft::Duration head_deadline = std::chrono::seconds(10);
  /// A request body must arrive at an average of `bytes_per_second_min` or more in every period of
  /// this length.
  raft::Duration body_grace = std::chrono::seconds(5);
  /// The period for detecting clients that read replies too slowly. A client's quota, the bytes
  /// that it must read to count as making progress, is `write_grace` * `bytes_per_second_min`,
  /// by default 10 KiB.
  raft::Duration write_grace = std::chrono::seconds(10);
  /// How many periods of `write_grace` a client may take to read its quota. Several are allowed,
  /// because a client that reads steadily can appear stalled: the kernel reports sent bytes only in
  /// steps of 150 kB or more. While unsent replies exceed `crowded_bytes`, only one period is
  /// allowed.
  int write_periods = 3;
  std::uint64_t bytes_per_second_min = 1024;
  /// The idle timeout of a connection. It must exceed that of load balancers, usually one minute.
  raft::Duration idle = std::chrono::seconds(75);
  /// An idle stream sends a heartbeat at this interval.
  raft::Duration heartbeat = std::chrono::seconds(15);
  /// Before closing a connection, the server keeps reading, so that a TCP reset does not destroy
  /// the last reply. It stops once the client is silent for `linger_pause`, or after `linger` in
  /// total.
  raft::Duration linger_pause = std::chrono::seconds(5);
  raft::Duration linger = std::chrono::seconds(30);
  raft::Duration sweep = std::chrono::milliseconds(100);
};

inline bool is_crowded(const HttpLimits& limits, const HttpCounters& counters) {
  return counters.reply_bytes_unsent > limits.crowded_bytes;
}

/// Whether the server may keep reading a request body of which `bytes` have arrived. To keep large
/// uploads from blocking smaller writes, smaller bodies may exceed the server-wide limit on body
/// bytes. The smaller the body, the larger the allowed excess, up to 25%.
inline bool has_room_for_body(const HttpLimits& limits, const HttpCounters& counters,
                              std::size_t bytes) {
  if (bytes <= small_bytes_max) return true;
  const std::size_t limit = limits.inflight_body_bytes_max;
  return counters.body_bytes_inflight <= limit + limit / 4 * small_bytes_max / bytes;
}

/// Returns the current limit on one connection's unsent bytes. The limit is lower while the server
/// holds too many unsent bytes in total.
inline std::size_t unsent_bytes_max(const HttpLimits& limits, const HttpCounters& counters) {
  return is_crowded(limits, counters) ? small_bytes_max : limits.reply_bytes_max;
}

}  // namespace kv
