// Determines how many CPU cores this process may use, and the default number of I/O threads.
#pragma once

#include <cstddef>
#include <string>

namespace kv {

/// Returns the number of cores in the affinity mask, capped by the cgroup CPU quota. The result is
/// at least 1. `root` is prepended to the paths /proc and /sys.
std::size_t usable_cores(const std::string& root = {});

/// Returns the default number of I/O threads. It is 0 for one or two cores, because the node's
/// strand and the storage thread already keep those cores busy.
std::size_t default_io_threads(std::size_t cores);

}  // namespace kv
