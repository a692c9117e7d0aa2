// The resource usage of this process, for Prometheus's standard process_* metrics.
#pragma once

#include <cstdint>
#include <optional>

namespace kv {

/// A number is absent if /proc cannot be read, as when the process has no descriptor left.
struct ProcessUsage {
  double cpu_seconds = 0;
  std::uint64_t descriptors_max = 0;
  std::optional<std::uint64_t> descriptors;
  std::optional<std::uint64_t> resident_bytes;
  std::optional<std::uint64_t> virtual_bytes;
  std::optional<std::uint64_t> threads;
};

ProcessUsage process_usage();

}  // namespace kv
