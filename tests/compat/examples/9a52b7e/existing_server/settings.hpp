// The server's settings. They may differ between the nodes, and may change at a restart.
#pragma once

#include <cstdlib>
#include <string>

inline std::size_t from_environment(const char* name, std::size_t fallback) {
  const char* const value = std::getenv(name);
  return value != nullptr ? std::stoul(value) : fallback;
}

struct Settings {
  /// The store may read this one, because it changes no counter and no reply.
  std::size_t reserved_keys = from_environment("RESERVED_KEYS", 1000);
  /// Only the loop may check this limit, or a restart would replay old writes under a new one.
  std::size_t write_bytes_max = from_environment("WRITE_BYTES_MAX", 250);
};
