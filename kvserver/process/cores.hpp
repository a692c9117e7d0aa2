// How many processor cores this process may use, and how many I/O threads follow from that.
#pragma once

#include <cstddef>
#include <string>

namespace kv {

/// The cores of its affinity mask, or the whole cores of its control groups' quota if those are
/// fewer; at least 1. /proc and /sys are read below `root`.
std::size_t usable_cores(const std::string& root = {});

/// None on up to two cores, which the strand and the storage thread keep busy.
std::size_t default_io_threads(std::size_t cores);

}  // namespace kv
