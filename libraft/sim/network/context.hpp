// The state that all parts of a simulated network share, above all its weather.
#pragma once

#include <chrono>
#include <cstdint>
#include <set>

#include <libraft/types.hpp>
#include "core/random.hpp"
#include "sim/world/effects.hpp"
#include "sim/world/events.hpp"
#include "sim/world/trace.hpp"

namespace raft::sim {

/// The random faults of packets. May be changed at any time; packets under way keep their fate.
/// Rates are in permille. With all of them 0 each packet arrives once, in order and soon.
struct NetworkWeather {
  /// One way, drawn for each packet between these two.
  Duration latency_min = std::chrono::microseconds(50);
  Duration latency_max = std::chrono::microseconds(500);
  /// Bandwidth of one connection, in each direction; 0: no limit. Snapshots take their time without
  /// delaying other connections.
  std::uint64_t bytes_per_second = 125'000'000;
  /// How long a connection may be silent before the system closes it, as TCP does.
  Duration silence_max = std::chrono::seconds(5);

  // Of all packets.
  std::uint64_t delay = 0;  ///< 16 times as long as usual and more, with a heavy tail.
  Duration delay_max = std::chrono::seconds(2);
  std::uint64_t reset = 0;
  std::uint64_t bit_flip = 0;

  /// Of all packets but those of the handshake, without which no connection works.
  std::uint64_t drop = 0;

  // Of Raft's messages only: they may come in any order and number. Service messages rely on TCP
  // for that, and a request that comes twice would rightly be carried out twice.
  std::uint64_t duplicate = 0;
  std::uint64_t late_replay = 0;
  std::uint64_t reorder = 0;

  /// Of connections that break or whose process dies: the other end learns of it late.
  std::uint64_t half_open = 0;
};

struct NetworkContext {
  Events& events;
  Trace& trace;
  Effects& effects;
  core::Random random;
  NetworkWeather weather{};
  bool retransmits = false;      ///< As TCP does: a connection loses no frame to a block.
  std::set<NodeId> powerless{};  ///< Their systems close no connection and refuse no dial.

  Duration now() const { return events.now(); }
};

/// Draws a number only if the rate is not 0.
inline bool happens(core::Random& random, std::uint64_t permille) {
  return permille > 0 && random.between(0, 1000) < permille;
}

inline bool is_heads(core::Random& random) { return random.between(0, 2) == 0; }

/// From [low, high].
inline Duration draw_between(core::Random& random, Duration low, Duration high) {
  const auto from = static_cast<std::uint64_t>(low.count());
  const auto to = static_cast<std::uint64_t>(high.count());
  return Duration(static_cast<Duration::rep>(random.between(from, to + 1)));
}

inline Duration draw_latency(core::Random& random, const NetworkWeather& weather) {
  return draw_between(random, weather.latency_min, weather.latency_max);
}

}  // namespace raft::sim
