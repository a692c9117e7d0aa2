#include "sim/network/packet.hpp"

#include <algorithm>
#include <bit>

#include "protocol/encoding.hpp"
#include "protocol/service.hpp"

#include <libraft/bytes.hpp>

namespace raft::sim {
namespace {

// The layout is at the head of transport/frame.cpp.
constexpr std::size_t version_offset = 2;
constexpr std::size_t type_offset = 3;
constexpr std::size_t length_offset = 12;
constexpr std::size_t checksum_offset = 20;

std::uint32_t number_at(BytesView frame, std::size_t offset) {
  return frame.size() < offset ? 0 : util::Reader(frame.substr(offset)).u32();
}

// Each doubling is half as likely as the last.
Duration draw_delay(core::Random& dice, const NetworkWeather& weather, Duration usual) {
  const int doublings = 4 + std::countr_zero(dice.next() | std::uint64_t{1} << 16);
  return std::min(usual * (std::int64_t{1} << doublings), std::max(weather.delay_max, usual));
}

std::size_t draw_bit(core::Random& dice, std::size_t bytes) {
  const auto byte = static_cast<std::size_t>(dice.between(0, bytes));
  const auto bit = static_cast<std::size_t>(dice.between(0, 8));
  return byte * 8 + bit;
}

}  // namespace

bool is_proposal_or_refusal(BytesView frame) {
  if (type_of(frame) != wire::FrameType::service) return false;
  const auto message = raft::decode<ServiceMessage>(
      frame.substr(wire::frame_header_bytes), static_cast<std::uint8_t>(frame[version_offset]));
  if (!message) return false;
  const auto* const reply = std::get_if<ProposeReply>(&message->body);
  return std::holds_alternative<ProposeRequest>(message->body) ||
         (reply != nullptr && reply->error != 0);
}

std::size_t first_frame_bytes(BytesView frames) {
  return wire::frame_header_bytes + number_at(frames, length_offset);
}

wire::FrameType type_of(BytesView frame) {
  return static_cast<wire::FrameType>(static_cast<unsigned char>(frame[type_offset]));
}

std::uint32_t checksum_of(BytesView frame) { return number_at(frame, checksum_offset); }

std::string describe_frame(BytesView frame) {
  const std::string size = std::to_string(frame.size()) + " bytes";
  if (frame.size() < wire::frame_header_bytes || frame.size() != first_frame_bytes(frame)) {
    return size + ", no whole frame";
  }
  const BytesView payload = frame.substr(wire::frame_header_bytes);
  const auto version = static_cast<std::uint8_t>(frame[version_offset]);
  switch (type_of(frame)) {
    case wire::FrameType::hello:
      return "hello";
    case wire::FrameType::refused:
      return "refused";
    case wire::FrameType::message:
      if (const auto message = raft::decode<Message>(payload, version)) return describe(*message);
      break;
    case wire::FrameType::service:
      if (const auto message = raft::decode<ServiceMessage>(payload, version)) {
        return name_of(message->body) + (", " + size);
      }
      break;
  }
  return size + " that cannot be read";
}

Fate draw_fate(const NetworkWeather& weather, BytesView frame, core::Random& dice) {
  Fate fate;
  fate.latency = draw_latency(dice, weather);
  if (happens(dice, weather.delay)) {
    fate.is_delayed = true;
    fate.latency = draw_delay(dice, weather, fate.latency);
  }
  if (happens(dice, weather.reset)) {
    fate.breaks_at = static_cast<std::size_t>(dice.between(0, frame.size()));
  }
  if (happens(dice, weather.bit_flip)) fate.flipped_bit = draw_bit(dice, frame.size());

  const wire::FrameType type = type_of(frame);
  if (type != wire::FrameType::message && type != wire::FrameType::service) return fate;
  fate.is_dropped = happens(dice, weather.drop);
  if (fate.is_dropped && is_proposal_or_refusal(frame)) {
    fate.is_dropped = false;
    fate.breaks_at = 0;
  }
  if (type != wire::FrameType::message) return fate;
  fate.is_doubled = happens(dice, weather.duplicate);
  fate.brings_old = happens(dice, weather.late_replay);
  fate.is_reordered = happens(dice, weather.reorder);
  return fate;
}

}  // namespace raft::sim
