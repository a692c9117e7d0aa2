// All numbers are little-endian.
//
//   frame  := header payload
//   header := magic:2 version:u8 type:u8 group:u64 length:u32 payload_crc:u32 header_crc:u32
//
//   magic    b5 52. The first byte is no ASCII and begins no TLS record, so that HTTP and TLS
//            clients on the wrong port are told apart by their first byte.
//   version  0 in a hello or refused frame, else the version that the handshake agreed on.
//   type     1 hello, 2 refused, 3 message, 4 service message.
//   group    0 in a hello or refused frame.
//   length   of the payload, at least 1.
//   payload_crc  CRC32C of the payload.
//   header_crc   CRC32C of the 20 bytes before it. A flipped bit in `group` would hand a valid
//                message to another group, and one in `length` would have the reader wait for bytes
//                that belong to later frames.
#include "transport/frame.hpp"

#include <string>
#include <utility>

#include <libraft/bytes.hpp>
#include "util/assert.hpp"
#include "util/crc32c.hpp"

namespace raft::wire {
namespace {

constexpr BytesView magic = "\xb5\x52";
constexpr std::size_t length_offset = 12;
constexpr std::size_t payload_crc_offset = 16;
constexpr std::size_t header_crc_offset = 20;

// An empty buffer that is larger than this is freed.
constexpr std::size_t idle_buffer_bytes_max = std::size_t{64} << 10;

struct Header {
  std::uint8_t version = 0;
  std::uint8_t type = 0;
  GroupId group;
  std::uint32_t length = 0;
  std::uint32_t payload_crc = 0;
  std::uint32_t header_crc = 0;
};

Header read_header(BytesView bytes) {
  util::Reader in(bytes.substr(magic.size(), frame_header_bytes - magic.size()));
  Header header;
  header.version = in.u8();
  header.type = in.u8();
  header.group = {in.u64()};
  header.length = in.u32();
  header.payload_crc = in.u32();
  header.header_crc = in.u32();
  return header;
}

bool is_known(std::uint8_t type) {
  return type >= static_cast<std::uint8_t>(FrameType::hello) &&
         type <= static_cast<std::uint8_t>(FrameType::service);
}

bool is_handshake(std::uint8_t type) {
  return type <= static_cast<std::uint8_t>(FrameType::refused);
}

// The first byte of an alert and of a handshake.
bool is_tls(BytesView begin) { return begin.front() == 21 || begin.front() == 22; }

Error corrupt(std::string detail) { return {Errc::corrupt, std::move(detail)}; }

Result<void> check(const Header& header, const FrameReader::Expected& expected) {
  if (!is_known(header.type)) {
    return corrupt("frame type " + std::to_string(header.type) + " is unknown");
  }
  const std::uint8_t version = is_handshake(header.type) ? handshake_version : expected.version;
  if (header.version != version) {
    return corrupt("frame version " + std::to_string(header.version) + " instead of " +
                   std::to_string(version));
  }
  if (is_handshake(header.type) && header.group != GroupId{}) {
    return corrupt("a handshake frame names group " + to_string(header.group));
  }
  if (header.length == 0) return corrupt("a frame without payload");
  if (header.length > expected.payload_bytes_max) {
    return corrupt("a frame of " + std::to_string(header.length) + " bytes where " +
                   std::to_string(expected.payload_bytes_max) + " are allowed");
  }
  return {};
}

std::uint32_t header_checksum(BytesView frame) {
  return util::crc32c(frame.substr(0, header_crc_offset));
}

// Release aa8bf2e has a header of 20 bytes, which ends with one checksum of header and payload.
bool is_of_first_release(const Header& header, BytesView bytes) {
  if (!is_handshake(header.type)) return false;
  const std::uint32_t of_header = util::crc32c(bytes.substr(0, payload_crc_offset));
  const BytesView payload = bytes.substr(header_crc_offset, header.length);
  return util::crc32c(payload, of_header) == header.payload_crc;
}

void patch(Bytes& out, std::size_t at, std::uint32_t value) {
  Bytes bytes;
  util::Writer(bytes).u32(value);
  out.replace(at, bytes.size(), bytes);
}

}  // namespace

std::size_t begin_frame(Bytes& out, std::uint8_t version, FrameType type, GroupId group) {
  const std::size_t start = out.size();
  out.append(magic);
  util::Writer header(out);
  header.u8(version);
  header.u8(static_cast<std::uint8_t>(type));
  header.u64(group.value);
  header.u32(0);  // Length and checksums are filled in by end_frame().
  header.u32(0);
  header.u32(0);
  return start;
}

void end_frame(Bytes& out, std::size_t start) {
  const std::size_t length = out.size() - start - frame_header_bytes;
  RAFT_ASSERT(length > 0);
  RAFT_ASSERT(length <= ~std::uint32_t{0});
  patch(out, start + length_offset, static_cast<std::uint32_t>(length));
  const BytesView frame = BytesView(out).substr(start);
  patch(out, start + payload_crc_offset, util::crc32c(frame.substr(frame_header_bytes)));
  patch(out, start + header_crc_offset, header_checksum(frame));
}

void FrameReader::feed(BytesView bytes) {
  in_buffer_ = !buffer_.empty();
  if (in_buffer_) buffer_.append(bytes);
  unread_ = in_buffer_ ? BytesView(buffer_) : bytes;
}

Result<std::optional<Frame>> FrameReader::next(const Expected& expected) {
  const BytesView begin = unread_.substr(0, magic.size());
  if (begin != magic.substr(0, begin.size())) {
    return corrupt(is_tls(begin) ? "it sends TLS, which this node is not set to use"
                                 : "not a raft frame");
  }
  if (unread_.size() < frame_header_bytes) return std::optional<Frame>();

  const Header header = read_header(unread_);
  if (const Result<void> checked = check(header, expected); !checked) return checked.error();
  if (header_checksum(unread_) != header.header_crc) {
    if (!is_of_first_release(header, unread_))
      return corrupt("a frame header with a wrong checksum");
    return Error{Errc::version_too_old,
                 "the peer runs release aa8bf2e (0.1.0-preview), which cannot share a cluster with "
                 "later ones"};
  }
  const std::size_t frame_bytes = frame_header_bytes + header.length;
  if (unread_.size() < frame_bytes) return std::optional<Frame>();

  const BytesView payload = unread_.substr(frame_header_bytes, header.length);
  if (util::crc32c(payload) != header.payload_crc) return corrupt("frame with a wrong checksum");
  unread_.remove_prefix(frame_bytes);
  return std::optional<Frame>(Frame{static_cast<FrameType>(header.type), header.group, payload});
}

void FrameReader::keep_rest() {
  if (in_buffer_) {
    buffer_.erase(0, buffer_.size() - unread_.size());
  } else {
    buffer_.assign(unread_);
  }
  if (buffer_.empty() && buffer_.capacity() > idle_buffer_bytes_max) Bytes().swap(buffer_);
  unread_ = {};
  in_buffer_ = false;
}

}  // namespace raft::wire
