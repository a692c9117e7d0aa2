// Streams of frames for the fuzz targets.
#pragma once

#include <cstddef>

#include <libraft/bytes.hpp>
#include <libraft/types.hpp>
#include "transport/frame.hpp"
#include "util/crc32c.hpp"

namespace raft::fuzz {

/// Gives each frame of a stream the right magic and checksums, so that what is behind them is
/// tested too. Every eighth size stays as it is: then magic and checksums are tested.
inline Bytes mend_frames(BytesView input) {
  Bytes stream(input);
  if (input.size() % 8 == 0) return stream;
  constexpr std::size_t length_offset = 12;
  constexpr std::size_t payload_crc_offset = 16;
  constexpr std::size_t header_crc_offset = 20;
  const auto put = [&stream](std::size_t at, std::uint32_t crc) {
    Bytes bytes;
    util::Writer(bytes).u32(crc);
    stream.replace(at, bytes.size(), bytes);
  };
  for (std::size_t at = 0; at + wire::frame_header_bytes <= stream.size();) {
    stream.replace(at, 2, "\xb5\x52");
    const BytesView frame = BytesView(stream).substr(at);
    const std::size_t length = util::Reader(frame.substr(length_offset, 4)).u32();
    const BytesView payload = frame.substr(wire::frame_header_bytes, length);
    const std::size_t payload_bytes = payload.size();
    put(at + payload_crc_offset, util::crc32c(payload));
    put(at + header_crc_offset, util::crc32c(BytesView(stream).substr(at, header_crc_offset)));
    at += wire::frame_header_bytes + payload_bytes;
  }
  return stream;
}

}  // namespace raft::fuzz
