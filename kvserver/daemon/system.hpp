// What the system grants to this process, and is told of it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace kv {

/// The machine's memory, or what the process's control groups allow, if that is less. In bytes.
/// /proc and /sys are read below `root`.
std::uint64_t usable_memory(const std::string& root = {});

/// The limit on a store in so much memory. It leaves room for two copies, since a backup or
/// snapshot keeps what is overwritten while it is read.
std::uint64_t default_data_limit(std::uint64_t memory_bytes);

/// The size of the files in a folder, without those set aside in folders within; 0 if there is
/// none.
std::uint64_t bytes_below(const std::string& folder);

/// Raises the soft limit of open files, which is 1024 nearly everywhere for programs that use
/// select(), to the hard one. Returns the limit in force.
std::size_t raise_descriptor_limit();

/// Tells the service manager how the start and the end go on: sends "READY=1" and the like to the
/// socket that NOTIFY_SOCKET names (sd_notify(3)). Without one, or on an error, nothing happens.
void notify(std::string_view state);

}  // namespace kv
