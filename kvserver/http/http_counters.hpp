// What the HTTP server counts.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <ctime>
#include <map>
#include <string_view>

#include "kvserver/http/tls.hpp"

namespace kv {

/// What replies are counted by. Few and fixed, whatever clients ask for.
enum class RouteClass : std::uint8_t { plain, kv, watch, cluster, status, health, metrics, other };
inline constexpr std::size_t route_class_count = 8;

/// "plain", "kv", ...
std::string_view to_string(RouteClass);

/// The totals are all that I/O threads share. The rest is for the service's executor only.
struct HttpCounters {
  using Total = std::atomic<std::uint64_t>;

  /// How many there were of each status.
  std::array<std::map<unsigned, std::uint64_t>, route_class_count> replies;
  Total connections_open = 0;
  Total connections_arriving = 0;      ///< Accepted, and on their way to an I/O thread.
  Total connections_regular = 0;       ///< Open, and no spare ones.
  Total connections_unauthorized = 0;  ///< Regular, and without an authorized request so far.
  Total connections_unended = 0;       ///< Their clients may still get something.
  Total connections_accepted = 0;
  Total connections_refused = 0;  ///< Above the cap, or unauthorized and closed at the cap.
  Total connections_idle = 0;     ///< Closed because nothing came.
  Total connections_slow = 0;     ///< Cut: a head, body or reply took too long.
  Total requests_pipelined = 0;   ///< Unanswered, and not the first of their run.
  Total body_bytes_inflight = 0;  ///< Bodies being received or waiting for their entry.
  Total reply_bytes_unsent = 0;   ///< Replies that clients have not taken yet.
  Total bytes_received = 0;
  Total bytes_sent = 0;
  CertificateExpiry certificate;
  bool has_unusable_files = false;  ///< A file has changed so that the next start would fail.
  std::time_t began = std::time(nullptr);  ///< The counting began with the process.

  void count(RouteClass route, unsigned status) {
    ++replies[static_cast<std::size_t>(route)][status];
  }
};

}  // namespace kv
