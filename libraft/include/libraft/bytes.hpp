// Fixed-width little-endian numbers and length-prefixed bytes, written and read with bounds checks:
// what libraft's own formats are made of, and what commands and snapshots need.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <optional>

#include <libraft/types.hpp>

namespace raft::util {

/// The number whose bytes in memory are those of `value` in little-endian order, and the reverse.
template <class Unsigned>
Unsigned little_endian(Unsigned value) {
  if constexpr (std::endian::native == std::endian::little) return value;
  auto bytes = std::bit_cast<std::array<char, sizeof value>>(value);
  std::reverse(bytes.begin(), bytes.end());
  return std::bit_cast<Unsigned>(bytes);
}

/// Appends to a buffer of the caller.
class Writer {
 public:
  explicit Writer(Bytes& out) : out_(out) {}

  void u8(std::uint8_t value) { out_.push_back(static_cast<char>(value)); }
  void u16(std::uint16_t value) { number(value); }
  void u32(std::uint32_t value) { number(value); }
  void u64(std::uint64_t value) { number(value); }
  void boolean(bool value) { u8(value ? 1 : 0); }
  /// A u32 length, then the bytes.
  void bytes(BytesView value);

 private:
  template <class Unsigned>
  void number(Unsigned value) {
    value = little_endian(value);
    out_.append(reinterpret_cast<const char*>(&value), sizeof value);
  }

  Bytes& out_;
};

/// Reads from bytes that may be hostile. The first failure sticks: everything after it reads as
/// zero and ok() stays false, so that callers check once at the end.
class Reader {
 public:
  explicit Reader(BytesView in) : in_(in) {}

  std::uint8_t u8() { return number<std::uint8_t>(); }
  std::uint16_t u16() { return number<std::uint16_t>(); }
  std::uint32_t u32() { return number<std::uint32_t>(); }
  std::uint64_t u64() { return number<std::uint64_t>(); }
  bool boolean();  ///< Anything but 0 and 1 is a failure.
  /// A view into the input.
  BytesView bytes(std::size_t length_max = ~std::size_t{0});
  /// So many bytes, whose number is known from elsewhere. A view into the input.
  BytesView take(std::size_t size) {
    if (size > in_.size()) fail();
    if (!ok_) return {};
    const BytesView taken(in_.data(), size);
    in_.remove_prefix(size);
    return taken;
  }
  /// A count of items that take at least `item_bytes_min` each: never more than can follow.
  std::size_t count(std::size_t item_bytes_min);

  void fail() { ok_ = false; }
  bool ok() const { return ok_; }
  std::size_t remaining() const { return ok_ ? in_.size() : 0; }
  /// Everything was read and nothing failed.
  bool done() const { return ok_ && in_.empty(); }

 private:
  template <class Unsigned>
  Unsigned number() {
    Unsigned value = 0;
    const BytesView taken = take(sizeof value);
    if (ok_) std::memcpy(&value, taken.data(), sizeof value);
    return little_endian(value);
  }

  BytesView in_;
  bool ok_ = true;
};

}  // namespace raft::util
