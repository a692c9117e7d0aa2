// A hash of bytes: equal bytes have equal ones, different bytes practically never.
#pragma once

#include <cstdint>

#include <libraft/types.hpp>
#include "sim/checkers/fingerprint.hpp"

namespace raft::sim {

/// It is no CRC, which has one value for all records of one length that end with their own CRC.
inline std::uint64_t digest_of(BytesView bytes) { return Fingerprint().mix(bytes).value(); }

}  // namespace raft::sim
