// What the memory store asks of the process's allocator, which is jemalloc or that of glibc.
#pragma once

#include <cstdint>
#include <optional>

namespace kv {

/// Whether jemalloc serves malloc() in this process, be it linked or preloaded.
bool uses_jemalloc();

/// Lets a thread of jemalloc return free pages to the system. Without it, the threads that allocate
/// do so, which takes too long only in a large heap.
void start_heap_thread();

/// Returns glibc's free pages to the system. Threads that allocate meanwhile may wait, for up to
/// 100 ms for each GiB of the heap. Does nothing with jemalloc, which returns them by itself.
void trim_heap();

/// Makes jemalloc forget which blocks this thread has just freed. It would hand out the same blocks
/// again, instead of filling the gaps in older pages.
void flush_thread_cache();

/// The free bytes in those of jemalloc's pages that are partly in use. The rounding to size classes
/// is not included. Absent: the allocator does not tell.
std::optional<std::uint64_t> heap_gap_bytes();

}  // namespace kv
