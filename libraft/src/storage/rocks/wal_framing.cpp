#include "storage/rocks/wal_framing.hpp"

#include <algorithm>
#include <bit>

#include <libraft/bytes.hpp>
#include "util/crc32c.hpp"

namespace raft::storage {

namespace framing {
namespace {

constexpr std::size_t crc_bytes = 4;
constexpr std::size_t sector_bytes = 512;
constexpr std::uint32_t crc_mask = 0xa282ead8u;

std::uint32_t unmasked(std::uint32_t crc) {
  const std::uint32_t rotated = crc - crc_mask;
  return (rotated >> 17) | (rotated << 15);
}

}  // namespace

std::optional<Fragment> fragment_at(BytesView wal, std::size_t offset) {
  const std::size_t block_end = std::min(end_of_block(offset), wal.size());
  if (block_end - offset < header_bytes) return std::nullopt;
  util::Reader in(wal.substr(offset, header_bytes));
  const std::uint32_t crc = unmasked(in.u32());
  const std::size_t length = in.u16();
  const std::uint8_t type = in.u8();
  if (type < static_cast<std::uint8_t>(Type::full) ||
      type > static_cast<std::uint8_t>(Type::last)) {
    return std::nullopt;
  }
  if (length > block_end - offset - header_bytes) return std::nullopt;
  const std::size_t summed = header_bytes - crc_bytes - 2;
  if (crc != util::crc32c(wal.substr(offset + header_bytes - summed, summed + length))) {
    return std::nullopt;
  }
  return Fragment{static_cast<Type>(type), offset + header_bytes + length};
}

std::size_t claimed_end(BytesView wal, std::size_t offset) {
  if (wal.size() - offset < header_bytes) return offset + header_bytes;
  return offset + header_bytes + util::Reader(wal.substr(offset + crc_bytes, 2)).u16();
}

bool has_hole(BytesView wal, std::size_t offset) {
  const std::size_t fragment_end =
      std::min({end_of_block(offset), wal.size(), claimed_end(wal, offset)});
  while (offset < fragment_end) {
    const std::size_t end = std::min((offset / sector_bytes + 1) * sector_bytes, fragment_end);
    if (is_zero(wal.substr(offset, end - offset))) return true;
    offset = end;
  }
  return false;
}

bool fits_another_length(BytesView block, std::size_t offset) {
  if (block.size() - offset < header_bytes) return false;
  const std::uint32_t crc = unmasked(util::Reader(block.substr(offset, crc_bytes)).u32());
  std::uint32_t sum = 0;
  for (std::size_t at = offset + header_bytes - 1; at < block.size(); ++at) {
    sum = util::crc32c(block.substr(at, 1), sum);
    if (sum == crc) return true;
  }
  return false;
}

std::size_t valid_bytes(BytesView file) {
  std::size_t valid = 0;
  for (std::size_t offset = 0; offset < file.size();) {
    const std::optional<Fragment> fragment = fragment_at(file, offset);
    if (!fragment) break;
    valid = fragment->end;
    offset = end_of_block(valid) - valid < header_bytes ? end_of_block(valid) : valid;
  }
  return valid;
}

}  // namespace framing

void append_record(Bytes& file, BytesView record) {
  using namespace framing;
  for (bool begins = true; begins || !record.empty(); begins = false) {
    if (end_of_block(file.size()) - file.size() < header_bytes) {
      file.resize(end_of_block(file.size()));
    }
    const BytesView part = record.substr(0, end_of_block(file.size()) - file.size() - header_bytes);
    record.remove_prefix(part.size());
    const Type type =
        record.empty() ? (begins ? Type::full : Type::last) : (begins ? Type::first : Type::middle);
    const Bytes summed = Bytes(1, static_cast<char>(type)).append(part);
    util::Writer(file).u32(std::rotr(util::crc32c(summed), 15) + crc_mask);
    util::Writer(file).u16(static_cast<std::uint16_t>(part.size()));
    file += summed;
  }
}

}  // namespace raft::storage
