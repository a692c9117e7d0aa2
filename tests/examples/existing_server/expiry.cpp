// Counts the basic blocks that the example's `expire` executes. Catches a walk over all counters,
// which a restart would repeat for each deadline in the log, and a wrong index of expiry times.
#include <cstdint>
#include <iostream>
#include <stdexcept>
#include <string>

#include "store.hpp"

namespace {

volatile std::uint64_t blocks = 0;

void expect(bool holds, const std::string& what) {
  if (!holds) throw std::runtime_error(what);
}

std::uint64_t blocks_to_expire(Store& store, std::int64_t now) {
  const std::uint64_t before = blocks;
  store.expire(now);
  return blocks - before;
}

/// Returns the cost of two sweeps, of which the second finds one counter due.
std::uint64_t blocks_beside(int lasting_counters) {
  Store store{Settings()};
  for (int key = 0; key < lasting_counters; ++key) {
    store.add("add " + std::to_string(key) + " 1 9000", 0);
  }
  store.add("add brief 1 100", 0);
  const std::uint64_t early = blocks_to_expire(store, 99);
  expect(store.get("brief") == "1", "a counter expires early");
  const std::uint64_t due = blocks_to_expire(store, 100);
  expect(store.get("brief") == "none" && store.get("0") == "1", "the wrong counters expire");
  return early + due;
}

void check_renewal_and_load() {
  Store store{Settings()};
  store.add("add renewed 1 100", 0);
  store.add("add renewed 1 100", 50);
  store.expire(100);
  expect(store.get("renewed") == "2", "a renewed counter expires at its former time");

  Store loaded{Settings()};
  loaded.add("add renewed 1 10", 0);
  loaded.load(store.dump());
  loaded.expire(149);
  expect(loaded.get("renewed") == "2", "load keeps an expiry time of the former state");
  loaded.expire(150);
  expect(loaded.get("renewed") == "none", "a loaded counter never expires");
}

}  // namespace

// With -fsanitize-coverage=trace-pc, the compiler calls this function in each basic block.
#ifdef __clang__
__attribute__((no_sanitize("coverage")))
#else
__attribute__((no_sanitize_coverage))
#endif
void count_block() asm("__sanitizer_cov_trace_pc");

void count_block() { blocks = blocks + 1; }

int main() try {
  const std::uint64_t few = blocks_beside(10), many = blocks_beside(10'000);
  std::cout << few << " blocks beside 10 counters, " << many << " beside 10,000\n";
  expect(few > 0, "no blocks are counted");
  expect(many <= 2 * few, "expire visits counters that are not due");
  check_renewal_and_load();
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
