// The framing of RocksDB's write-ahead logs and manifests, as far as it matters here:
//
//   log      := block*                       a block is 32 KiB, the last one may be shorter
//   block    := fragment* padding            fewer than 7 bytes of padding
//   fragment := crc:u32le length:u16le type:u8 byte*
//   record   := full | first middle* last    one write batch
//   crc      := masked CRC32C of type and bytes
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include <libraft/types.hpp>

namespace raft::storage {

/// Appends a record to the content of such a file.
void append_record(Bytes& file, BytesView record);

namespace framing {

inline constexpr std::size_t block_bytes = 32768;
inline constexpr std::size_t header_bytes = 7;

enum class Type : std::uint8_t { full = 1, first = 2, middle = 3, last = 4 };

struct Fragment {
  Type type = Type::full;
  std::size_t end = 0;

  bool begins_record() const { return type == Type::full || type == Type::first; }
  bool ends_record() const { return type == Type::full || type == Type::last; }
};

inline std::size_t end_of_block(std::size_t offset) {
  return (offset / block_bytes + 1) * block_bytes;
}

inline bool is_zero(BytesView bytes) { return bytes.find_first_not_of('\0') == BytesView::npos; }

// The fragment at an offset, if there is a whole and valid one.
std::optional<Fragment> fragment_at(BytesView wal, std::size_t offset);

// Where the header at an offset says that its fragment ends, or where that header would end.
std::size_t claimed_end(BytesView wal, std::size_t offset);

// Whether a sector did not reach the disk: its part of the fragment at `offset` is zeros.
bool has_hole(BytesView wal, std::size_t offset);

// Whether the checksum of the fragment at `offset` fits some length that the file has room for.
bool fits_another_length(BytesView block, std::size_t offset);

// Where the valid fragments at the front of a file end.
std::size_t valid_bytes(BytesView file);

}  // namespace framing

}  // namespace raft::storage
