// The rules from cluster version 5 on: pins, ttl=keep, and the rise from version 4.
#include "bounded.hpp"
#include "data_bound.hpp"
#include "kvserver/store/old/upgrade.hpp"
#include "util/crc32c.hpp"

namespace kv::eviction_cases::pins {
namespace {

using namespace std::string_literals;

Operation write(Kind kind, raft::Duration ttl, Pin pin, Condition condition = Always{}) {
  return {kind, "k", kind == Kind::touch ? "" : "1", condition, ttl, false, pin};
}

Operation keeping(Kind kind, Pin pin = Pin::by_default) {
  Operation operation = write(kind, {}, pin);
  operation.keeps_ttl = true;
  return operation;
}

std::optional<Item> item_of(Bounded& cache) { return cache.driver.store().get("k").value(); }

void flood(Bounded& cache, raft::Duration ttl = 1h) {
  const Bytes value(value_bytes, 'v');
  const std::uint64_t first = cache.index.value;
  for (std::uint64_t number = first; number < first + 150; ++number) {
    const Bytes key = name(number);
    REQUIRE_FALSE(
        is_refusal(cache.apply({{Kind::put, key, value, Always{}, ttl, false, Pin::by_default}})));
  }
}

TEST_CASE("exactly the pinned keys survive eviction", "[kv][pin]") {
  struct Row {
    std::vector<Operation> writes;
    bool is_pinned;
  };
  const Operation plain = write(Kind::put, 1h, Pin::by_default);
  const Operation pinned = write(Kind::put, 1h, Pin::yes);
  const bool is_new = GENERATE(false, true);
  const Bytes largest(lock_value_bytes_max, 'v');
  const auto lock = [](BytesView value, raft::Duration ttl, Pin pin = Pin::by_default) {
    return Operation{Kind::put, "k", value, Unchanged{}, ttl, false, pin};
  };
  const Bytes too_large = largest + 'v';
  Operation growing = keeping(Kind::put);
  growing.value = too_large;
  const std::vector<Row> rows{
      {{lock(largest, 1h)}, is_new},
      {{lock(largest, 1h + 1ns)}, false},
      {{lock(too_large, 61s)}, false},
      {{lock(too_large, 60s)}, true},
      {{lock("1", 1h, Pin::no)}, false},
      {{lock("1", 5min), write(Kind::touch, 1h, Pin::by_default)}, is_new},
      {{lock("1", 5min), write(Kind::touch, 1h + 1ns, Pin::by_default)}, false},
      {{lock("1", 5min), write(Kind::increment, {}, Pin::by_default)}, is_new},
      {{lock("1", 5min), keeping(Kind::put)}, is_new},
      {{lock("1", 5min), growing}, false},
      {{lock("1", 1min), growing}, true},
      {{lock("1", 5min), keeping(Kind::touch, Pin::yes), growing}, true},
      {{plain, write(Kind::put, 1h, Pin::by_default, Exists{})}, false},
      {{pinned, write(Kind::touch, 2h, Pin::by_default)}, true},
      {{pinned}, true},
      {{write(Kind::put, 30s, Pin::by_default)}, false},
      {{write(Kind::put, 30s, Pin::if_short)}, true},
      {{write(Kind::put, 60s, Pin::by_default, Unchanged{})}, true},
      {{write(Kind::put, 60s + 1ns, Pin::by_default, Unchanged{})}, is_new},
      {{write(Kind::put, 60s, Pin::no, Unchanged{})}, false},
      {{write(Kind::increment, 60s, Pin::by_default)}, true},
      {{write(Kind::increment, 61s, Pin::by_default)}, false},
      {{write(Kind::increment, 60s, Pin::no)}, false},
      {{plain, write(Kind::increment, 60s, Pin::by_default)}, false},
      {{plain, write(Kind::increment, {}, Pin::yes)}, true},
      {{plain, write(Kind::touch, 60s, Pin::by_default)}, false},
      {{plain, write(Kind::touch, 60s, Pin::by_default, Exists{})}, true},
      {{plain, keeping(Kind::touch, Pin::yes)}, true},
      {{plain, keeping(Kind::put)}, false},
      {{pinned, write(Kind::touch, 2h, Pin::no)}, !is_new},
      {{pinned, write(Kind::touch, {}, Pin::no), write(Kind::touch, 1h, Pin::no)}, !is_new},
      {{pinned, write(Kind::increment, 2h, Pin::no)}, true},
      {{pinned, keeping(Kind::put, Pin::no)}, true},
      {{pinned, plain}, false}};
  const bool is_durable = GENERATE(false, true);
  Bounded cache(is_durable, 20, is_new ? 6 : 5);
  for (const Row& row : rows) {
    CAPTURE(is_durable, is_new, &row - rows.data());
    cache.apply({{Kind::erase_prefix}});
    for (const Operation& operation : row.writes) cache.apply({operation});
    CHECK(item_of(cache).value().is_pinned == row.is_pinned);
    CHECK(cache.apply({{Kind::get, "k"}})[0].is_pinned == row.is_pinned);
    // Keys that were used twice are safe from a scan, so only a limit of one byte takes them all.
    cache.apply({{Kind::set_limit, {}, "1"}});
    for (int tick = 0; tick < 2; ++tick) cache.apply({});
    CHECK(item_of(cache).has_value() == row.is_pinned);
    cache.apply({{Kind::set_limit, {}, std::to_string(20 * key_cost)}});
    cache.apply({});
  }
}

TEST_CASE("a pinned key goes at its deadline, and not before", "[kv][pin]") {
  Bounded cache(GENERATE(false, true), 50);
  cache.apply({write(Kind::put, 2min, Pin::yes)});
  flood(cache, GENERATE(30s, 3600s));
  CHECK(cache.state().unevictable_bytes() == State::cost_of("k", 1, true));
  cache.time += 2min - 1ns;
  cache.apply({});
  CHECK(item_of(cache));
  cache.time += 1ns;
  CHECK(next_tick(cache.state(), {cache.time}, cache.state().limit));
  cache.apply({});
  CHECK_FALSE(item_of(cache));
  CHECK(cache.state().pins == PinState{});
}

TEST_CASE("ttl=keep keeps the deadline, and needs the key", "[kv][pin]") {
  Bounded cache(GENERATE(false, true), 50);
  const Operation keep = keeping(GENERATE(Kind::put, Kind::increment, Kind::touch));
  CHECK(cache.apply({{Kind::put, "other", "v"}, keep}).back().outcome ==
        Outcome::precondition_failed);
  CHECK(cache.state().keys == 0);
  cache.apply({write(Kind::put, 90s, Pin::no)});
  cache.time += 89s;
  CHECK_FALSE(has_failed(cache.apply({{Kind::put, "other", "v"}, keep}).back().outcome));
  CHECK(item_of(cache).value().expires == LogTime{91s});
  cache.time += 1s;
  CHECK(cache.apply({keep})[0].outcome == Outcome::precondition_failed);
}

TEST_CASE("a store full of pins refuses growth until they expire", "[kv][pin]") {
  Bounded cache(GENERATE(false, true), 20);
  const Bytes value(value_bytes, 'v');
  const auto pin = [&](std::uint64_t key) {
    return !is_refusal(cache.apply({{Kind::put, name(key), value, Always{}, 1h, false, Pin::yes}}));
  };
  std::uint64_t count = 0;
  while (count < 100 && pin(count)) ++count;
  CHECK(cache.state().full == 1);
  CHECK(cache.state().bytes < cache.state().limit + growth_step + key_cost);
  CHECK(cache.count(0, count) == count);
  CHECK(pin(0));
  cache.time += 1h;
  cache.apply({});
  CHECK(pin(count));
}

// Catches a write that evicts all keys and then its own, because a rate limit has just run out.
TEST_CASE("only the pinned keys that are due count as room for a large key", "[kv][pin]") {
  Bounded cache(GENERATE(false, true), 100);
  const bool is_due = GENERATE(false, true);
  cache.apply({{Kind::put, "held", Bytes(70 * key_cost, 'v'), Always{}, is_due ? 1s : 1h, false,
                Pin::yes}});
  cache.fill(0, 20);
  cache.apply({write(Kind::increment, 1s, Pin::by_default)});
  cache.time += 1s;
  const Bytes large(40 * key_cost, 'v');
  CHECK(is_refusal(cache.apply({{Kind::put, "large", large, Always{}, 1h}})) == !is_due);
  cache.apply({});
  CHECK(cache.count(0, 20) == 20);
}

TEST_CASE("a key in its last minute stays safe when the version rises", "[kv][pin][version]") {
  Bounded cache(GENERATE(false, true), 50, 4);
  cache.fill(0, 40);
  const raft::Duration ttl = GENERATE(60s, 90s);  // The longer one is in a queue.
  cache.apply({write(Kind::put, ttl, Pin::if_short)});
  cache.time += ttl - 60s;
  cache.driver.version = 5;
  flood(cache, 61s);
  cache.time += 59s;
  SECTION("until its deadline") {}
  SECTION("also if it counts") { cache.apply({write(Kind::increment, 60s, Pin::by_default)}); }
  SECTION("and after a renewal") {
    cache.apply({write(Kind::touch, GENERATE(60s, 600s), Pin::by_default)});
    cache.time += 59s;
  }
  cache.apply({{Kind::set_limit, {}, "1"}});
  for (int tick = 0; tick < 3; ++tick) cache.apply({});
  CHECK(item_of(cache));
  CHECK(cache.state().keys == 1);
}

TEST_CASE("the keys of version 4 are counted in slices while they change", "[kv][pin][version]") {
  Bounded cache(GENERATE(false, true), 0, 4);
  constexpr std::uint64_t keys = 3 * old::counted_at_once + 1;
  for (std::uint64_t key = 0; key < keys; ++key) cache.put(name(key), key % 3 == 0 ? 1h : 0h, 9);
  CHECK_FALSE(cache.state().unevictable_bytes());
  cache.driver.version = 5;
  cache.put("first");
  test::Random random(1);
  std::size_t ticks = 0;
  for (; next_tick(cache.state(), {cache.time}, 0); ++ticks) {
    CHECK_FALSE(cache.state().unevictable_bytes());
    for (std::uint64_t key = (ticks + 1) * old::counted_at_once - 2, left = 4; left > 0; --left) {
      cache.put(name(key++), 0s, 30);  // On both sides of the last counted key.
      cache.put(name(random.below(keys)), random.one_in(2) ? 1h : 0h, 50);
    }
    test::BytesReader snapshot(cache.snapshot());
    REQUIRE(cache.driver.restore(snapshot, cache.index));
    cache.apply({});
  }
  CHECK(ticks == 3);
  CHECK(cache.state().unevictable_bytes());
  CHECK(test::check_sums(cache.driver.store()).value_or("") == "");
}

// Entries and snapshots outlive versions of the program: a change of these bytes is a new format.
TEST_CASE("the bytes of version 5 stay as they are", "[kv][pin][golden]") {
  const Command command{write(Kind::put, 3ns, Pin::yes), {Kind::get, "g"}};
  const Bytes bytes =
      "\2\1\2\0\3\0\0\0\0\0\0\0\1\0\1\0\0\0k1"s + "\5\0\0\0\0\0\0\0\0\0\0\1\0\0\0\0\0g"s;
  CHECK(encode(command) == bytes);
  CHECK(decode_command(bytes).value() == command);
  CHECK(decode_command(bytes, 4).code() == raft::Errc::newer_format);
  CHECK(encode(Command{keeping(Kind::touch)}) == "\2\4\5\0\0\0\0\0\0\0\0\0\1\0\0\0\0\0k"s);
  for (const char options : {'\0', '\6', '\x0a'}) {  // None, keep beside a ttl, an unknown one.
    CHECK(decode_command(Bytes(bytes).replace(2, 1, 1, options)).code() == raft::Errc::corrupt);
  }
  CHECK(encode(Replies{{Outcome::found, {7}, "", 3ns, true, true}}) ==
        "\x81\7\0\0\0\0\0\0\0\3\0\0\0\0\0\0\x80"s);

  Driver driver(Store::in_memory());
  driver.version = 5;
  driver.apply_all({command[0], {Kind::put, "n", "v"}}, {1}, 4ns);
  const auto numbers = [](std::initializer_list<std::uint64_t> all) {
    Bytes out;
    for (const std::uint64_t number : all) test::append_number(number, 8, out);
    return out;
  };
  Bytes expected = "raftmap\1";
  test::append_record("dk", numbers({1, 1, 1, (std::uint64_t{1} << 63) + 7}) + "1", expected);
  test::append_record("dn", numbers({1, 1, 1, 0}) + "v", expected);
  test::append_record("p\0\0\0\0\0\0\0\7k"s, "", expected);
  test::append_record("s",
                      "\5" + numbers({1, 4, ~std::uint64_t{0}, 2, 389, 1, 0, 0, 0, 0}) +
                          numbers({0, 0, 0, 0, 0, std::uint64_t{1} << 32, 0, 0, 0, 0}) +
                          numbers({7, 1, 259, 130, 0, 0}),
                      expected);
  CHECK(test::read_all(*driver.store().machine().capture()) == expected + "\0\0"s + numbers({4}));
}

// Random commands for a small cache that begins at version 4. A test pins what the machine makes of
// them, so they must not change.
class Load {
 public:
  explicit Load(std::uint64_t seed) : random_(seed) {}

  Bytes next(Bounded& cache) {
    if (random_.one_in(25)) cache.time += std::chrono::seconds(one_of({1, 1, 29, 30, 60}));
    if (random_.one_in(12)) return encode(Command{});
    if (random_.one_in(80)) {
      return encode(Command{{Kind::set_limit, {}, one_of({"9000", "30000", "60000", "200000"})}});
    }
    const std::uint64_t first = random_.below(60);
    const std::array keys{name(first), name(first + 1), name(first + 2)};
    const Bytes value(one_of({1U, 1U, 1U, 900U, 5000U, 20'000U}), '1');
    Command command;
    for (const Bytes& key : std::span(keys).first(one_of({1U, 1U, 3U}))) {
      const Kind kind = one_of(
          {Kind::put, Kind::put, Kind::put, Kind::erase, Kind::increment, Kind::touch, Kind::get});
      Operation operation{kind, key, kind == Kind::put ? BytesView(value) : "1"};
      if (random_.one_in(4)) operation.condition = one_of<Condition>({Exists{}, Unchanged{}});
      operation.ttl = std::chrono::seconds(one_of({0, 1, 30, 60, 61, 120, 3600}));
      if (cache.driver.version >= 5) {
        operation.pin =
            one_of({Pin::if_short, Pin::by_default, Pin::by_default, Pin::yes, Pin::no});
        operation.keeps_ttl = operation.ttl == 0s && random_.one_in(2);
      }
      command.push_back(operation);
    }
    return encode(command);
  }

 private:
  template <class T, std::size_t size>
  T one_of(const T (&choices)[size]) {
    return choices[random_.below(size)];
  }

  test::Random random_;
};

// Markers of deduplication are written like locks.
TEST_CASE("small locks of more than a minute pin only a quarter of the cache", "[kv][pin]") {
  Bounded cache(false, 40);
  cache.put("permanent", {}, GENERATE(0U, 32U) * key_cost);
  const std::uint64_t quarter = (cache.state().limit - cache.state().bytes) / 4;
  for (std::uint64_t key = 0; key < 1000; ++key) {
    REQUIRE(cache.apply({{Kind::put, name(key), "1", Unchanged{}, 1h}})[0].outcome ==
            Outcome::created);
  }
  CHECK(cache.state().pins.bytes >= quarter);
  CHECK(cache.state().pins.bytes < quarter + key_cost);
  cache.apply({write(Kind::put, 60s, Pin::by_default, Unchanged{})});
  CHECK(item_of(cache).value().is_pinned);
}

// If the hash differs, the change needs a new version.
TEST_CASE("version 5 keeps its bound, its sums and its released rules", "[kv][pin][golden]") {
  const bool is_durable = GENERATE(false, true);
  std::uint64_t hash = 0;
  std::size_t refusals = 0;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    Bounded cache(is_durable, 40, 4);
    Load load(seed);
    Store& store = cache.driver.store();
    for (std::uint64_t step = 0; step < 700; ++step) {
      CAPTURE(seed, step);
      if (step == 40 * (seed - 1)) cache.driver.version = 5;
      const Bytes bytes = load.next(cache);
      const Command command = decode_command(bytes).value();
      const State before = cache.state();
      const Replies replies = cache.apply(command);
      hash = (hash ^ raft::util::crc32c(encode(replies) + cache.snapshot())) * 0x100000001b3;
      refusals += is_refusal(replies) ? 1U : 0U;
      REQUIRE(test::check_bound(store, command, before.bytes).value_or("") == "");
      REQUIRE(test::check_growth(store, command, before, replies).value_or("") == "");
      if (cache.driver.version >= 5) REQUIRE(test::check_sums(store).value_or("") == "");
    }
    CHECK(cache.state().evicted > 20);
  }
  CHECK(refusals > 20);
  CHECK(hash == 8301914938923158840U);
}

}  // namespace
}  // namespace kv::eviction_cases::pins
