// Frames and what is in them. A stream gives the same frames in whatever portions it comes; a
// payload that can be decoded is the encoding of what it gives.
#include <algorithm>
#include <cstdint>
#include <vector>

#include "protocol/encoding.hpp"
#include "protocol/hello.hpp"
#include "protocol/limits.hpp"
#include "protocol/message.hpp"
#include "protocol/service.hpp"
#include "tests/simulation/fuzz/frames.hpp"
#include "util/assert.hpp"

namespace raft::fuzz {
namespace {

struct Cut {
  Bytes frames;  ///< Those that were read, framed again.
  bool is_refused = false;
  bool operator==(const Cut&) const = default;
};

template <class Value>
void check_encoding(const Value& value, BytesView payload) {
  if (!value) return;
  Bytes again;
  encode(*value, again);
  RAFT_ASSERT(again == payload);
}

void check_payload(const wire::Frame& frame) {
  switch (frame.type) {
    case wire::FrameType::hello:
      // What follows the known fields is skipped.
      if (const auto hello = decode<Hello>(frame.payload)) {
        Bytes again;
        encode(*hello, again);
        RAFT_ASSERT(frame.payload.starts_with(again));
      }
      return;
    case wire::FrameType::refused:
      return check_encoding(decode<Refused>(frame.payload), frame.payload);
    case wire::FrameType::message:
      return check_encoding(decode<Message>(frame.payload), frame.payload);
    case wire::FrameType::service:
      return check_encoding(decode<ServiceMessage>(frame.payload), frame.payload);
  }
}

Cut cut(BytesView stream, std::size_t portion) {
  constexpr std::uint8_t version = 1;
  Cut result;
  wire::FrameReader reader;
  for (std::size_t at = 0; at < stream.size() && !result.is_refused; at += portion) {
    reader.feed(stream.substr(at, portion));
    for (;;) {
      const auto frame = reader.next({version, frame_bytes_max});
      result.is_refused = !frame;
      if (!frame || !*frame) break;
      const bool is_handshake = (*frame)->type <= wire::FrameType::refused;
      const std::size_t start =
          wire::begin_frame(result.frames, is_handshake ? wire::handshake_version : version,
                            (*frame)->type, (*frame)->group);
      result.frames.append((*frame)->payload);
      wire::end_frame(result.frames, start);
      check_payload(**frame);
    }
    reader.keep_rest();
  }
  RAFT_ASSERT(stream.starts_with(result.frames));
  return result;
}

}  // namespace
}  // namespace raft::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace raft::fuzz;
  if (size == 0) return 0;
  const raft::Bytes stream = mend_frames({reinterpret_cast<const char*>(data), size});
  const Cut whole = cut(stream, stream.size());
  RAFT_ASSERT(cut(stream, 1 + stream.size() % 31) == whole);
  return 0;
}
