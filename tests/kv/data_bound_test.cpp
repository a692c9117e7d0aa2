// The data stays within its limit whatever the sizes of the values: a rule of version 3.
#include "data_bound.hpp"

#include "bounded.hpp"
#include "mixed_load.hpp"

namespace kv::eviction_cases::bound {
namespace {

// More than one search passes over.
constexpr std::uint64_t many = 20 * operations_max;
constexpr std::size_t large_bytes = 200'000;

void put_small(Bounded& cache, std::uint64_t count, raft::Duration ttl) {
  std::vector<Bytes> keys(operations_max);
  for (std::uint64_t number = 0; number < count;) {
    Command command;
    for (Bytes& key : keys) {
      key = name(number++);
      command.push_back({Kind::put, key, "1", Always{}, ttl});
    }
    cache.apply(command);
  }
}

void put_large(Bounded& cache, std::uint64_t count) {
  for (std::uint64_t key = 100'000; key < 100'000 + count; ++key) {
    cache.put(name(key), 24h, large_bytes);
    REQUIRE(cache.state().bytes < cache.state().limit + growth_step);
    REQUIRE(cache.count(key, key + 1) == 1);
  }
}

TEST_CASE("large values make room however many small keys are to be passed over", "[kv][evict]") {
  Bounded cache(GENERATE(false, true), 1200, 2);
  SECTION("keys that were written twice before an order was kept stay") {
    put_small(cache, many, 1h);
    put_small(cache, many, 1h);
    cache.driver.version = 3;
    put_large(cache, 10);
    CHECK(cache.count(0, many) == many);
  }
  SECTION("they go if there are no others") {
    cache.driver.version = 1;
    put_small(cache, 2 * many, 1h);
    put_small(cache, 2 * many, 1h);
    cache.driver.version = 3;
    put_large(cache, 3);
  }
  SECTION("keys that have come into their last minute in a queue stay") {
    cache.driver.version = 3;
    cache.put("first", 1h, 770'000);
    put_small(cache, many, 70s);
    cache.put("last", 1h, 700'000);
    cache.time += 20s;
    put_large(cache, 2);
    CHECK(cache.count(0, many) == many);
  }
}

// Writes that add data are admitted until the store says that it is full.
TEST_CASE("a store is full as soon as what cannot be evicted is too much", "[kv][evict]") {
  Bounded cache(GENERATE(false, true), 1200);
  const Bytes half(770'000, 'v');
  cache.apply({{Kind::put, "pinned", half}});
  SECTION("with many queued keys in their last minute") {
    put_small(cache, many, 70s);
    cache.time += 20s;
    cache.apply({{Kind::put, "more", half}});
  }
  SECTION("with one evictable key, which the write uses") {
    cache.put("used");
    cache.apply({{Kind::get, "used"}, {Kind::put, "more", half}});
  }
  CHECK(cache.state().full == 1);
  cache.apply({{Kind::erase, "more"}});
  CHECK(cache.state().full == 0);
}

// The bytes in each queue, counted from the records.
std::array<std::uint64_t, 2> weigh_queues(Store& store) {
  const auto map = raft::make_memory_map();
  REQUIRE(map->restore(*store.machine().capture()));
  std::array<std::uint64_t, 2> bytes{};
  map->walk({deadline_prefix}, [&](BytesView, BytesView place) {
    if (!place.empty()) bytes.at(place.front() == 0 ? 0 : 1) += EvictionOrder::weight_in(place);
    return true;
  });
  return bytes;
}

// Version 3 begins on what version 1 or 2 has left, and the store is replaced by its own snapshot.
TEST_CASE("no mix of sizes takes the data above its bound", "[kv][evict][version]") {
  const std::uint64_t seed = GENERATE(range(1U, 9U));
  test::MixedLoad load(seed);
  std::optional<Driver> driver(Store::in_memory());
  for (Index index{1}; index.value <= 400; index = index.next()) {
    CAPTURE(seed, index.value);
    driver->version = index.value > 40 * (seed % 4) ? 3 : seed <= 4 ? 2 : 1;
    const std::uint64_t before = driver->store().state().bytes;
    const Bytes command = load.next(driver->store(), driver->version >= 2);
    driver->apply_bytes(command, index, load.time());
    if (driver->version < 3) continue;
    const auto wrong = test::check_bound(driver->store(), decode_command(command).value(), before);
    REQUIRE(wrong.value_or("") == "");
    if (index.value % 100 != 0) continue;
    REQUIRE(weigh_queues(driver->store()) == driver->store().state().order.queued_bytes);
    test::BytesReader snapshot(test::read_all(*driver->store().machine().capture()), 100'000);
    REQUIRE(driver.emplace(Store::in_memory()).restore(snapshot));
  }
  CHECK(driver->store().state().evicted > 1000);
}

// The numbers are those of release 0.2.0. Replicas of that release would diverge from any others.
TEST_CASE("versions 1 and 2 evict as they were released", "[kv][evict][golden]") {
  CHECK(test::hash_of_released_rules(1) == 656637958208326842U);
  CHECK(test::hash_of_released_rules(2) == 2916784586702943336U);
}

}  // namespace
}  // namespace kv::eviction_cases::bound
