#include "subject.hpp"

#include <cstdlib>
#include <new>

namespace {

/// Returns the size at and above which the throwing `operator new` fails. The limit is global
/// because `operator new` takes no context. The program has only one thread.
std::size_t& failing_from() {
  static std::size_t bytes = ~std::size_t{0};
  return bytes;
}

}  // namespace

// Replaces the global allocation functions to simulate running out of memory. The throwing
// `operator new` fails for sizes of at least failing_from(). The nothrow form ignores that limit.
[[gnu::noinline]] void* operator new(std::size_t bytes) {
  void* const memory = bytes < failing_from() ? std::malloc(bytes + (bytes == 0 ? 1 : 0)) : nullptr;
  if (memory == nullptr) throw std::bad_alloc();
  return memory;
}
[[gnu::noinline]] void* operator new(std::size_t bytes, const std::nothrow_t&) noexcept {
  return std::malloc(bytes + (bytes == 0 ? 1 : 0));
}
[[gnu::noinline]] void operator delete(void* memory) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete(void* memory, std::size_t) noexcept { std::free(memory); }

raft::sim::Subject raft_sim::subject() {
  raft::sim::Subject subject = raft::sim::register_subject();
  subject.without_memory = [](std::size_t bytes) { failing_from() = bytes; };
  return subject;
}
