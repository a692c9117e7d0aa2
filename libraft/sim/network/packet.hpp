// Packets, one frame each, and the faults that each of them meets.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include <libraft/sim.hpp>
#include <libraft/types.hpp>
#include "sim/network/context.hpp"
#include "transport/frame.hpp"

namespace raft::sim {

/// The faults that a packet met. They count when it arrives: before that they had no effect.
class Marks {
 public:
  void add(Fault fault) { bits_ |= std::uint64_t{1} << static_cast<unsigned>(fault); }
  bool has(Fault fault) const { return (bits_ >> static_cast<unsigned>(fault) & 1) != 0; }
  bool empty() const { return bits_ == 0; }

 private:
  static_assert(static_cast<unsigned>(Fault::count_) <= 64);
  std::uint64_t bits_ = 0;
};

/// A frame, a part of one, or nothing but the end of the connection.
struct Packet {
  enum class Then : std::uint8_t {
    more,
    closed,  ///< The other end has closed.
    broken,  ///< The connection breaks behind these bytes.
  };

  Bytes bytes;
  Duration due{0};  ///< The instant of its arrival.
  Marks marks{};
  Then then = Then::more;
  bool is_message = false;  ///< One of Raft's own: may arrive in any order and number.
  bool waits_for_overtaking = false;
  bool is_piece = false;   ///< Of a frame that takes long to send; it is never lost alone.
  bool continues = false;  ///< A piece after the first: nothing may come between the two.
};

/// How many bytes the first of these frames takes; the frames are whole ones of a machine's output.
std::size_t first_frame_bytes(BytesView frames);
wire::FrameType type_of(BytesView frame);
/// The order of proposals rests on TCP, which loses none without all that follow it.
bool is_proposal_or_refusal(BytesView frame);
/// 0 if the header is not all there.
std::uint32_t checksum_of(BytesView frame);
/// For a reader of the trace.
std::string describe_frame(BytesView frame);

struct Fate {
  Duration latency{0};
  bool is_delayed = false;
  bool is_dropped = false;
  bool is_doubled = false;
  bool is_reordered = false;
  bool brings_old = false;                 ///< An old frame arrives with it.
  std::optional<std::size_t> breaks_at;    ///< After so many bytes the connection breaks.
  std::optional<std::size_t> flipped_bit;  ///< Counted from the front.
};

/// Frames of the handshake are only delayed, broken off and flipped, service messages also dropped.
Fate draw_fate(const NetworkWeather& weather, BytesView frame, core::Random& dice);

}  // namespace raft::sim
