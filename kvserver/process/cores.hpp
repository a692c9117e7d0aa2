// How many processor cores this process may use, and how many I/O threads follow from that.
#pragma once

#include <cstddef>
#include <string>

namespace kv {

/// Returns the number of cores in the affinity mask, capped by the cgroup quota in whole cores, and
/// at least 1. /proc and /sys are read below `root`.
std::size_t usable_cores(const std::string& root = {});

/// Returns 0 for up to two cores, since the node's strand and the storage thread keep those busy.
std::size_t default_io_threads(std::size_t cores);

}  // namespace kv
