// The checksum with which libraft protects its files and messages.
#pragma once

#include <cstdint>

#include <libraft/types.hpp>

namespace raft {

/// Returns the CRC32C of `bytes`, with the processor's instruction if it has one. To checksum data
/// in pieces, pass the result for the earlier pieces as `crc`.
std::uint32_t crc32c(BytesView bytes, std::uint32_t crc = 0);

}  // namespace raft
