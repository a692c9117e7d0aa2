// The rules of cluster version 6: packed keys, the journal of ghosts, and the rise to them.
#include <set>

#include "bounded.hpp"
#include "data_bound.hpp"
#include "segment_records.hpp"
#include "util/crc32c.hpp"

namespace kv::eviction_cases::segments {
namespace {

using test::SegmentRecords;

/// Commands on some hundred keys, whose sizes lie on both sides of what is packed.
class Load {
 public:
  explicit Load(std::uint64_t seed) : random_(seed) {}

  Bytes next(Bounded& cache) {
    if (random_.one_in(20)) cache.time += std::chrono::seconds(one_of({1, 1, 2, 30}));
    if (random_.one_in(10)) return encode(Command{});
    if (random_.one_in(150)) {
      return encode(Command{{Kind::set_limit, {}, one_of({"0", "9000", "20000", "20000"})}});
    }
    if (random_.one_in(100))
      return encode(Command{{Kind::erase_prefix, name(first()).substr(0, 6)}});
    std::vector<Bytes> keys(one_of({1U, 1U, 3U, 20U}));
    std::uint64_t number = first();
    const std::uint64_t step = one_of({1U, 1U, 2U});
    for (Bytes& key : keys) key = key_of(number += step);
    if (!random_.one_in(6)) return writes_of(keys, cache.driver.version);
    for (const Bytes& key : keys) cache.read(key);
    return encode(Command{{Kind::mark_read, {}, std::exchange(cache.marks, {})}});
  }

 private:
  template <class T, std::size_t size>
  T one_of(const T (&choices)[size]) {
    return choices[random_.below(size)];
  }

  std::uint64_t first() { return random_.below(one_of({100U, 500U})); }

  static Bytes key_of(std::uint64_t number) {
    const std::size_t padding = number % 40 == 0 ? 121 + number / 40 % 2 : 0;
    return name(number) + Bytes(padding, 'k');
  }

  Bytes writes_of(const std::vector<Bytes>& keys, std::uint32_t version) {
    const Bytes value(keys.size() > 3 ? 1 : one_of({1U, 1U, 256U, 257U, 1024U, 1025U}), '1');
    const Kind kind = one_of({Kind::put, Kind::put, Kind::put, Kind::put, Kind::erase,
                              Kind::increment, Kind::touch, Kind::get});
    Command command;
    for (const Bytes& key : keys) {
      Operation operation{kind, key, kind == Kind::put ? BytesView(value) : "1"};
      if (keys.size() == 1 && random_.one_in(4)) operation.condition = Unchanged{};
      operation.ttl = std::chrono::seconds(one_of({1, 5, 40, 61, 100, 3600, 3601, 9000, 9000}));
      if (random_.one_in(60)) operation.ttl = {};
      if (version >= 5) operation.pin = random_.one_in(60) ? Pin::yes : Pin::by_default;
      if (version >= 5 && random_.one_in(3)) operation.pin = Pin::no;
      command.push_back(operation);
    }
    return encode(command);
  }

  test::Random random_;
};

/// What clients may expect, from the commands, the replies and the events alone.
class Expectation {
 public:
  void apply(const Command& command, const Replies& replies, Bounded& cache) {
    if (replies.empty() || !has_failed(replies.back().outcome)) {
      for (const Operation& operation : command) carry_out(operation, cache.time);
    }
    const auto page = cache.driver.store().changes().read(cache.index, {{}, true}, 1).value();
    evicted.clear();
    for (const auto& entry : page.entries) {
      for (const Change& change : entry->changes) {
        if (change.event == Event::evict) evicted.insert(change.key);
      }
    }
    std::erase_if(keys_, [&](const auto& key) { return evicted.contains(key.first); });
  }

  void check(Bounded& cache) {
    std::erase_if(keys_, [&](const auto& key) { return is_over(key.second, cache.time); });
    std::map<Bytes, Key> shown;
    for (const auto& [key, item] : test::contents_of(cache.driver.store())) {
      shown[key] = {item.value, item.expires.since_founding};
    }
    REQUIRE((shown == keys_));
  }

  std::set<Bytes> evicted;  ///< By the last entry.

 private:
  using Key = std::pair<Bytes, raft::Duration>;

  static bool is_over(const Key& key, raft::Duration now) {
    return key.second != 0s && key.second <= now;
  }

  void carry_out(const Operation& operation, raft::Duration now) {
    const Bytes key(operation.key);
    if (keys_.contains(key) && is_over(keys_[key], now)) keys_.erase(key);
    const bool exists = keys_.contains(key);
    const raft::Duration expires = operation.ttl == 0s ? 0s : now + operation.ttl;
    if (operation.kind == Kind::put) keys_[key] = {Bytes(operation.value), expires};
    if (operation.kind == Kind::erase) keys_.erase(key);
    if (operation.kind == Kind::touch && exists) keys_[key].second = expires;
    if (operation.kind == Kind::increment) {
      Key& counter = keys_.try_emplace(key, "0", expires).first->second;
      counter.first = std::to_string(std::stoll(counter.first) + 1);
    }
    if (operation.kind == Kind::erase_prefix) {
      std::erase_if(keys_, [&](const auto& each) { return each.first.starts_with(key); });
    }
  }

  std::map<Bytes, Key> keys_;
};

/// No key that an entry leaves in a queue was used before one that it has evicted from that queue.
void check_order(const SegmentRecords& before, const SegmentRecords& after,
                 const std::set<Bytes>& evicted) {
  std::array<std::uint64_t, 2> newest_victim{};
  for (const Bytes& key : evicted) {
    const auto place = before.places.find(key);
    if (place == before.places.end()) continue;
    std::uint64_t& newest = newest_victim[place->second.queue];
    newest = std::max(newest, place->second.used);
  }
  const auto is_older = [&](const auto& kept) {
    return kept.second.used < newest_victim[kept.second.queue];
  };
  REQUIRE(std::ranges::none_of(after.places, is_older));
}

void remove_due_keys(Bounded& cache) {
  while (next_tick(cache.state(), {cache.time}, cache.state().limit)) cache.apply({});
}

// The twin is restored from its own snapshot now and then, so no result may depend on what a
// process has in memory. If the hash differs, the change needs a new version.
TEST_CASE("version 6 does what a plain map does, and keeps its rules", "[kv][segment][golden]") {
  const bool is_durable = GENERATE(false, true);
  std::uint64_t hash = 0;
  std::size_t joined = 0;
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    Bounded cache(is_durable, 14, static_cast<std::uint32_t>(3 + seed));
    Bounded twin(false, 14, cache.driver.version);
    Store& store = cache.driver.store();
    Load load(seed);
    Expectation expected;
    auto before = std::make_unique<SegmentRecords>(store);
    for (std::uint64_t step = 0; step < 500; ++step) {
      CAPTURE(seed, step);
      if (step == 120) cache.driver.version = twin.driver.version = 6;
      const Bytes bytes = load.next(cache);
      const Command command = decode_command(bytes).value();
      const State state = cache.state();
      const Replies replies = cache.apply(command);
      twin.time = cache.time;
      REQUIRE(twin.apply(command) == replies);
      REQUIRE(test::check_bound(store, command, state.bytes).value_or("") == "");
      REQUIRE(test::check_growth(store, command, state, replies).value_or("") == "");
      expected.apply(command, replies, cache);
      auto after = std::make_unique<SegmentRecords>(store);
      REQUIRE(after->wrong.value_or("") == "");
      if (step > 120) check_order(*before, *after, expected.evicted);
      joined += after->joined;
      before = std::move(after);
      if (step % 7 != 0) continue;
      expected.check(cache);
      const Bytes snapshot = twin.snapshot();
      REQUIRE((snapshot == cache.snapshot()));
      test::BytesReader reader(snapshot, snapshot.size());
      REQUIRE(twin.driver.restore(reader));
      hash = (hash ^ raft::util::crc32c(encode(replies) + snapshot)) * 0x100000001b3;
    }
    CHECK(cache.state().evicted > 200);
    CHECK(cache.state().ghosts.first_page > 0);
    CHECK(cache.state().order.ghost_records == 0);
    CHECK(test::check_sums(store).value_or("") == "");
  }
  CHECK(joined > 1000);
  CHECK(hash == 8529595894161297725U);
}

TEST_CASE("each packed key goes at its own deadline, whatever its neighbours'", "[kv][segment]") {
  Bounded cache(GENERATE(false, true), 0);
  test::Random random(1);
  std::multiset<raft::Duration> deadlines;
  for (std::uint64_t key = 0; key < 600; ++key) {
    const raft::Duration ttl = 100s + 1ms * random.below(150);
    cache.put(name(key), ttl, 10);
    if (key % 3 == 0) cache.apply({{Kind::erase, name(key)}});
    if (key % 3 != 0) deadlines.insert(cache.time + ttl);
  }
  while (!deadlines.empty()) {
    const raft::Duration next = *deadlines.begin();
    cache.time = next - 1ns;
    remove_due_keys(cache);
    REQUIRE(cache.state().keys == deadlines.size());
    REQUIRE(cache.state().first_deadline() <= nanoseconds({next}));
    cache.time = next;
    remove_due_keys(cache);
    deadlines.erase(next);
    REQUIRE(cache.state().keys == deadlines.size());
  }
  CHECK(cache.state().records() == 1);
}

// Catches a segment for each survivor, which takes far more memory than the key is charged.
TEST_CASE("keys that outlive their neighbours still share segments", "[kv][segment]") {
  const bool expire = GENERATE(false, true);
  const bool backwards = GENERATE(false, true);
  Bounded cache(false, 0);
  constexpr std::uint64_t keys = 6000;
  for (std::uint64_t key = 0; key < keys; ++key) {
    cache.put(name(key), key % 30 == 0 ? 24h : 1h + 1ms * (backwards ? keys - key : key), 10);
  }
  for (std::uint64_t step = 0; step < keys && !expire; ++step) {
    const std::uint64_t key = backwards ? keys - 1 - step : step;
    if (key % 30 != 0) cache.apply({{Kind::erase, name(key)}});
  }
  cache.time += 2h;
  remove_due_keys(cache);
  REQUIRE(cache.state().keys == keys / 30);
  CHECK(cache.state().segments.count <= cache.state().keys / 6);
  CHECK(SegmentRecords(cache.driver.store()).wrong.value_or("") == "");
}

// Catches deadlines of deleted keys that hold up the expiry of others, and so cost live keys.
TEST_CASE("the deadlines of keys that have left take no work", "[kv][segment]") {
  Bounded cache(false, 0);
  constexpr std::uint64_t keys = 6000;
  for (std::uint64_t key = 0; key < keys; ++key) cache.put(name(key), key % 10 == 0 ? 1h : 24h, 0);
  for (std::uint64_t key = 0; key < keys; key += 10) cache.apply({{Kind::erase, name(key)}});
  cache.fill(keys, keys + 60, 90min);
  const std::uint64_t limit = cache.state().bytes;
  cache.apply({{Kind::set_limit, {}, std::to_string(limit)}});
  cache.time += 2h;
  cache.put("large", 24h, 50'000);
  CHECK(cache.state().bytes <= limit);
  CHECK(cache.state().evicted == 0);
  cache.apply({});
  CHECK(cache.state().expired == 60);
  CHECK(cache.state().first_deadline() > nanoseconds({23h}));
}

TEST_CASE("a scan flushes no used keys, whether they are packed or loose", "[kv][segment][evict]") {
  const std::size_t used_bytes = GENERATE(200U, 3000U);
  const std::size_t scanned_bytes = GENERATE(200U, 3000U);
  const std::uint32_t first_version = GENERATE(5U, 6U);
  CAPTURE(used_bytes, scanned_bytes, first_version);
  Bounded cache(false, 200, first_version);
  const std::uint64_t limit = cache.state().limit;
  const std::uint64_t used = limit * 3 / 4 / State::cost_of(name(0), used_bytes, true);
  for (std::uint64_t key = 0; key < used; ++key) cache.put(name(key), 24h, used_bytes);
  for (std::uint64_t key = 0; key < used; ++key) cache.read(name(key));
  cache.propose_marks();
  cache.driver.version = 6;
  for (std::uint64_t key = 0; key < 3 * limit / scanned_bytes; ++key) {
    cache.put(name(10'000 + key), 24h, scanned_bytes);
  }
  CHECK(cache.count(0, used) == used);
}

TEST_CASE("a key that returns soon after its eviction counts as used", "[kv][segment][evict]") {
  Bounded cache(GENERATE(false, true), 300);
  cache.fill(0, 1000);
  const std::uint64_t last_evicted = 999 - cache.count(0, 1000);
  test::BytesReader snapshot(cache.snapshot());
  REQUIRE(cache.driver.restore(snapshot, cache.index));
  cache.put(name(last_evicted));
  cache.put(name(0));
  const SegmentRecords records(cache.driver.store());
  CHECK(records.places.at(name(last_evicted)).queue == proven);
  CHECK(records.places.at(name(0)).queue == probation);
}

TEST_CASE("a key of version 5 keeps its charge until it is written", "[kv][segment][version]") {
  Bounded cache(GENERATE(false, true), 0, 5);
  cache.fill(0, 3);
  cache.driver.version = 6;
  cache.apply({{Kind::get, name(0)}});
  CHECK(cache.state().bytes == 3 * key_cost);
  cache.put(name(1));
  constexpr std::uint64_t packed_cost = 128 + 2 * 7 + value_bytes;
  CHECK(cache.state().bytes == 2 * key_cost + packed_cost);
  cache.apply({{Kind::erase, name(2)}});
  CHECK(cache.state().bytes == key_cost + packed_cost);
}

}  // namespace
}  // namespace kv::eviction_cases::segments
