// The clock of the library's timers: CLOCK_BOOTTIME, which goes on while the machine is suspended.
#pragma once

#include <cstdint>

#include <libraft/types.hpp>

namespace raft::node {

Instant boot_time_now();

/// Is the same for all processes whose boot_time_now() counts from the same moment. 0: not known.
std::uint64_t boot_clock_id();

}  // namespace raft::node
