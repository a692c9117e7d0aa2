// The resource usage of this process, for Prometheus's standard process_* metrics.
#pragma once

#include <cstdint>
#include <optional>

namespace kv {

/// This process's resource usage. The optional fields are empty if /proc cannot be read, for
/// example when the process is out of file descriptors.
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
