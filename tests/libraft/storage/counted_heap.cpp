#include "counted_heap.hpp"

#include <malloc.h>

#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <new>

namespace {

// Relaxed, or it would order the threads and hide their races from ThreadSanitizer.
std::atomic<std::ptrdiff_t> allocated_bytes{0};
std::atomic<std::ptrdiff_t> peak_bytes{0};
thread_local std::size_t allocations_left = SIZE_MAX;
thread_local std::ptrdiff_t freed_bytes = 0;

std::ptrdiff_t size_of(void* memory) {
  return memory == nullptr ? 0 : static_cast<std::ptrdiff_t>(malloc_usable_size(memory));
}

}  // namespace

// All forms that are used without alignment are replaced: a sanitizer's own would not fit ours.
void* operator new(std::size_t size, const std::nothrow_t&) noexcept {
  if (allocations_left == 0) return nullptr;
  --allocations_left;
  void* const memory = std::malloc(size == 0 ? 1 : size);
  const std::ptrdiff_t now =
      allocated_bytes.fetch_add(size_of(memory), std::memory_order_relaxed) + size_of(memory);
  std::ptrdiff_t peak = peak_bytes.load(std::memory_order_relaxed);
  while (peak < now && !peak_bytes.compare_exchange_weak(peak, now, std::memory_order_relaxed)) {
  }
  return memory;
}

void* operator new(std::size_t size) {
  if (void* memory = operator new(size, std::nothrow)) return memory;
  throw std::bad_alloc();
}

void operator delete(void* memory) noexcept {
  allocated_bytes.fetch_sub(size_of(memory), std::memory_order_relaxed);
  freed_bytes += size_of(memory);
  std::free(memory);
}

void operator delete(void* memory, std::size_t) noexcept { operator delete(memory); }

namespace raft {

std::ptrdiff_t heap_bytes() { return allocated_bytes.load(std::memory_order_relaxed); }

std::ptrdiff_t peak_heap_bytes_of(const std::function<void()>& work) {
  const std::ptrdiff_t before = heap_bytes();
  peak_bytes = before;
  work();
  return peak_bytes - before;
}

std::ptrdiff_t freed_bytes_of(const std::function<void()>& work) {
  const std::ptrdiff_t before = freed_bytes;
  work();
  return freed_bytes - before;
}

bool succeeds_with(std::size_t allocations, const std::function<void()>& work) {
  allocations_left = allocations;
  bool has_succeeded = true;
  try {
    work();
  } catch (const std::bad_alloc&) {
    has_succeeded = false;
  }
  allocations_left = SIZE_MAX;
  return has_succeeded;
}

}  // namespace raft
