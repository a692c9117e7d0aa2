// Replaces operator new for a whole program, to count its memory and to make allocations fail.
#pragma once

#include <cstddef>
#include <functional>

namespace raft {

/// The bytes that all threads have allocated and not freed.
std::ptrdiff_t heap_bytes();

/// Calls `work`, and returns by how much heap_bytes() has risen at most meanwhile.
std::ptrdiff_t peak_heap_bytes_of(const std::function<void()>& work);

/// Calls `work`, and returns how many bytes this thread has freed meanwhile.
std::ptrdiff_t freed_bytes_of(const std::function<void()>& work);

/// Calls `work`, in which this thread's allocations fail after so many. False if it threw.
bool succeeds_with(std::size_t allocations, const std::function<void()>& work);

}  // namespace raft
