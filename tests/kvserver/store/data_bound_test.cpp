// The data stays within its limit whatever the sizes of the values, which is a rule of version 3,
// and whatever the nodes propose, which is one of version 4.
#include "data_bound.hpp"

#include "bounded.hpp"
#include "mixed_load.hpp"

namespace kv::eviction_cases::bound {
namespace {

// More than one search passes over.
constexpr std::uint64_t many = 20 * operations_max;
constexpr std::size_t large_bytes = 200'000;
constexpr raft::Duration releasing_ttl = 2min;  // Up to version 4.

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
  Bounded cache(GENERATE(false, true), 1200, 4);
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
    const std::uint64_t cost = EvictionOrder::cost_in(place);
    if (!place.empty()) {
      bytes.at(place.front() == 0 ? 0 : 1) += cost != 0 ? cost : EvictionOrder::unknown_cost;
    }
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

// Keys "a" to "c" never expire, "n" is a counter, and "lock" is in its last minute.
void overfill(Bounded& cache) {
  for (const char* key : {"a", "b", "c"}) cache.put(key, 0s);
  cache.apply({{Kind::put, "n", "9"}});
  cache.put("lock", 30s);
  cache.put("large", 0s, 20 * key_cost);
  REQUIRE(cache.state().full == 1);
}

TEST_CASE("a full store refuses all that adds data, from version 4 on", "[kv][evict][version]") {
  const std::uint32_t version = GENERATE(3U, 4U);
  Bounded cache(GENERATE(false, true), 10, version);
  overfill(cache);
  const Bytes longer(value_bytes + 1, 'v');
  const Bytes shorter(value_bytes - 1, 'v');
  const std::vector<Command> commands{
      {{Kind::put, "new", ""}},
      {{Kind::put, "new", "", Always{}, 1h}},
      {{Kind::put, "a", longer}},
      {{Kind::put, "a", shorter, Always{}, 60s}},
      {{Kind::touch, "a", {}, Always{}, 60s}},
      {{Kind::touch, "a", {}, Always{}, releasing_ttl - 1ns}},
      {{Kind::increment, "new", "1"}},
      {{Kind::erase, "n"}, {Kind::put, "a", shorter}, {Kind::put, "new", longer}}};
  const std::size_t at = GENERATE(range(0U, 8U));
  CAPTURE(version, at);
  const test::Model before = test::contents_of(cache.driver.store());
  const bool is_refused = is_refusal(cache.apply(commands.at(at)));
  CHECK(is_refused == (version == 4));
  CHECK(is_refused == (test::contents_of(cache.driver.store()) == before));
}

TEST_CASE("a full store executes all that adds no data", "[kv][evict]") {
  Bounded cache(GENERATE(false, true), 10, GENERATE(4U, 5U));
  overfill(cache);
  const Bytes same(value_bytes, 'w');
  const std::vector<Command> commands{{{Kind::put, "a", same}},
                                      {{Kind::put, "a", "less", Always{}, 60s}},
                                      {{Kind::put, "lock", same, Always{}, 30s}},
                                      {{Kind::touch, "lock", {}, Always{}, 60s}},
                                      {{Kind::touch, "absent", {}, Always{}, 60s}},
                                      {{Kind::increment, "n", "1", Always{}, 60s}},
                                      {{Kind::put, "d", same}, {Kind::erase, "b"}},
                                      {{Kind::get, "c"}},
                                      {{Kind::erase, "c"}},
                                      {{Kind::erase_prefix, "d"}}};
  for (const Command& command : commands) {
    CAPTURE(command.front().key);
    CHECK_FALSE(has_failed(cache.apply(command).back().outcome));
    REQUIRE(cache.state().full == 1);
  }
  cache.time += 60s;
  CHECK(cache.apply({{Kind::put, "lock", same, Unchanged{}, 30s}})[0].outcome == Outcome::created);
  CHECK(cache.apply({{Kind::put, "n", same, Unchanged{}}})[0].outcome ==
        Outcome::precondition_failed);

  SECTION("and has room again after a delete") { cache.apply({{Kind::erase, "large"}}); }
  SECTION("or once a key may be evicted") {
    CHECK(cache.apply({{Kind::touch, "large", {}, Always{}, releasing_ttl}})[0].outcome ==
          Outcome::found);
    cache.apply({});
  }
  SECTION("or under the higher limit of another leader") {
    cache.apply({{Kind::set_limit, {}, GENERATE("0", "1000000")}});
  }
  CHECK(cache.apply({{Kind::put, "new", same}})[0].outcome == Outcome::created);
}

// A few keys that are left to evict keep `full` at 0, and must not let a large write in.
TEST_CASE("above a lowered limit a write must evict as much as it adds", "[kv][evict]") {
  Bounded cache(GENERATE(false, true), 1000);
  cache.put("pinned", 0s, 100 * key_cost);
  cache.fill(0, 20);
  cache.apply({{Kind::set_limit, {}, std::to_string(10 * key_cost)}});
  const State before = cache.state();
  REQUIRE(before.full == 0);
  const Bytes large(20 * key_cost, 'v');
  const Bytes half(10 * key_cost, 'v');
  const Operation grows{Kind::put, "new", large, Always{}, GENERATE(0h, 1h)};
  CHECK(cache.apply({grows})[0].outcome == Outcome::full);
  CHECK(cache.count(0, 20) == 20);
  CHECK(cache.apply({{Kind::put, "new", half}})[0].outcome == Outcome::created);
  CHECK(cache.state().bytes <= before.bytes);
}

TEST_CASE("above a lowered limit keys that are due make room too", "[kv][evict]") {
  Bounded cache(GENERATE(false, true), 1000);
  cache.fill(0, 100, 30s);
  cache.time += 29s;
  cache.put("pinned", 0s, 100 * key_cost);
  cache.time += 1s;
  cache.apply({{Kind::set_limit, {}, std::to_string(10 * key_cost)}});
  const State before = cache.state();
  REQUIRE(before.full == 0);
  CHECK(cache.apply({{Kind::put, "new", Bytes(10 * key_cost, 'v')}})[0].outcome ==
        Outcome::created);
  CHECK(cache.state().bytes <= before.bytes);
}

// Each version begins on what the one before has left. Returns the number of refusals.
std::size_t check_load(std::uint64_t seed, std::uint32_t version) {
  test::MixedLoad load(seed);
  Driver driver(Store::in_memory());
  std::size_t refusals = 0;
  for (Index index{1}; index.value <= 400; index = index.next()) {
    CAPTURE(seed, index.value);
    driver.version = index.value > 40 * (seed - 1) ? version : version - 1;
    const State before = driver.store().state();
    const Bytes bytes = load.next(driver.store(), true);
    const Replies replies = decode_replies(driver.apply_bytes(bytes, index, load.time())).value();
    if (driver.version < 4) continue;
    const Command command = decode_command(bytes).value();
    REQUIRE(test::check_bound(driver.store(), command, before.bytes).value_or("") == "");
    REQUIRE(test::check_growth(driver.store(), command, before, replies).value_or("") == "");
    refusals += is_refusal(replies) ? 1U : 0U;
  }
  return refusals;
}

TEST_CASE("no load makes a store grow above its limit", "[kv][evict][version]") {
  const std::uint32_t version = GENERATE(4U, 5U);
  std::size_t refusals = 0;
  for (std::uint64_t seed = 1; seed <= 4; ++seed) refusals += check_load(seed, version);
  CHECK(refusals > 0);
}

// The numbers are those of release 0.2.0. Replicas of that release would diverge from any others.
TEST_CASE("versions 1 and 2 evict as they were released", "[kv][evict][golden]") {
  CHECK(test::hash_of_released_rules(1) == 656637958208326842U);
  CHECK(test::hash_of_released_rules(2) == 2916784586702943336U);
}

}  // namespace
}  // namespace kv::eviction_cases::bound
