// The memory of a process follows the size of its data when values grow or shrink.
#include <future>

#include "bounded.hpp"
#include "kvserver/cache/housekeeper.hpp"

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
    if (next == SpareMemory::Next::trim) trim_heap();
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
  REQUIRE(spare.measure() > allowance + data_bytes / 4);
  reclaim(spare);
  CHECK(spare.measure() <= allowance);
  CHECK(reclaim(spare) == 0);
}

// Catches one trim of all that was freed, for which the thread that serves Raft would wait.
TEST_CASE("the memory of data that shrinks is returned in small steps", "[kv][memory]") {
  Driver driver(Store::in_memory(history_bytes));
  trim_heap();
  const Bytes value(2000, 'v');
  const std::uint64_t keys = data_bytes / value.size();
  Index index;
  for (std::uint64_t key = 0; key < keys; ++key) {
    driver.apply_bytes(encode(Command{{Kind::put, name(key), value}}), index = index.next());
  }
  SpareMemory spare(driver.store(), data_bytes);
  const std::uint64_t before = spare.measure();
  std::uint64_t most = 0;
  for (std::uint64_t key = 0; key < keys; ++key) {
    driver.apply_bytes(encode(Command{{Kind::erase, name(key)}}), index = index.next());
    if (key % 100 != 0) continue;
    most = std::max(most, spare.measure());
    reclaim(spare);
  }
  CHECK(most <= before + data_bytes / 4);
}

TEST_CASE("memory that cannot be returned is not worked on for ever", "[kv][memory]") {
  Bounded cache(false, 0);
  cache.fill(0, 1000);
  [[maybe_unused]] const Bytes elsewhere(data_bytes, 'x');
  SpareMemory spare(cache.driver.store(), data_bytes / 2);
  CHECK(reclaim(spare) > 0);
  CHECK(reclaim(spare) == 0);
}

TEST_CASE("repacking changes no record, and waits for captures and restores", "[kv][memory]") {
  Bounded cache(false, 400);
  Store& store = cache.driver.store();
  cache.fill(0, 500);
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
  CHECK(store.repack(cursor));
  CHECK_FALSE(Bounded(true, 0).driver.store().repack(cursor));
}

}  // namespace
}  // namespace kv::eviction_cases::memory
