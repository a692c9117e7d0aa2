// What the HTTP server counts. Plain numbers, touched on the server's executor only.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>

#include "kvserver/http/tls.hpp"

namespace kv {

/// What replies are counted by. Few and fixed, whatever clients ask for.
enum class RouteClass : std::uint8_t { plain, kv, watch, cluster, status, health, metrics, other };
inline constexpr std::size_t route_class_count = 8;

/// "plain", "kv", ...
std::string_view to_string(RouteClass);

struct HttpCounters {
  /// How many there were of each status.
  std::array<std::map<unsigned, std::uint64_t>, route_class_count> replies;
  std::uint64_t connections_open = 0;
  std::uint64_t connections_accepted = 0;
  std::uint64_t connections_refused = 0;  ///< Above the cap.
  std::uint64_t connections_idle = 0;     ///< Closed because nothing came.
  std::uint64_t connections_slow = 0;     ///< Cut: a head, body or reply took too long.
  std::uint64_t body_bytes_inflight = 0;  ///< Bodies being received or waiting for their entry.
  std::uint64_t reply_bytes_unsent = 0;   ///< Replies that clients have not taken yet.
  std::uint64_t bytes_received = 0;
  std::uint64_t bytes_sent = 0;
  CertificateExpiry certificate;

  void count(RouteClass route, unsigned status) {
    ++replies[static_cast<std::size_t>(route)][status];
  }
};

}  // namespace kv
