// value := crc:u32le format:u8 body
// crc   := CRC32C of the key, then format and body
//
// The engine's own checksums protect only its files. This one also covers the way through memory,
// from the encoder to the decoder. It includes the key, so that a value under a wrong or damaged
// key is noticed too.
#include "storage/record.hpp"

#include <cstddef>
#include <cstdint>

#include <libraft/bytes.hpp>
#include "storage/keys.hpp"
#include "util/assert.hpp"
#include "util/crc32c.hpp"

namespace raft::storage {
namespace {

constexpr std::size_t crc_bytes = 4;
constexpr std::size_t envelope_bytes = crc_bytes + 1;

std::uint32_t checksum(BytesView key, BytesView format_and_body) {
  return util::crc32c(format_and_body, util::crc32c(key));
}

}  // namespace

Bytes blank_record() { return Bytes(envelope_bytes, '\0'); }

void seal(BytesView key, Bytes& record, std::uint32_t format) {
  RAFT_ASSERT(record.size() >= envelope_bytes);
  record[crc_bytes] = static_cast<char>(format);
  Bytes crc;
  util::Writer(crc).u32(checksum(key, BytesView(record).substr(crc_bytes)));
  record.replace(0, crc_bytes, crc);
}

Result<BytesView> unseal(BytesView key, BytesView value) {
  util::Reader in(value);
  const std::uint32_t crc = in.u32();
  const std::uint8_t format = in.u8();
  if (!in.ok()) return corrupt_record(key, "the value is too short");
  // The checksum comes first, so that a damaged format number is not reported as a newer format.
  if (crc != checksum(key, value.substr(crc_bytes))) {
    return corrupt_record(key, "checksum mismatch");
  }
  if (!is_known_format(format)) return unknown_format(describe_key(key), format);
  return value.substr(envelope_bytes);
}

std::uint32_t format_of(BytesView value) { return static_cast<std::uint8_t>(value[crc_bytes]); }

Error unknown_format(const std::string& what, std::uint32_t format) {
  return {Errc::newer_format,
          what + ": format " + std::to_string(format) +
              " is unknown here, where libraft reads formats up to " +
              std::to_string(newest_library_version) +
              "; it was written by a newer version and is intact: start that one"};
}

Error corrupt_record(BytesView key, const std::string& what) {
  return {Errc::corrupt, describe_key(key) + ": " + what};
}

}  // namespace raft::storage
