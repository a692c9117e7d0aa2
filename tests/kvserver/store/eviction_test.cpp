// Eviction by use, the rule from version 2 on, over both stores.
#include <boost/algorithm/hex.hpp>
#include <list>
#include <set>

#include "bounded.hpp"

namespace kv::eviction_cases {
namespace {

TEST_CASE("a scan does not flush keys that were read or written again", "[kv][evict]") {
  Bounded cache(GENERATE(false, true), 100, GENERATE(2U, 3U));
  cache.fill(0, 60);
  cache.fill(0, 10);  // While it is near its limit.
  for (std::uint64_t key = 20; key < 30; ++key) cache.read(name(key));
  cache.propose_marks();
  cache.apply({{Kind::get, name(30)}, {Kind::touch, name(31), {}, Always{}, 2h}});
  cache.fill(1000, 2000);
  CHECK(cache.count(0, 10) == 10);
  CHECK(cache.count(10, 20) == 0);
  CHECK(cache.count(20, 32) == 12);
  CHECK(cache.count(32, 60) == 0);
  CHECK(cache.count(1950, 2000) == 50);
}

// The raise to version 3 finds the used keys in a queue already, and does not know their sizes.
TEST_CASE("a scan of larger or smaller values does not flush used keys", "[kv][evict]") {
  const auto [used_bytes, scanned_bytes] = GENERATE(
      table<std::size_t, std::size_t>({{200, 200}, {200, 8000}, {0, 15'000}, {15'000, 200}}));
  const std::uint32_t first_version = GENERATE(2U, 3U);
  CAPTURE(used_bytes, scanned_bytes, first_version);
  Bounded cache(false, 200, first_version);
  const std::uint64_t limit = cache.state().limit;
  const std::uint64_t used = limit * 3 / 5 / State::cost_of(name(0), used_bytes, true);
  for (std::uint64_t write = 0; write < 2 * used; ++write) {
    cache.put(name(write % used), 24h, used_bytes);
  }
  cache.driver.version = 3;
  for (std::uint64_t key = 0; key < 3 * limit / (scanned_bytes + 270); ++key) {
    cache.put(name(10'000 + key), 24h, scanned_bytes);
  }
  CHECK(cache.count(0, used) == used);
}

TEST_CASE("a key of version 2 is weighed when it is next used", "[kv][evict][version]") {
  using Pair = std::array<std::uint64_t, 2>;
  Bounded cache(GENERATE(false, true), 10, 2);
  cache.fill(0, 8);
  const Pair queued = cache.state().order.queued;
  REQUIRE(queued[kv::probation] >= 2);
  cache.driver.version = 3;
  cache.apply({{Kind::erase, name(7)}});
  const std::uint64_t unknown = 256;
  const std::uint64_t old_keys = queued[kv::probation] - 1;
  CHECK(cache.state().order.queued_bytes == Pair{old_keys * unknown, 0});
  for (const std::uint64_t key : {0U, 6U, 6U}) cache.read(name(key));  // The first is in no queue.
  cache.propose_marks();
  cache.put(name(8), 24h, 5);
  CHECK(cache.state().order.queued_bytes ==
        Pair{(old_keys - 1) * unknown + key_cost - value_bytes + 5, 2 * key_cost});
  cache.apply({{Kind::erase_prefix}});
  CHECK(cache.state().order.queued == Pair{0, 0});
  CHECK(cache.state().order.queued_bytes == Pair{0, 0});
}

TEST_CASE("far from the limit no order is kept, but repeated writes still count", "[kv][evict]") {
  Bounded cache(GENERATE(false, true), 100, GENERATE(2U, 3U));
  cache.fill(0, 20);
  cache.fill(0, 10);
  cache.read(name(15));
  cache.propose_marks();
  CHECK(cache.state().order == OrderState{});
  cache.fill(1000, 1500);
  CHECK(cache.count(0, 10) == 10);
  CHECK(cache.count(10, 20) == 0);
}

TEST_CASE("a write never evicts itself", "[kv][evict]") {
  Bounded cache(GENERATE(false, true), 50, GENERATE(2U, 3U));
  SECTION("with the shortest time to live") {
    cache.fill(0, 60);
    for (std::uint64_t key = 100; key < 200; ++key) {
      cache.put(name(key), 5min);
      REQUIRE(cache.count(key, key + 1) == 1);
    }
  }
  SECTION("in a batch that is larger than the limit, from an empty store on") {
    const Bytes large(40 * key_cost, 'v');
    cache.apply({{Kind::put, name(1), "small", Always{}, 5min},
                 {Kind::put, name(2), large, Always{}, 1h},
                 {Kind::put, name(3), large, Always{}, 1h}});
    CHECK(cache.count(1, 4) == 3);
    CHECK(cache.state().full == 0);
    cache.apply({});  // The limit holds all the same.
    CHECK(cache.state().bytes <= cache.state().limit);
  }
}

TEST_CASE("keys without a time to live or in their last minute are never evicted", "[kv][evict]") {
  Bounded cache(GENERATE(false, true), 50, GENERATE(2U, 3U));
  cache.fill(0, 25, 0s);
  cache.fill(25, 35, 90s);  // They are queued, and come into their last minute there.
  cache.time += 30s;
  cache.fill(35, 45, 1min);
  cache.fill(100, 200);
  CHECK(cache.count(0, 45) == 45);
  cache.apply({{Kind::touch, name(25), {}, Always{}, 1h}});
  cache.fill(200, 220, 0s);
  cache.apply({});
  CHECK(cache.count(0, 45) == 44);
  CHECK(cache.count(100, 200) == 0);
  CHECK(cache.state().full == 1);
}

// Each key that is due must not open the gate for another write.
TEST_CASE("a full store stays full while keys expire", "[kv][evict]") {
  const std::uint64_t at_once = GENERATE(1U, 100U);
  Bounded cache(GENERATE(false, true), 400, GENERATE(2U, 3U));
  for (std::uint64_t key = 0; key < 10 * at_once; ++key) {
    cache.put(name(key), std::chrono::seconds(1 + key / at_once), 0);
  }
  cache.put("large", 0s, 1'000'000);
  for (int second = 0; second < 10; ++second) {
    REQUIRE(cache.state().full == 1);
    cache.time += 1s;
    cache.apply({{Kind::get, "other"}});
  }
  CHECK(cache.state().full == 1);
  cache.apply({{Kind::erase, "large"}});
  CHECK(cache.state().full == 0);
}

TEST_CASE("version 2 begins without a look at the keys of version 1", "[kv][evict][version]") {
  Bounded cache(GENERATE(false, true), 100, 1);
  cache.fill(0, 100);
  cache.read(name(0));
  CHECK_THROWS_AS(cache.driver.apply({{Kind::mark_read, {}, cache.marks}}, cache.index.next()),
                  raft::NewerFormat);
  CHECK(encode(cache.state()).front() == 1);
  cache.driver.version = 2;
  cache.propose_marks();
  CHECK(cache.state().order.queued == std::array<std::uint64_t, 2>{0, 1});
  cache.fill(1000, 1050);
  cache.apply({});
  CHECK(cache.count(0, 1) == 1);
  CHECK(cache.count(1, 51) == 0);
  CHECK(cache.count(51, 100) == 49);
}

TEST_CASE("the sweep passes over a bounded number of queued keys in each entry", "[kv][evict]") {
  Bounded cache(false, 3000, 1);
  cache.fill(0, 3000);
  cache.driver.version = GENERATE(2U, 3U);
  for (std::uint64_t key = 0; key < 2999; ++key) {
    cache.read(name(key));
    if (key % 500 == 498) cache.propose_marks();
  }
  cache.apply({{Kind::set_limit, {}, std::to_string(2999 * key_cost)}});
  std::size_t ticks = 0;
  for (; next_tick(cache.state(), {cache.time}, cache.state().limit); ++ticks) cache.apply({});
  CHECK(ticks == 3);
  CHECK(cache.count(0, 2999) == 2999);
}

TEST_CASE("malformed marks are answered", "[kv][evict]") {
  Bounded cache(false, 10);
  Bytes many;
  for (std::size_t mark = 0; mark <= marks_max; ++mark) append_mark({"k", {1h}}, many);
  for (const Bytes& marks : {many, many.substr(0, 10), Bytes("x")}) {
    CHECK(cache.apply({{Kind::mark_read, {}, marks}}) == Replies{Reply{}});
  }
}

// A third store is replaced by the snapshot of another one, or reopened, again and again. Snapshots
// also check the number of records against the state.
TEST_CASE("both stores evict the same keys, also across snapshots and restarts", "[kv][evict]") {
  test::Random random(GENERATE(1U, 2U));
  const TemporaryFolder folder;
  std::array<std::optional<Driver>, 3> drivers;
  drivers[0].emplace(Store::in_memory());
  drivers[1].emplace(Store::in_memory());
  drivers[2].emplace(test::open_store(folder / "kv"));
  raft::Duration time{0};
  for (Index index{1}; index.value <= 6000; index = index.next()) {
    time += std::chrono::milliseconds(random.below(200));
    const Bytes key = name(random.below(1 + random.below(400)));
    Bytes value(random.below(1500), 'v');
    Command command{{Kind::put, key, value, Always{}, std::chrono::seconds(random.below(200))}};
    if (random.one_in(4)) command[0].kind = static_cast<Kind>(1 + random.below(5));
    if (random.one_in(10)) command.clear();
    if (random.one_in(500)) command = {{Kind::erase_prefix}};
    if (index.value % 700 == 1) {
      value = std::to_string(random.below(150'000));
      command = {{Kind::set_limit, {}, value}};
    } else if (const auto item = drivers[0]->store().get(key).value();
               item && index.value > 1000 && random.one_in(2)) {
      value.clear();
      append_mark({key, item->expires}, value);
      command = {{Kind::mark_read, {}, value}};
    }
    std::set<Bytes> replies;
    for (std::optional<Driver>& driver : drivers) {
      driver->version = index.value > 3100 ? 3 : index.value > 1000 ? 2 : 1;
      replies.insert(driver->apply_bytes(encode(command), index, time));
    }
    REQUIRE(replies.size() == 1);
    if (index.value % 250 != 0) {
      if (random.one_in(5)) drivers[2]->commit(index);
      continue;
    }
    drivers[2]->commit(index);
    const Bytes snapshot = test::read_all(*drivers[0]->store().machine().capture());
    for (std::optional<Driver>& driver : drivers) {
      REQUIRE(test::read_all(*driver->store().machine().capture()) == snapshot);
    }
    test::BytesReader reader(snapshot);
    REQUIRE(drivers[1].emplace(Store::in_memory()).restore(reader));
    if (index.value % 1500 != 0) continue;
    test::await_durable(drivers[2]->durable(), index);
    drivers[2].reset();
    drivers[2].emplace(test::open_store(folder / "kv"));
  }
  CHECK(drivers[0]->store().state().evicted > 300);
  CHECK(drivers[0]->store().state().order.ghost_records > 0);
}

double hits_of_lru(const std::vector<std::uint64_t>& trace, std::size_t room) {
  std::list<std::uint64_t> order;
  std::map<std::uint64_t, std::list<std::uint64_t>::iterator> held;
  double hits = 0;
  for (const std::uint64_t key : trace) {
    if (const auto at = held.find(key); at != held.end()) {
      order.erase(at->second);
      ++hits;
    }
    held[key] = order.insert(order.end(), key);
    if (held.size() <= room) continue;
    held.erase(order.front());
    order.pop_front();
  }
  return hits / static_cast<double>(trace.size());
}

// The marks come up to ten requests late. Catches a preference for reused keys that holds on to a
// working set after it has moved on.
TEST_CASE("the hit ratio is at or above that of LRU, with scans and with drift", "[kv][evict]") {
  enum Shape { skewed, sliding, newest, phases };
  const auto [shape, has_scans, gain] =
      GENERATE(table<Shape, bool, double>({{skewed, false, 0.02},
                                           {skewed, true, 0.03},
                                           {sliding, false, 0},
                                           {sliding, true, 0.01},
                                           {newest, false, 0},
                                           {phases, false, 0},
                                           {phases, true, 0.01}}));
  CAPTURE(shape, has_scans);
  test::Random random(1);
  std::vector<std::uint64_t> trace;
  for (std::uint64_t at = 0, time = 0; at < 20'000; ++at) {
    if (has_scans && at % 2000 >= 1400) {
      trace.push_back(100'000 + at);
      continue;
    }
    ++time;
    const std::uint64_t popular = random.below(std::uint64_t{2} << random.below(13));
    const std::uint64_t any = random.below(350);
    trace.push_back(std::array{popular, time / 10 + any, 10'000 + time / 8 - popular,
                               time / 4000 * 1000 + any}[shape]);
  }
  Bounded cache(false, 400);
  double hits = 0;
  for (std::size_t at = 0; at < trace.size(); ++at) {
    if (cache.read(name(trace[at]))) {
      ++hits;
    } else {
      cache.put(name(trace[at]));
    }
    if (at % 10 == 0) cache.propose_marks();
  }
  CHECK(hits / static_cast<double>(trace.size()) >= hits_of_lru(trace, 400) + gain);
}

// Popular keys of 100 bytes to 25 kB, with scans of the largest values.
TEST_CASE("with mixed sizes both hits and bytes are above those of LRU", "[kv][evict]") {
  test::Random random(1);
  Bounded cache(false, 1000);
  std::list<std::uint64_t> order;
  std::map<std::uint64_t, std::list<std::uint64_t>::iterator> held;
  std::uint64_t held_bytes = 0;
  const auto size_of = [](std::uint64_t key) { return 100U << (key < 100'000 ? key % 9 : 8); };
  const auto cost = [&](std::uint64_t key) { return key_cost - value_bytes + size_of(key); };
  std::array<double, 2> ours{};  // Hits, and their bytes.
  std::array<double, 2> of_lru{};
  for (std::uint64_t at = 0; at < 10'000; ++at) {
    const bool is_scan = at % 1000 >= 900;
    const std::uint64_t key = is_scan ? 100'000 + at : random.below(2U << random.below(11));
    const auto count = [&](std::array<double, 2>& hits) {
      hits = {hits[0] + 1, hits[1] + size_of(key)};
    };
    cache.read(name(key)) ? count(ours) : cache.put(name(key), 24h, size_of(key));
    if (at % 10 == 0) cache.propose_marks();
    if (const auto found = held.find(key); found != held.end()) {
      count(of_lru);
      order.splice(order.end(), order, found->second);
      continue;
    }
    held[key] = order.insert(order.end(), key);
    for (held_bytes += cost(key); held_bytes > 1000 * key_cost; order.pop_front()) {
      held_bytes -= cost(order.front());
      held.erase(order.front());
    }
  }
  CHECK(ours[0] > 1.08 * of_lru[0]);
  CHECK(ours[1] > 1.08 * of_lru[1]);
}

// If this fails, the format has changed: that needs a new version of the machine, not a new sample.
TEST_CASE("the command and the records of version 2 are these bytes", "[kv][evict][golden]") {
  Bounded cache(GENERATE(false, true), 0, 1);
  for (const char* key : {"a", "b", "c"}) cache.put(key, 1h, 1);
  cache.driver.version = 2;
  cache.apply({{Kind::set_limit, {}, "800"}});
  cache.read("c");
  CHECK(boost::algorithm::hex_lower(encode(Command{{Kind::mark_read, {}, cache.marks}})) ==
        "010800000000000000000000000b000000006a536c46030000010063");
  cache.propose_marks();
  cache.put("d", 1h, 1);
  cache.apply({});
  CHECK(boost::algorithm::hex_lower(cache.snapshot()) ==
        "726166746d617001"
        "0200210000006462030000000000000003000000000000000100000000000000006a536c4603000076"
        "0200210000006463040000000000000004000000000000000100000000000000006a536c4603000076"
        "0200210000006464070000000000000007000000000000000100000000000000006a536c4603000076"
        "0a000000000065000003466c536a0062"
        "0a000900000065000003466c536a0063010000000000000006"
        "0a000900000065000003466c536a0064000000000000000007"
        "0900040000006700000000000000009c9db182"
        "01000a0000006865000003466c536a0061"
        "0b00080000007100000000000000000764006a536c46030000"
        "0b00080000007101000000000000000663006a536c46030000"
        "0100910000007302080000000000000000ca9a3b00000000006a536c460300000300000000000000090300"
        "00000000000300000000000000000000000000000001000000000000002003000000000000000000000000"
        "00000100000000000000010000000000000000000000000000000000000000000000010000000000000000"
        "0000000100000001000000000000000100000000000000"
        "00000b00000000000000");
}

TEST_CASE("the records of version 3 are these bytes", "[kv][evict][golden]") {
  Bounded cache(GENERATE(false, true), 0, 2);
  cache.apply({{Kind::set_limit, {}, "1000"}});
  for (const char* key : {"a", "a", "b"}) cache.put(key, 1h, 300);
  cache.put("a", 1h, 1);
  cache.put("b", 1h, 1);
  cache.driver.version = 3;
  cache.put("a", 1h, 2);
  cache.put("c", 1h, 1);
  CHECK(boost::algorithm::hex_lower(cache.snapshot()) ==
        "726166746d617001"
        "0200220000006461030000000000000008000000000000000400000000000000006a536c460300007676"
        "0200210000006462050000000000000007000000000000000200000000000000006a536c4603000076"
        "0200210000006463090000000000000009000000000000000100000000000000006a536c4603000076"
        "0a000d00000065000003466c536a006101000000000000000804010000"
        "0a000900000065000003466c536a0062010000000000000007"
        "0a000d00000065000003466c536a006300000000000000000903010000"
        "0b00080000007100000000000000000963006a536c46030000"
        "0b00080000007101000000000000000762006a536c46030000"
        "0b00080000007101000000000000000861006a536c46030000"
        "0100a10000007303090000000000000000ca9a3b00000000006a536c4603000003000000000000000a0300"
        "0000000000030000000000000000000000000000000000000000000000e803000000000000000000000000"
        "00000100000000000000020000000000000000000000000000000000000000000000000000000000000000"
        "000000010000000301000000000000000000000000000003010000000000000402000000000000"
        "00000a00000000000000");
}

TEST_CASE("the records and the refusal of version 4 are these bytes", "[kv][evict][golden]") {
  Bounded cache(GENERATE(false, true), 0, 4);
  cache.apply({{Kind::set_limit, {}, "100"}});
  cache.put("a", 0s, 1);
  cache.apply({});
  const Command refused{{Kind::put, "b", "v"}, {Kind::put, "c", "v"}};
  const Bytes refusal = encode(cache.apply(refused));
  CHECK(boost::algorithm::hex_lower(refusal) == "0a0500000000000000");
  CHECK(boost::algorithm::hex_lower(encode({{Kind::put, "b", "v"}}, 7, Index{9})) ==
        "01800700000000000000820900000000000000010000000000000000000100010000006276");
  CHECK(boost::algorithm::hex_lower(cache.snapshot()) ==
        "726166746d617001"
        "0200210000006461030000000000000003000000000000000100000000000000000000000000000076"
        "0100a10000007304"
        "050000000000000000ca9a3b00000000ffffffffffffffff01000000000000008200000000000000"
        "00000000000000000000000000000000000000000000000064000000000000000100000000000000"
        "00000000000000000000000000000000000000000000000000000000000000000000000000000000"
        "00000000010000000000000000000000020000000000000000000000000000000000000000000000"
        "00000200000000000000");
}

}  // namespace
}  // namespace kv::eviction_cases
