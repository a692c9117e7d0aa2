#include "kvserver/store/heap.hpp"

#include <dlfcn.h>
#include <malloc.h>

#include <algorithm>
#include <cstddef>

namespace kv {
namespace {

using Mallctl = int(const char* name, void* value, std::size_t* size, void* new_value,
                    std::size_t new_size);

const void* library_of(const void* symbol) {
  Dl_info info{};
  return ::dladdr(symbol, &info) != 0 ? info.dli_fbase : nullptr;
}

// It is looked up at run time, because only the server's executable links jemalloc. A dependency
// may also load jemalloc without making it the process's allocator. The result is then null, too.
Mallctl* mallctl() {
  static Mallctl* const function = [] {
    void* const found = ::dlsym(RTLD_DEFAULT, "mallctl");
    const bool serves_malloc = library_of(found) == library_of(::dlsym(RTLD_DEFAULT, "malloc"));
    return serves_malloc ? reinterpret_cast<Mallctl*>(found) : nullptr;
  }();
  return function;
}

std::optional<std::size_t> statistic(const char* name) {
  std::size_t value = 0;
  std::size_t size = sizeof value;
  if (mallctl()(name, &value, &size, nullptr, 0) != 0) return std::nullopt;
  return value;
}

}  // namespace

bool uses_jemalloc() { return mallctl() != nullptr; }

void start_heap_thread() {
  bool is_on = true;
  if (uses_jemalloc()) mallctl()("background_thread", nullptr, nullptr, &is_on, sizeof is_on);
}

void trim_heap() {
#ifdef __GLIBC__
  if (!uses_jemalloc()) ::malloc_trim(0);
#endif
}

void flush_thread_cache() {
  if (uses_jemalloc()) mallctl()("thread.tcache.flush", nullptr, nullptr, nullptr, 0);
}

std::optional<std::uint64_t> heap_gap_bytes() {
  if (!uses_jemalloc()) return std::nullopt;
  std::uint64_t epoch = 1;  // Writing it refreshes the statistics.
  mallctl()("epoch", nullptr, nullptr, &epoch, sizeof epoch);
  const std::optional<std::size_t> active = statistic("stats.active");
  const std::optional<std::size_t> allocated = statistic("stats.allocated");
  if (!active || !allocated) return std::nullopt;
  return *active - std::min(*active, *allocated);
}

}  // namespace kv
