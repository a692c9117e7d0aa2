// The memory of a process follows the size of its data when values grow or shrink.
#include <algorithm>
#include <future>
#include <numeric>
#include <random>
#include <vector>

#include "bounded.hpp"
#include "kvserver/cache/spare_memory.hpp"
#include "kvserver/store/heap.hpp"

namespace kv::eviction_cases::memory {
namespace {

constexpr std::uint64_t data_bytes = std::uint64_t{40} << 20;
constexpr std::uint64_t history_bytes = 1000;

struct Sizes {
  std::size_t before;
  std::size_t after;
  std::uint64_t one_stays_in;
};

// As the housekeeper does, without its pauses. Returns the number of steps.
std::size_t reclaim(SpareMemory& spare) {
  for (std::size_t steps = 0;; ++steps) {
    const SpareMemory::Next next = spare.step();
    if (next == SpareMemory::Next::rest) return steps;
    if (next == SpareMemory::Next::trim) {
      REQUIRE_FALSE(uses_jemalloc());
      trim_heap();
    }
    REQUIRE(steps < 100'000);
  }
}

// A trim alone is enough for the first and the last case: their gaps are larger than a page.
TEST_CASE("memory follows the data when values grow or shrink", "[kv][memory]") {
  const Sizes sizes = GENERATE(Sizes{2000, 100'000, 20}, Sizes{2000, 100'000, 3},
                               Sizes{700, 100'000, 5}, Sizes{100'000, 10, 20});
  CAPTURE(sizes.before, sizes.after, sizes.one_stays_in);
  Driver driver(Store::in_memory(history_bytes));
  trim_heap();
  const std::uint64_t allowance = SpareMemory(driver.store()).measure() + data_bytes / 5;
  Index index;
  const auto apply = [&](Kind kind, std::uint64_t key, BytesView value) {
    index = index.next();
    driver.apply_bytes(encode(Command{{kind, name(key), value}}), index);
  };
  const Bytes before(sizes.before, 'v');
  const Bytes after(sizes.after, 'w');
  const std::uint64_t keys = data_bytes / (sizes.before + State::key_overhead);
  for (std::uint64_t key = 0; key < keys; ++key) apply(Kind::put, key, before);
  for (std::uint64_t key = 0; key < keys; ++key) {
    if (key % sizes.one_stays_in == 0) continue;
    const bool fits = driver.store().state().bytes + sizes.after <= data_bytes + sizes.before;
    fits ? apply(Kind::put, key, after) : apply(Kind::erase, key, {});
  }
  SpareMemory spare(driver.store(), allowance);
  // jemalloc has already returned the pages that are wholly free.
  if (!uses_jemalloc()) REQUIRE(spare.measure() > allowance + data_bytes / 4);
  reclaim(spare);
  CHECK(spare.measure() <= allowance);
  CHECK(reclaim(spare) == 0);
}

/// A store with `data_bytes` in values of one size.
struct Filled {
  explicit Filled(std::size_t value_bytes) : keys(data_bytes / value_bytes) {
    trim_heap();
    empty = SpareMemory(driver.store()).measure();
    std::iota(keys.begin(), keys.end(), 0);
    const Bytes value(value_bytes, 'v');
    for (const std::uint64_t key : keys) apply(Kind::put, key, value);
    std::ranges::shuffle(keys, std::mt19937(1));
  }

  void erase_at_random(std::size_t count) {
    for (; count > 0; --count, keys.pop_back()) apply(Kind::erase, keys.back(), {});
  }

  void apply(Kind kind, std::uint64_t key, BytesView value) {
    driver.apply_bytes(encode(Command{{kind, name(key), value}}), index = index.next());
  }

  Driver driver{Store::in_memory(history_bytes)};
  std::vector<std::uint64_t> keys;
  std::uint64_t empty = 0;  ///< The spare memory before the first key.
  Index index;
};

// The gaps are scattered, so few pages become free unless records move.
TEST_CASE("memory returns while keys are deleted in random order", "[kv][memory]") {
  Filled store(GENERATE(700U, 2000U));
  SpareMemory spare(store.driver.store(), store.empty + data_bytes / 8);
  const std::uint64_t before = spare.measure();
  std::uint64_t most = 0;
  for (const std::size_t step = store.keys.size() / 50; store.keys.size() >= step;) {
    store.erase_at_random(step);
    most = std::max(most, spare.measure());
    reclaim(spare);
  }
  CHECK(most <= before + data_bytes / 4);
}

// Each trim visits all gaps, so their total time would grow with the square of the data.
TEST_CASE("the number of trims does not grow with the data", "[kv][memory][glibc]") {
  Filled store(2000);
  SpareMemory spare(store.driver.store(), data_bytes / 40);
  reclaim(spare);
  int trims = 0;
  for (int step = 0; step < 100; ++step) {
    store.erase_at_random(50);
    if (spare.step() == SpareMemory::Next::trim) ++trims;
  }
  CHECK(trims > 0);
  CHECK(trims < 25);
}

TEST_CASE("the rounding to size classes causes no repacking", "[.][jemalloc]") {
  REQUIRE(uses_jemalloc());
  Filled store(4096);
  const std::uint64_t allowance = store.empty + data_bytes / 10;
  SpareMemory spare(store.driver.store(), allowance);
  REQUIRE(spare.measure() > allowance);
  CHECK(reclaim(spare) == 0);
}

TEST_CASE("gaps that no record fits are not worked on for ever", "[.][jemalloc]") {
  Bounded cache(false, 0);
  cache.fill(0, 1000);
  std::vector<Bytes> elsewhere(data_bytes / 3000, Bytes(3000, 'x'));
  for (std::size_t at = 0; at < elsewhere.size(); at += 2) Bytes().swap(elsewhere[at]);
  SpareMemory spare(cache.driver.store(), data_bytes / 2);
  CHECK(reclaim(spare) > 0);
  CHECK(reclaim(spare) == 0);
}

TEST_CASE("memory that cannot be returned is not worked on for ever", "[kv][memory][glibc]") {
  Bounded cache(false, 0);
  cache.fill(0, 1000);
  [[maybe_unused]] const Bytes elsewhere(data_bytes, 'x');
  SpareMemory spare(cache.driver.store(), data_bytes / 2);
  CHECK(reclaim(spare) > 0);
  CHECK(reclaim(spare) == 0);
}

// Debian's jemalloc for arm64 has pages of 64 KiB, and values of up to 224 KiB share them.
TEST_CASE("repacking moves each value that may share a page with others", "[kv][memory]") {
  const std::size_t bytes = GENERATE(36'000U, 220'000U, 240'000U);
  Bounded cache(false, 0);
  cache.put("value", 24h, bytes);
  Bytes cursor;
  CHECK((cache.driver.store().repack(cursor) > bytes) == (bytes < 240'000));
}

TEST_CASE("repacking changes no record, and waits for captures and restores", "[kv][memory]") {
  Bounded cache(false, 800);
  Store& store = cache.driver.store();
  cache.fill(0, 1000);
  cache.put("large", 24h, 100'000);
  const Bytes snapshot = cache.snapshot();
  Bytes cursor;
  std::size_t steps = 1;
  for (; store.repack(cursor).value() != 0 && !cursor.empty(); ++steps) continue;
  CHECK(steps > 2);
  CHECK(cache.snapshot() == snapshot);

  for (auto capture : {&raft::StateMachine::capture, &raft::StateMachine::capture_for_digest}) {
    const auto open = (store.machine().*capture)();
    CHECK_FALSE(store.repack(cursor));
  }
  struct Probe final : raft::SnapshotReader {
    explicit Probe(Store& of) : store(of) {}
    Result<Bytes> read(std::size_t) override {
      Bytes from;
      moved = std::async(std::launch::async, [&] { return store.repack(from); }).get();
      return raft::Errc::corrupt;
    }
    Store& store;
    std::optional<std::size_t> moved = 0;
  } probe(store);
  CHECK_FALSE(store.machine().restore(probe));
  CHECK_FALSE(probe.moved);
  CHECK(store.repack(cursor) == 0);
  test::BytesReader whole(snapshot);
  REQUIRE(store.machine().restore(whole));
  CHECK(store.repack(cursor) > 0);
  CHECK_FALSE(Bounded(true, 0).driver.store().repack(cursor));
}

}  // namespace
}  // namespace kv::eviction_cases::memory
