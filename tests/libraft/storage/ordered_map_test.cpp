// One body for both kinds of map: whatever a state machine relies on must hold for each.
#include <libraft/ordered_map.hpp>

#include <algorithm>
#include <atomic>
#include <catch2/catch.hpp>
#include <map>
#include <thread>

#include <rocksdb/comparator.h>
#include <rocksdb/perf_context.h>

#include "map/rocks/map_database.hpp"
#include "map/rocks/map_scan.hpp"
#include "random.hpp"
#include "temporary_folder.hpp"

namespace raft::ordered_map_cases {
namespace {

using Content = std::map<Bytes, Bytes>;
using Range = OrderedMap::Range;
using View = OrderedMap::View;

struct UnderTest {
  explicit UnderTest(bool durable_one) {
    if (!durable_one) {
      map = make_memory_map();
      return;
    }
    auto opened = open_disk_map(folder / "kv");
    REQUIRE(opened);
    durable = opened->get();
    map = *std::move(opened);
  }

  std::optional<Bytes> find(BytesView key) {
    const auto found = map->find(key);
    if (!found) return std::nullopt;
    return Bytes(*found);
  }
  std::optional<Bytes> get(BytesView key) const {
    std::optional<Bytes> got;
    REQUIRE(map->get(std::vector<Bytes>{Bytes(key)}, [&](BytesView, BytesView value) {
      got = value;
      return true;
    }));
    return got;
  }
  void put(BytesView key, BytesView value) { map->put(key, value).value(); }
  void erase(BytesView key) { map->erase(key); }
  /// Makes changes visible to readers where that is a step of its own.
  void settle() {
    if (durable != nullptr) REQUIRE(durable->commit({}, {}));
  }
  std::vector<Bytes> keys(const Range& range, std::size_t limit = 1000) const {
    std::vector<Bytes> found;
    REQUIRE(map->scan(range, [&](BytesView key, BytesView) {
      found.emplace_back(key);
      return found.size() < limit;
    }));
    return found;
  }
  std::vector<Bytes> walked(BytesView prefix) {
    std::vector<Bytes> found;
    map->walk({prefix}, [&](BytesView key, BytesView) {
      found.emplace_back(key);
      return true;
    });
    return found;
  }

  TemporaryFolder folder;
  std::unique_ptr<OrderedMap> map;
  DurableMap* durable = nullptr;
};

// One slice: so many keys, or fewer. False: that was all.
bool read_some(View& view, std::size_t count, Content& seen) {
  const auto next = view.next([&](BytesView key, BytesView value) {
    REQUIRE(seen.emplace(key, value).second);
    return --count > 0;
  });
  REQUIRE(next);
  return *next;
}

Content read_view(View& view, std::size_t slice) {
  Content content;
  while (read_some(view, slice, content)) {
  }
  return content;
}

TEST_CASE("what was put is found, also before it is visible to readers", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  under.put("key", "value");
  CHECK(under.find("key") == "value");
  under.settle();
  CHECK(under.get("key") == "value");
}

// Catches a write that goes to the key that was found last, or along a path that is outdated.
TEST_CASE("a write reaches its own key, whatever was found before", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  Random random(12);
  Content model;
  Bytes key;
  for (int step = 0; step < 20'000; ++step) {
    if (random.one_in(2)) key = random.one_in(50) ? "" : std::to_string(random.below(500));
    if (random.one_in(3)) {
      REQUIRE(under.find(key) == (model.contains(key) ? std::optional(model[key]) : std::nullopt));
    } else if (random.one_in(3)) {
      under.erase(key);  // It may be absent.
      model.erase(key);
    } else {
      under.put(key, model[key] = random.bytes(random.below(80)));
    }
    if (random.one_in(100)) under.settle();
  }
  under.settle();
  CHECK(read_view(*under.map->view(), 100) == model);
}

TEST_CASE("a write needs neither the bytes nor the content of an earlier find", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  under.put("ann", "100");
  Bytes name = "ann";
  under.find(name);
  name = "bob";
  under.put(name, "10");
  CHECK(under.find("bob") == "10");
  CHECK(under.find("ann") == "100");
  REQUIRE(under.map->replace()->finish({}, {}));
  under.put("ann", "200");
  under.settle();
  CHECK(read_view(*under.map->view(), 100) == Content{{"ann", "200"}});
}

TEST_CASE("a found value may be the argument of the next call", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  under.put("a", "b");
  under.settle();
  under.put("b", under.map->find("a").value());
  under.put(under.map->find("a").value(), "c");
  CHECK(under.find(under.map->find("a").value()) == "c");
  under.erase(under.map->find("a").value());
  CHECK_FALSE(under.find("b"));
}

TEST_CASE("the empty key is a key like any other", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  using Keys = std::vector<Bytes>;
  under.put("", "nameless");
  under.put("a", "1");
  under.settle();
  CHECK(under.get("") == "nameless");
  CHECK(under.keys({}) == Keys{"", "a"});
  CHECK(under.keys({.after = ""}) == Keys{"a"});
  CHECK(under.keys({.descending = true}) == Keys{"a", ""});
  CHECK(under.keys({.after = "", .descending = true}).empty());
  CHECK(under.keys({.prefix = "a", .before = ""}) == Keys{"", "a"});
  CHECK(read_view(*under.map->view(), 1) == Content{{"", "nameless"}, {"a", "1"}});
  under.erase("");
  under.settle();
  CHECK(under.keys({}) == Keys{"a"});
}

// The memory map of release 0.13.0 wrote these bytes, and could load only the first sample.
TEST_CASE("snapshots with the empty key load, and are written as before", "[storage][map]") {
  using namespace std::string_literals;
  const auto [bytes, content] = GENERATE(table<Bytes, Content>({
      {"raftmap\1\0\0\0\0\0\0\0\0\0\0"s, Content{}},
      {"raftmap\1\0\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0"s, Content{{""s, ""s}}},
      {"raftmap\1\0\0\4\0\0\0zero\0\0\1\0\0\0\0\0\0\0"s, Content{{""s, "zero"s}}},
      {"raftmap\1\0\0\10\0\0\0nameless\3\0\3\0\0\0ann100\0\0\2\0\0\0\0\0\0\0"s,
       Content{{"", "nameless"}, {"ann", "100"}}},
  }));
  UnderTest under(GENERATE(false, true));
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    REQUIRE(under.map->restore(*snapshot_of(bytes.substr(0, size))).code() == Errc::corrupt);
  }
  CHECK(under.map->restore(*snapshot_of(bytes + '\0')).code() == Errc::corrupt);
  struct SingleBytes final : SnapshotReader {
    Result<Bytes> read(std::size_t) override { return whole->read(1); }
    std::unique_ptr<SnapshotReader> whole;
  } slow;
  slow.whole = snapshot_of(bytes);
  REQUIRE(under.map->restore(GENERATE(false, true) ? slow : *slow.whole));
  CHECK(read_view(*under.map->view(), 1) == content);
  CHECK(read_all(*under.map->capture()).value() == bytes);
}

TEST_CASE("a key that is too long is refused, and changes nothing", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  const Bytes longest(65'535, 'k');
  const Bytes too_long = longest + 'k';
  under.put(longest, "value");
  CHECK_FALSE(under.find(too_long));
  CHECK(under.map->put(too_long, "other").code() == Errc::too_large);
  under.erase(too_long);
  under.settle();
  CHECK(under.map->replace()->add(too_long, "other").code() == Errc::too_large);
  REQUIRE(under.map->restore(*snapshot_of(read_all(*under.map->capture()).value())));
  CHECK((read_view(*under.map->view(), 1) == Content{{longest, "value"}}));
}

// Release 0.13.0 stored such a key. Catches a backup that passes its check and cannot be restored.
TEST_CASE("a capture fails at a stored key that is too long, until it is erased",
          "[storage][map]") {
  const TemporaryFolder folder;
  const Bytes too_long(70'000, 'k');
  const auto database = storage::MapDatabase::open(folder / "kv", {}).value();
  rocksdb::WriteBatch batch;
  REQUIRE(batch.Put(Bytes(storage::generations[0]) + too_long, "value").ok());
  REQUIRE(database->write(batch));
  const auto map = storage::map_over(database).value();
  CHECK(read_all(*map->capture()).code() == Errc::too_large);
  CHECK_FALSE(map->damage());
  CHECK(map->find(too_long) == "value");
  map->erase(too_long);
  REQUIRE(map->commit({1}, {}));
  CHECK(read_all(*map->capture()));
}

TEST_CASE("a reader of several keys may stop early", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  under.put("a", "1");
  under.put("b", "2");
  under.settle();
  int visited = 0;
  REQUIRE(under.map->get(std::vector<Bytes>{"a", "b"}, [&](BytesView, BytesView) {
    ++visited;
    return false;
  }));
  CHECK(visited == 1);
}

TEST_CASE("what was erased is gone, in one batch and over two", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  under.put("a", "1");
  under.put("b", "2");
  under.erase("a");
  under.settle();
  under.erase("b");
  CHECK_FALSE(under.find("b"));
  under.put("b", "3");
  under.put("b", "4");
  under.settle();
  CHECK_FALSE(under.get("a"));
  CHECK(under.get("b") == "4");
  CHECK(under.keys({}) == std::vector<Bytes>{"b"});
}

// Expiry and the deletion of a prefix must not depend on which entries were committed together.
TEST_CASE("the writer walks over what is staged as over the rest", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  for (const char* key : {"a", "b1", "b2", "b3", "c"}) under.put(key, "old");
  under.settle();
  under.erase("b1");
  under.put("b2", "new");
  under.put("b4", "new");
  Content seen;
  const auto walk = [&](const Range& range) {
    seen.clear();
    under.map->walk(
        range, [&](BytesView key, BytesView value) { return seen.emplace(key, value).second; });
  };
  walk({"b"});
  CHECK(seen == Content{{"b2", "new"}, {"b3", "old"}, {"b4", "new"}});
  walk({"b", "b2"});
  CHECK(seen == Content{{"b3", "old"}, {"b4", "new"}});
  walk({"b", "b4"});
  CHECK(seen.empty());
}

// Would catch a map that remembers where nothing was, and misses what was put there since.
TEST_CASE("random walks between writes visit what a map holds", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  Random random(11);
  Content model;
  const auto some_key = [&] {
    return Bytes(1, "abc"[random.below(3)]) + std::to_string(random.below(300));
  };
  for (int step = 0; step < 4000; ++step) {
    const Bytes key = some_key();
    if (random.one_in(3)) {
      under.put(key, model[key] = std::to_string(step));
    }
    // From one of few places on, as a machine removes what is due.
    const Bytes prefix(1, "abc"[random.below(3)]);
    const Bytes after = random.one_in(4) ? prefix + std::to_string(random.below(300)) : prefix;
    std::vector<Bytes> seen;
    under.map->walk({prefix, after}, [&](BytesView found, BytesView value) {
      REQUIRE(model.at(Bytes(found)) == value);
      seen.emplace_back(found);
      return seen.size() < 4;
    });
    std::vector<Bytes> expected;
    for (auto at = model.upper_bound(after);
         at != model.end() && at->first.starts_with(prefix) && expected.size() < 4; ++at) {
      expected.push_back(at->first);
    }
    REQUIRE(seen == expected);
    for (const Bytes& one : seen) {
      if (random.one_in(5)) continue;
      under.erase(one);
      model.erase(one);
    }
    if (random.one_in(10)) under.settle();
  }
}

// Catches the deletion of a prefix whose time grows with the square of its keys.
TEST_CASE("walks pass over an erased key about once, also beside writes", "[storage][map]") {
  constexpr std::uint64_t keys = 4000;
  // A follower that is behind applies writes and a deletion in one commit.
  const bool are_writes_staged = GENERATE(false, true);
  CAPTURE(are_writes_staged);
  const auto name = [](std::uint64_t number) { return "p" + std::to_string(10'000 + number); };
  UnderTest under(true);
  for (std::uint64_t key = 0; key < keys; ++key) under.put(name(key), "");
  Random random(5);
  rocksdb::SetPerfLevel(rocksdb::kEnableCount);
  rocksdb::get_perf_context()->Reset();
  std::vector<Bytes> seen;
  do {
    under.settle();
    for (int write = 0; write < 5; ++write) under.put(name(random.below(keys)), "");
    if (!are_writes_staged) under.settle();
    const Bytes elsewhere = "q" + name(random.below(keys));
    under.map->walk({elsewhere}, [](BytesView, BytesView) { return false; });
    seen.clear();
    under.map->walk({"p"}, [&](BytesView key, BytesView) {
      seen.emplace_back(key);
      return seen.size() < 100;
    });
    for (const Bytes& key : seen) under.erase(key);
  } while (seen.size() == 100);
  const std::uint64_t passed = rocksdb::get_perf_context()->internal_delete_skipped_count;
  CHECK(passed > keys / 2);
  CHECK(passed < 2 * keys);
  under.settle();
  CHECK(under.keys({}).empty());

  // Keys that are not committed yet must not each cost a pass.
  for (std::uint64_t key = 0; key < 50; ++key) under.put(name(key), "");
  rocksdb::get_perf_context()->Reset();
  int visits = 0;
  under.map->walk({"p"}, [&](BytesView, BytesView) { return ++visits > 0; });
  CHECK(visits == 50);
  CHECK(rocksdb::get_perf_context()->internal_delete_skipped_count < 2 * keys);
}

// Catches a batch of short walks and erasures whose time grows with the square of their number.
TEST_CASE("a walk passes over no staged erasure beyond its prefix", "[storage][map]") {
  struct CountingOrder final : rocksdb::Comparator {
    const char* Name() const override { return "CountingOrder"; }
    int Compare(const rocksdb::Slice& one, const rocksdb::Slice& other) const override {
      ++comparisons;
      return one.compare(other);
    }
    void FindShortestSeparator(std::string*, const rocksdb::Slice&) const override {}
    void FindShortSuccessor(std::string*) const override {}
    mutable int comparisons = 0;
  } order;
  const TemporaryFolder folder;
  const auto database = storage::MapDatabase::open(folder / "kv", {}).value();
  storage::StagedChanges staged;
  staged.batch() = rocksdb::WriteBatchWithIndex(&order, 0, /*overwrite_key=*/true);
  for (int key = 0; key < 4000; ++key) REQUIRE(staged.erase("aq" + std::to_string(key)).ok());
  order.comparisons = 0;
  CHECK_FALSE(storage::MapScan(*database, "a", {"p"}, nullptr, &staged).valid());
  CHECK(order.comparisons > 0);
  CHECK(order.comparisons < 400);
}

// Catches a queue whose front costs as much as all its earlier items.
TEST_CASE("a look at the front of a prefix passes over no erased key twice", "[storage][map]") {
  constexpr std::uint64_t queues = 50;
  const bool is_reader = GENERATE(false, true);
  const auto prefix = [](std::uint64_t item) { return "q" + std::to_string(item % queues) + "/"; };
  const auto name = [&](std::uint64_t item) { return prefix(item) + std::to_string(1000 + item); };
  UnderTest under(true);
  rocksdb::SetPerfLevel(rocksdb::kEnableCount);
  rocksdb::get_perf_context()->Reset();
  constexpr std::uint64_t items = 40 * queues;
  for (std::uint64_t item = 0; item < items; ++item) {
    under.put(name(item), "");
    under.settle();
    const Bytes queue = prefix(item);
    Bytes front;
    const auto first = [&](BytesView key, BytesView) { return (front = key).empty(); };
    is_reader ? under.map->scan({queue}, first).value() : under.map->walk({queue}, first);
    REQUIRE(front == name(item));
    under.erase(front);
  }
  CHECK(rocksdb::get_perf_context()->internal_delete_skipped_count < 3 * items);
}

// Catches a reader that skips a key of its own snapshot, for which the writer has made a gap.
TEST_CASE("a scan beside commits sees each commit whole", "[storage][map]") {
  UnderTest under(true);
  under.put("p500", "");
  under.settle();
  std::atomic<bool> is_done = false;
  std::thread writer([&] {
    Random random(7);
    Bytes present = "p500";
    for (int round = 0; round < 3000; ++round) {
      under.map->erase(present);
      present = "p" + std::to_string(100 + random.below(900));
      under.map->put(present, "").value();
      under.durable->commit(Index{100}, {}).value();
    }
    is_done = true;
  });
  int wrong_scans = 0;
  while (!is_done) {
    int keys = 0;
    under.map->scan({"p"}, [&](BytesView, BytesView) { return ++keys > 0; }).value();
    wrong_scans += keys != 1 ? 1 : 0;
  }
  writer.join();
  CHECK(wrong_scans == 0);
}

// Catches a range that stays slow to walk because it was once empty.
TEST_CASE("repeated walks do not search for each key", "[storage][map]") {
  UnderTest under(true);
  const auto walk = [&] {
    int visits = 0;
    under.map->walk({"p"}, [&](BytesView, BytesView) { return ++visits > 0; });
    return visits;
  };
  REQUIRE(walk() == 0);
  for (int key = 0; key < 100; ++key) under.put("p" + std::to_string(key), "");
  under.settle();
  rocksdb::SetPerfLevel(rocksdb::kEnableCount);
  rocksdb::PerfContext& counts = *rocksdb::get_perf_context();
  counts.Reset();
  for (int round = 0; round < 20; ++round) REQUIRE(walk() == 100);
  CHECK(counts.get_from_memtable_count + counts.seek_on_memtable_count < 300);
}

// Would catch a map that forgets some of them, when they are too many to remember.
TEST_CASE("walks find all keys that are put where there were none", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  Random random(3);
  Content model;
  for (int round = 0; round < 12; ++round) {
    for (const Bytes& prefix : {std::to_string(random.below(10)), Bytes()}) {
      Content seen;
      under.map->walk({prefix}, [&](BytesView key, BytesView value) {
        return seen.emplace(key, value).second;
      });
      REQUIRE(seen == Content(model.lower_bound(prefix), model.lower_bound(prefix + '~')));
    }
    for (int write = 0; write < 600; ++write) {
      const Bytes key = std::to_string(random.below(3000));
      under.put(key, model[key] = std::to_string(round));
      if (!random.one_in(3)) continue;
      under.erase(key);
      model.erase(key);
    }
    if (random.one_in(2)) under.settle();
  }
}

// RocksDB's iterator shows a staged key beyond its bound. Would catch a gap that reaches that key.
TEST_CASE("a walk over an empty prefix hides no key after it", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  under.put("b", "committed");
  under.settle();
  under.put("c", "staged");
  CHECK(under.walked("a").empty());
  CHECK(under.walked("b") == std::vector<Bytes>{"b"});
  CHECK(under.walked("") == std::vector<Bytes>{"b", "c"});
}

// Would catch gaps that grow without a limit, or lose the range that is in use.
TEST_CASE("beyond their limit, gaps forget what was used least recently", "[storage][map]") {
  constexpr int prefixes = 5000;  // With both ends, 10 MB.
  const auto prefix = [](int number) { return Bytes(1000, 'p') + std::to_string(10'000 + number); };
  storage::Gaps gaps;
  gaps.add("a", "c");
  for (int number = 0; number < prefixes; ++number) {
    gaps.add(prefix(number) + '/', prefix(number) + '0');
    REQUIRE(gaps.skip("a") == "c");
  }
  int kept = 0;
  while (gaps.holds(prefix(prefixes - 1 - kept) + "/key")) ++kept;
  CHECK(kept > 1000);
  CHECK(kept < 4000);
  for (int number = 0; number < prefixes - kept; ++number) {
    REQUIRE(gaps.skip(prefix(number) + '/') == prefix(number) + '/');
  }
}

TEST_CASE("walks and scans find the keys that are put into too many gaps", "[storage][map]") {
  const auto prefix = [](int number) { return Bytes(30'000, 'p') + std::to_string(number) + '/'; };
  UnderTest under(true);
  for (const std::size_t keys : {0U, 1U, 2U}) {
    for (int number = 0; number < 200; ++number) {  // With both ends, 12 MB.
      REQUIRE(under.walked(prefix(number)).size() == keys);
      REQUIRE(under.keys({prefix(number)}).size() == keys);
      under.put(prefix(number) + std::to_string(9 - keys), "");
    }
    under.settle();
  }
}

// A client must not reach libraft's records, whatever it writes.
TEST_CASE("libraft's records are apart from all others", "[storage][map][K07]") {
  UnderTest under(true);
  const std::vector<MetaRecord> meta{{"m", "meta"}, {"", "empty"}, {"s", "state"}};
  Content expected;
  for (int first = 0; first < 255; ++first) {
    const Bytes byte(1, static_cast<char>(first));
    for (const Bytes& key : {byte, byte + "m", byte + byte}) {
      under.put(key, byte + "value");
      expected[key] = byte + "value";
    }
  }
  REQUIRE(under.durable->commit({9}, meta));
  CHECK(read_view(*under.map->view(), 100) == expected);
  for (const auto& [key, value] : expected) under.erase(key);
  under.settle();
  CHECK(read_view(*under.map->view(), 100).empty());
  CHECK(under.durable->load_meta()->size() == 3);
}

TEST_CASE("an empty value and a value of a megabyte come back whole", "[storage][map][K04]") {
  UnderTest under(GENERATE(false, true));
  const Bytes large = Random(1).bytes(std::size_t{1} << 20);
  under.put("large", large);
  under.put("empty", "");
  under.settle();
  CHECK(under.get("large") == large);
  CHECK(under.get("empty") == "");
  CHECK(read_view(*under.map->view(), 1).size() == 2);
}

// Would catch an off-by-one at either end of a page: a key shown twice or never.
TEST_CASE("a scan visits a prefix page by page", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  for (const char* key : {"a", "b", "b\x01", "ba", "b\xff", "c"}) under.put(key, "");
  under.settle();
  using Keys = std::vector<Bytes>;
  CHECK(under.keys({}) == Keys{"a", "b", "b\x01", "ba", "b\xff", "c"});
  CHECK(under.keys({"b", {}}) == Keys{"b", "b\x01", "ba", "b\xff"});
  CHECK(under.keys({"b", {}}, 2) == Keys{"b", "b\x01"});
  CHECK(under.keys({"b", "b\x01"}) == Keys{"ba", "b\xff"});
  CHECK(under.keys({"b", "b"}, 1) == Keys{"b\x01"});
  CHECK(under.keys({"b", "b\x02"}) == Keys{"ba", "b\xff"});
  CHECK(under.keys({"d", {}}).empty());
  CHECK(under.keys({{}, "c"}).empty());
}

TEST_CASE("a scan goes down as well as up", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  for (const char* key : {"a", "b", "b\x01", "ba", "b\xff", "c", "\xff\xff", "\xff\xffz"}) {
    under.put(key, "");
  }
  under.settle();
  using Keys = std::vector<Bytes>;
  const auto down = [&](BytesView prefix, std::optional<BytesView> after = {},
                        std::size_t limit = 1000) {
    return under.keys({prefix, after, true}, limit);
  };
  CHECK(down("") == Keys{"\xff\xffz", "\xff\xff", "c", "b\xff", "ba", "b\x01", "b", "a"});
  CHECK(down("b") == Keys{"b\xff", "ba", "b\x01", "b"});
  CHECK(down("b", {}, 2) == Keys{"b\xff", "ba"});
  CHECK(down("b", "ba") == Keys{"b\x01", "b"});
  CHECK(down("b", "b").empty());
  CHECK(down("b", "b\x02") == Keys{"b\x01", "b"});
  CHECK(down("\xff") == Keys{"\xff\xffz", "\xff\xff"});
  CHECK(down("\xff", "\xff\xffz") == Keys{"\xff\xff"});
  CHECK(down("d").empty());
  CHECK(down("", "a").empty());
  CHECK(UnderTest(GENERATE(false, true)).keys({{}, {}, true}).empty());
}

TEST_CASE("random scans visit what a map holds", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  Random random(7);
  std::map<Bytes, int> model;
  const auto some_key = [&] {
    Bytes key;
    for (std::uint64_t i = 1 + random.below(4); i > 0; --i) key += "\x01y\xff"[random.below(3)];
    return key;
  };
  for (int i = 0; i < 60; ++i) {
    const Bytes key = i == 0 ? "" : some_key();
    under.put(key, "");
    model[key] = 0;
  }
  under.settle();
  for (int i = 0; i < 500; ++i) {
    const Bytes prefix = some_key().substr(0, random.below(4));
    const Bytes after = prefix + some_key();
    const Range range{prefix, random.one_in(2) ? std::optional<BytesView>(after) : std::nullopt,
                      random.one_in(2)};
    std::vector<Bytes> expected;
    for (const auto& [key, nothing] : model) {
      if (!key.starts_with(prefix)) continue;
      if (range.after && (range.descending ? key >= after : key <= after)) continue;
      expected.push_back(key);
    }
    if (range.descending) std::reverse(expected.begin(), expected.end());
    REQUIRE(under.keys(range) == expected);
  }
}

// Catches a jump that starts a scan of a later moment, or leaves the range.
TEST_CASE("a scan jumps over keys, and still shows one moment", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  const bool descending = GENERATE(false, true);
  for (const char* key : {"a", "b1", "b2", "b3", "b4", "b5", "b6", "c"}) under.put(key, "old");
  under.settle();
  std::vector<Bytes> targets =
      descending ? std::vector<Bytes>{"b", "b25", "b5"} : std::vector<Bytes>{"b9", "b40", "b2"};
  Bytes seen;
  Bytes target;
  const auto visit = [&](BytesView key, BytesView value) {
    seen.append(key).append("=").append(value).append(" ");
    return key == (descending ? "b4" : "b3");  // Its neighbour is visited without a jump.
  };
  const auto skip = [&]() -> std::optional<BytesView> {
    REQUIRE_FALSE(targets.empty());
    for (const char* key : {"b2", "b3", "b35", "b4", "b5"}) under.put(key, "new");
    under.settle();
    target = targets.back();
    targets.pop_back();
    return target;
  };
  REQUIRE(under.map->skip_scan({"b", {}, descending}, visit, skip));
  CHECK(seen == (descending ? "b6=old b4=old b3=old b2=old " : "b1=old b3=old b4=old b5=old "));
  CHECK(targets.empty());
}

// Would catch a search ahead that leaves the tree, or takes the place of the key looked up last.
TEST_CASE("to expect keys changes nothing", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  Random random(8);
  Content model;
  for (int i = 0; i < 300; ++i) {
    std::vector<Bytes> keys;
    for (std::uint64_t n = random.below(40); n > 0; --n) {
      keys.push_back(std::to_string(random.below(200)));
    }
    under.map->expect(keys);
    for (const Bytes& key : keys) {
      const auto found = under.map->find(key);
      REQUIRE(found.has_value() == model.contains(key));
      under.map->expect(keys);
      if (found && random.one_in(3)) {
        under.map->erase(key);
        model.erase(key);
      } else {
        under.put(key, key);
        model[key] = key;
      }
    }
  }
  under.settle();
  CHECK(read_view(*under.map->view(), 100) == model);
}

// Would catch a view that shows later changes, at keys before and behind its cursor.
TEST_CASE("a view shows its moment whatever is written meanwhile", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  for (const char* key : {"a", "c", "e", "g"}) under.put(key, "old");
  under.settle();
  const auto view = under.map->view();
  Content seen;
  REQUIRE(read_some(*view, 1, seen));
  under.erase("a");       // behind the cursor
  under.put("c", "new");  // replaced before it is reached
  under.erase("e");       // erased before it is reached
  under.put("b", "new");  // inserted before the next one
  under.put("f", "new");  // inserted later
  under.erase("g");       // erased and made again
  under.put("g", "new");
  under.put("z", "new");  // inserted behind the last one
  under.settle();
  REQUIRE(read_some(*view, 1, seen));
  under.put("e", "newer");
  under.put("c", "newer");
  under.erase("g");
  under.settle();
  while (read_some(*view, 1, seen)) {
  }
  CHECK(seen == Content{{"a", "old"}, {"c", "old"}, {"e", "old"}, {"g", "old"}});
}

TEST_CASE("views of several moments do not disturb each other", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  std::vector<std::pair<std::unique_ptr<View>, Content>> views;
  Content content;
  for (std::uint64_t index = 1; index <= 6; ++index) {
    for (const char* key : {"a", "b", "c"}) {
      under.put(key, std::to_string(index));
      content[key] = std::to_string(index);
    }
    if (index % 3 == 0) {
      under.erase("b");
      content.erase("b");
    }
    under.settle();
    views.emplace_back(under.map->view(), content);
  }
  views.erase(views.begin() + 2);  // The end of one must not take anything from the others.
  for (auto& [view, expected] : views) CHECK(read_view(*view, 1) == expected);
}

TEST_CASE("a view of nothing is empty, also when something is written meanwhile",
          "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  const auto view = under.map->view();
  under.put("a", "1");
  under.settle();
  CHECK(read_view(*view, 10).empty());
}

// Would catch a replacement that is mixed with the old content, or that changes an older view.
TEST_CASE("a replacement takes the place of everything and spares views", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  under.put("a", "old");
  under.put("b", "old");
  under.settle();
  const auto view = under.map->view();
  under.put("staged", "old");
  {
    const auto replacement = under.map->replace();
    REQUIRE(replacement->add("b", "new"));
    REQUIRE(replacement->add("c", "new"));
    REQUIRE(replacement->finish({}, {}));
  }
  CHECK(under.keys({}) == std::vector<Bytes>{"b", "c"});
  CHECK_FALSE(under.find("a"));
  under.put("d", "newer");
  under.settle();
  CHECK(under.keys({}) == std::vector<Bytes>{"b", "c", "d"});
  CHECK(read_view(*view, 1) == Content{{"a", "old"}, {"b", "old"}});
}

TEST_CASE("a replacement that is given up changes nothing", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  under.put("a", "old");
  under.settle();
  {
    const auto replacement = under.map->replace();
    REQUIRE(replacement->add("b", "new"));
  }
  CHECK(under.keys({}) == std::vector<Bytes>{"a"});
  under.put("c", "1");
  under.settle();
  CHECK(under.keys({}) == std::vector<Bytes>{"a", "c"});
}

TEST_CASE("a view may outlive its map", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  under.put("a", "1");
  under.settle();
  const auto view = under.map->view();
  under.map.reset();
  CHECK(read_view(*view, 1).size() == 1);
}

// Would catch a record that is kept aside although no view can want it any more, or is freed while
// one does (address sanitizer), under random interleavings of writes and of several readers.
TEST_CASE("random views equal the content of their moment", "[storage][map]") {
  UnderTest under(GENERATE(false, true));
  const auto seed = GENERATE(1u, 2u, 3u);
  Random random(seed);
  struct Reading {
    std::unique_ptr<View> view;
    Content expected;
    Content seen;
  };
  std::vector<Reading> readings;
  Content content;
  for (std::uint64_t index = 1; index <= 6000; ++index) {
    const Bytes key = "k" + std::to_string(random.below(400));
    if (random.one_in(3)) {
      under.erase(key);
      content.erase(key);
    } else {
      content[key] = random.bytes(random.below(60));
      under.put(key, content[key]);
    }
    if (random.one_in(8)) under.settle();
    if (readings.size() < 5 && random.one_in(100)) {
      under.settle();
      readings.push_back({under.map->view(), content, {}});
    }
    if (readings.empty() || !random.one_in(6)) continue;
    const std::size_t which = random.below(readings.size());
    Reading& reading = readings[which];
    const bool has_more = read_some(*reading.view, 1 + random.below(10), reading.seen);
    if (!has_more) CHECK(reading.seen == reading.expected);
    if (!has_more || random.one_in(200)) {
      readings.erase(readings.begin() + static_cast<std::ptrdiff_t>(which));
    }
  }
}

// All 2^14 keys have one and the same hash under the polynomial hash of many languages, and a long
// prefix in common. Catches a store whose cost depends on what keys clients choose: with a chain
// or a list behind it, this test would run for minutes.
TEST_CASE("keys that collide under a hash cost no more than others", "[storage][map][K09]") {
  UnderTest under(GENERATE(false, true));
  constexpr unsigned letters = 14;
  constexpr std::uint64_t count = std::uint64_t{1} << letters;
  const auto key_of = [](std::uint64_t number) {
    Bytes key(100, 'p');
    for (unsigned letter = 0; letter < letters; ++letter) {
      key += (number >> letter & 1) != 0 ? "Aa" : "BB";  // 31 * 'A' + 'a' == 31 * 'B' + 'B'
    }
    return key;
  };
  for (std::uint64_t number = 0; number < count; ++number) {
    under.put(key_of(number), std::to_string(number));
  }
  under.settle();
  for (std::uint64_t number = 0; number < count; ++number) {
    if (under.get(key_of(number)) != std::to_string(number)) FAIL("lost " << number);
  }
  CHECK(under.keys({}, count + 1).size() == count);
}

}  // namespace
}  // namespace raft::ordered_map_cases
