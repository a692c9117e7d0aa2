// Store::evictable_bytes(), with which a node decides whether a full cache has room for a write.
#include <array>

#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>

#include "bounded.hpp"

namespace kv::eviction_cases::evictable_bytes {
namespace {

/// Adds up the items that may be evicted, without the key `except`.
std::uint64_t sum_of_items(const Store& store, BytesView except) {
  const std::uint64_t protected_until = store.state().time + nanoseconds({protected_time});
  std::uint64_t bytes = 0;
  for (const auto& [key, item] : test::contents_of(store)) {
    if (key == except || nanoseconds(item.expires) <= protected_until) continue;
    bytes += State::cost_of(key, item.value.size(), true);
  }
  return bytes;
}

/// Applies a command of any kind to one of a few keys. The time mostly stands still, so that many
/// writes change the size of a value and keep its deadline.
void apply_any(Bounded& cache, test::Random& random) {
  constexpr std::array<raft::Duration, 5> ttls{0s, 30s, 70s, 1h, 1h};
  if (random.one_in(50)) cache.time += 20s;
  const Bytes key = name(random.below(20));
  const raft::Duration ttl = ttls.at(random.below(ttls.size()));
  const Bytes number = std::to_string(std::uint64_t{1} << random.below(50));
  const Bytes value = random.one_in(2) ? number : Bytes(random.below(3 * value_bytes), 'v');
  // Far below its limit, a store queues no keys.
  const Bytes limit = std::to_string((random.one_in(2) ? 10 : 1000) * key_cost);
  const Operation put{Kind::put, key, value, Always{}, ttl};
  const std::array<Command, 9> commands{{{put},
                                         {put},
                                         {put, {Kind::put, "other", number, Always{}, ttl}},
                                         {{Kind::increment, key, number, Always{}, ttl}},
                                         {{Kind::touch, key, {}, Always{}, ttl}},
                                         {{Kind::get, key}},
                                         {{Kind::erase, key}},
                                         {{Kind::set_limit, {}, limit}},
                                         {}}};
  cache.apply(commands.at(random.below(commands.size())));
  if (cache.driver.version > 1 && cache.read(name(random.below(60)))) cache.propose_marks();
}

// Catches a size in a deadline record that is stale, or that is added to the size of the value.
TEST_CASE("the evictable bytes are those of the items, across upgrades", "[kv][evict][version]") {
  Bounded cache(GENERATE(false, true), 10, 1);
  const Store& store = cache.driver.store();
  test::Random random(1);
  for (std::uint32_t step = 0; step < 500 * machine_version; ++step) {
    CAPTURE(step);
    cache.driver.version = 1 + step / 500;
    apply_any(cache, random);
    // While keys are due, the store does not count.
    if (cache.state().next_deadline <= cache.state().time) cache.apply({});
    const Bytes key = name(random.below(20));
    const Command command = test::put_command(key, "");
    const std::uint64_t all = sum_of_items(store, key);
    REQUIRE(store.evictable_bytes(all + 1, command).value() == all);
    const std::uint64_t enough = random.below(all + 1);
    const std::uint64_t found = store.evictable_bytes(enough, command).value();
    REQUIRE(found >= enough);
    REQUIRE(found <= all);
  }
}

// Catches a count that takes each value for empty, and so passes over many more keys than it needs.
TEST_CASE("counting evictable bytes reads one record for each key that it needs", "[kv][evict]") {
  Bounded cache(true, 400);
  cache.fill(0, 399);
  cache.put("in its last minute", 30s);
  const std::uint64_t keys = GENERATE(20U, 150U);
  rocksdb::SetPerfLevel(rocksdb::kEnableCount);
  rocksdb::PerfContext& counts = *rocksdb::get_perf_context();
  counts.Reset();
  CHECK(cache.driver.store().evictable_bytes(keys * key_cost, {}).value() >= keys * key_cost);
  CHECK(counts.prev_on_memtable_count >= keys - 1);
  CHECK(counts.prev_on_memtable_count <= keys + 2);
  CHECK(counts.get_from_memtable_count == 0);
}

// Catches a search that steps backwards over the tombstone of each renewal.
TEST_CASE("counting evictable bytes passes over no tombstone while no key is in its last minute",
          "[kv][evict]") {
  Bounded cache(true, 400);
  cache.fill(0, 400, 1h);
  for (int renewal = 0; renewal < 200; ++renewal) {
    cache.time += 1ms;
    cache.put("session", 24h);
  }
  rocksdb::SetPerfLevel(rocksdb::kEnableCount);
  rocksdb::PerfContext& counts = *rocksdb::get_perf_context();
  counts.Reset();
  const Bytes key = name(399);
  const Command command = test::put_command(key, "");
  CHECK(cache.driver.store().evictable_bytes(50 * key_cost, command).value() >= 50 * key_cost);
  CHECK(counts.prev_on_memtable_count == 0);
}

// Catches a count that trusts the totals of the eviction queues, which keep such keys.
TEST_CASE("queued keys stop counting as evictable when their last minute begins", "[kv][evict]") {
  Bounded cache(GENERATE(false, true), 400);
  const Store& store = cache.driver.store();
  cache.fill(0, 600, 2min);
  cache.put("lasting", 1h);
  cache.time += 1min - 1ns;
  cache.apply({});
  CHECK(store.evictable_bytes(10 * key_cost, {}).value() >= 10 * key_cost);
  cache.time += 1ns;
  cache.apply({});
  CHECK(store.evictable_bytes(10 * key_cost, {}).value() == key_cost);
}

}  // namespace
}  // namespace kv::eviction_cases::evictable_bytes
