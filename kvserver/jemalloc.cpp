// What the executable must define in order to run on jemalloc.
#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdlib>

extern "C" {
// The settings that jemalloc reads before its first allocation. MALLOC_CONF overrides them.
[[gnu::used, gnu::visibility("default")]] const char* malloc_conf =
    // A worker restores the data and the event loop changes it, so both must use the same pages.
    "narenas:1,"
    // See start_heap_thread().
    "max_background_threads:1,"
    // Free pages count against a container's limit. By default they would stay for ten seconds.
    "dirty_decay_ms:1000";

// The jemalloc of conda-forge lacks this function, and its free() crashes on a block of glibc's.
// This definition also hides that of a heap profiler, so it calls functions that profilers know.
[[gnu::used, gnu::visibility("default")]] void* aligned_alloc(std::size_t alignment,
                                                              std::size_t size) noexcept {
  if (alignment <= alignof(std::max_align_t)) return std::malloc(std::max(size, alignment));
  void* block = nullptr;
  if (const int error = ::posix_memalign(&block, alignment, size)) errno = error;
  return block;
}
}
