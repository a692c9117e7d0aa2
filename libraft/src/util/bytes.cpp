#include <libraft/bytes.hpp>

#include "util/assert.hpp"

namespace raft::util {

void Writer::bytes(BytesView value) {
  RAFT_ASSERT(value.size() <= ~std::uint32_t{0});
  u32(static_cast<std::uint32_t>(value.size()));
  out_.append(value);
}

bool Reader::boolean() {
  const std::uint8_t value = u8();
  if (value > 1) fail();
  return value == 1;
}

BytesView Reader::bytes(std::size_t length_max) {
  const std::size_t length = u32();
  if (length > length_max) fail();
  return take(length);
}

std::size_t Reader::count(std::size_t item_bytes_min) {
  RAFT_ASSERT(item_bytes_min > 0);
  const std::size_t items = u32();
  if (items > remaining() / item_bytes_min) fail();
  return ok_ ? items : 0;
}

}  // namespace raft::util
