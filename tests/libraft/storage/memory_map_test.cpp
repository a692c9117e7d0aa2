// The map in memory against std::map, with enough keys for a tree of several levels.
// ordered_map_test.cpp has the contract that it shares with the map on disk.
#include <libraft/ordered_map.hpp>

#include <algorithm>
#include <array>
#include <catch2/catch.hpp>
#include <deque>
#include <future>
#include <map>
#include <optional>

#include "counted_heap.hpp"
#include "map/btree/builder.hpp"
#include "random.hpp"
#include "tests/support/wait_until.hpp"

namespace raft::memory_map_cases {
namespace {

using Model = std::map<Bytes, Bytes>;
using Records = std::vector<std::pair<Bytes, Bytes>>;
using View = OrderedMap::View;

constexpr std::size_t key_bytes_max = 65'535;

void put(OrderedMap& map, BytesView key, BytesView value) { map.put(key, value).value(); }

void erase(OrderedMap& map, BytesView key) { map.erase(key); }

Bytes numbered(std::uint64_t number) { return "key/" + std::to_string(10'000'000 + number); }

// A view, and what it has yet to show. It makes no assertion, so any thread may read it.
struct Reading {
  Reading(OrderedMap& map, const Model& model)
      : view(map.view()), expected(model.begin(), model.end()) {}

  /// False at the end.
  bool read(std::size_t count) {
    return *view->next([&](BytesView key, BytesView value) {
      is_right = is_right && at < expected.size() && expected[at].first == key &&
                 expected[at].second == value;
      ++at;
      return --count > 0;
    });
  }
  bool is_rest_right() {
    while (read(100)) continue;
    return is_right && at == expected.size();
  }

  std::unique_ptr<View> view;
  Records expected;
  std::size_t at = 0;
  bool is_right = true;
};

bool holds(OrderedMap& map, const Model& model) {
  auto next = model.begin();
  bool is_equal = true;
  map.walk({}, [&](BytesView key, BytesView value) {
    is_equal = next != model.end() && next->first == key && next->second == value;
    if (is_equal) ++next;
    return is_equal;
  });
  return is_equal && next == model.end();
}

// Each shape of keys stresses another part of a page.
enum class Shape { few_letters, ascending, descending, shared_prefixes, any_size, longest };

// A map and its model under the same random writes.
class Pair {
 public:
  Pair(Shape shape, std::uint64_t seed) : random(seed), shape_(shape) {}

  /// The map alternately grows and shrinks to nothing, so that its height changes.
  std::pair<Bytes, std::optional<Bytes>> next_write() {
    if (model.size() >= size_max()) is_growing_ = false;
    if (model.empty()) is_growing_ = true;
    if (random.one_in(5)) return {known_key(), value()};
    if (random.one_in(6) != is_growing_) return {new_key(), value()};
    return {known_key(), std::nullopt};
  }
  void write_model(const Bytes& key, const std::optional<Bytes>& value) {
    if (value) model[key] = *value;
    if (!value) model.erase(key);
  }
  void write_map(const Bytes& key, const std::optional<Bytes>& value) {
    value ? put(*map, key, *value) : erase(*map, key);
  }
  void write() {
    const auto [key, value] = next_write();
    write_map(key, value);
    write_model(key, value);
  }

  /// Writes so many random keys to the model alone.
  void grow_model(std::size_t count) {
    for (; count > 0; --count) {
      const Bytes key = new_key();
      model[key] = value();
    }
  }

  /// Enough writes to grow, to shrink to nothing and to grow again.
  std::size_t writes() const { return 6 * size_max(); }

  Bytes known_key() {
    if (model.empty()) return new_key();
    const auto found =
        model.lower_bound(is_ordered() ? numbered(ordered(random.below(count_ + 1))) : new_key());
    return (found == model.end() ? model.begin() : found)->first;
  }

  Bytes new_key() {
    if (is_ordered()) return numbered(ordered(++count_));
    if (shape_ == Shape::few_letters) return letters(1 + random.below(9));
    if (shape_ == Shape::shared_prefixes) {
      return Bytes(random.below(6) * 230, 'p') + letters(1 + random.below(6));
    }
    if (shape_ == Shape::longest) return Bytes(key_bytes_max - 5, 'p') + letters(random.below(6));
    Bytes key = letters(6);
    key.resize(1 + random.below(std::size_t{1} << random.below(17)) % key_bytes_max, 'p');
    return key;
  }

  Random random;
  std::unique_ptr<OrderedMap> map = make_memory_map();
  Model model;

 private:
  bool is_ordered() const { return shape_ == Shape::ascending || shape_ == Shape::descending; }
  std::uint64_t ordered(std::uint64_t count) const {
    return shape_ == Shape::ascending ? count : 1'000'000 - count;
  }
  std::size_t size_max() const {
    if (shape_ == Shape::longest) return 25;
    return shape_ == Shape::any_size || shape_ == Shape::shared_prefixes ? 200 : 1500;
  }
  /// A zero is what a short key is padded with, and 0xff is negative as a char.
  Bytes letters(std::size_t count) {
    Bytes key;
    while (key.size() < count) key += BytesView("\0a\x80\xff", 4)[random.below(4)];
    return key;
  }
  /// Few sizes, so that some overwrite in place. They lie on both sides of the limit for a page.
  Bytes value() {
    constexpr std::array<std::size_t, 7> sizes{0, 8, 63, 64, 65, 65, 300};
    Bytes bytes = std::to_string(random.below(100'000'000));
    bytes.resize(sizes[random.below(sizes.size())], bytes.back());
    return bytes;
  }

  const Shape shape_;
  std::uint64_t count_ = 0;
  bool is_growing_ = true;
};

auto every_shape() {
  return Catch::Generators::values({Shape::few_letters, Shape::ascending, Shape::descending,
                                    Shape::shared_prefixes, Shape::any_size, Shape::longest});
}

constexpr std::size_t scanned_max = 40;

Records scan(const OrderedMap& map, const OrderedMap::Range& range) {
  Records seen;
  const auto note = [&](BytesView key, BytesView value) {
    seen.emplace_back(key, value);
    return seen.size() < scanned_max;
  };
  map.scan(range, note).value();
  return seen;
}

Records scan(const Model& model, const OrderedMap::Range& range) {
  std::vector<const Model::value_type*> all;
  for (const auto& record : model) {
    const BytesView key = record.first;
    const bool is_after =
        !range.after || (range.descending ? key < *range.after : key > *range.after);
    if (is_after && key.starts_with(range.prefix)) all.push_back(&record);
  }
  if (range.descending) std::ranges::reverse(all);
  all.resize(std::min(all.size(), scanned_max));
  Records seen;
  for (const auto* record : all) seen.emplace_back(*record);
  return seen;
}

void check_reads(Pair& pair) {
  const Bytes key = pair.random.one_in(2) ? pair.known_key() : pair.new_key();
  OrderedMap::Range range{BytesView(key).substr(0, pair.random.below(key.size() + 1))};
  if (pair.random.one_in(2)) range.after = key;
  range.descending = pair.random.one_in(2);
  REQUIRE((scan(*pair.map, range) == scan(pair.model, range)));

  std::vector<Bytes> keys;
  Records expected;
  while (keys.size() < 11) {
    keys.push_back(pair.random.one_in(3) ? pair.new_key() : pair.known_key());
    const auto found = pair.model.find(keys.back());
    if (found != pair.model.end()) expected.emplace_back(*found);
  }
  pair.map->expect(keys);
  Records seen;
  REQUIRE(pair.map->get(keys, [&](BytesView found, BytesView value) {
    seen.emplace_back(found, value);
    return true;
  }));
  REQUIRE((seen == expected));
}

TEST_CASE("random writes, reads and views agree with std::map", "[storage][map]") {
  const Shape shape = GENERATE(every_shape());
  const auto seed = GENERATE(1U, 2U);
  CAPTURE(shape, seed);
  const std::ptrdiff_t before = heap_bytes();
  {
    Pair pair(shape, seed);
    std::deque<Reading> readings;
    for (std::size_t step = 0; step < pair.writes(); ++step) {
      pair.write();
      if (pair.random.one_in(40)) check_reads(pair);
      if (pair.random.one_in(pair.writes() / 30)) readings.emplace_back(*pair.map, pair.model);
      if (readings.empty() || !pair.random.one_in(10)) continue;
      if (readings.size() > 3 || !readings.front().read(1 + pair.random.below(30))) {
        if (readings.size() > 3) REQUIRE(readings.front().is_rest_right());
        REQUIRE(readings.front().is_right);
        REQUIRE(readings.front().at == readings.front().expected.size());
        readings.pop_front();
      }
    }
    REQUIRE(holds(*pair.map, pair.model));
    readings.emplace_back(*pair.map, pair.model);
    pair.map.reset();
    for (Reading& reading : readings) REQUIRE(reading.is_rest_right());
  }
  const std::ptrdiff_t leaked = heap_bytes() - before;
  CHECK(leaked < 1000);  // Catch keeps some text.
}

// Would catch a size that overflows its field, or a page that is too small for its cells.
TEST_CASE("keys of every permitted size are kept", "[storage][map]") {
  const Bytes text = "m" + Random(1).bytes(key_bytes_max - 1);
  const auto map = make_memory_map();
  put(*map, "a", "before");
  put(*map, "z", "after");
  for (std::size_t size = 0; size <= key_bytes_max; ++size) {
    const BytesView key = BytesView(text).substr(0, size);
    put(*map, key, std::to_string(size));
    if (map->find(key) != std::to_string(size)) FAIL("a key of " << size << " bytes is lost");
    map->erase(key);
  }
  CHECK(holds(*map, {{"a", "before"}, {"z", "after"}}));
}

TEST_CASE("a new value may be a part of the old one", "[storage][map]") {
  const bool has_view = GENERATE(false, true);
  const auto map = make_memory_map();
  Bytes expected = Random(1).bytes(100);
  for (const char* key : {"a", "b", "c"}) put(*map, key, key);
  put(*map, "b", expected);
  for (std::size_t step = 0; !expected.empty(); ++step) {
    const auto view = has_view ? map->view() : nullptr;
    map->put("b", map->find("b").value().substr(step % 2)).value();
    expected.erase(0, step % 2);
    REQUIRE(holds(*map, {{"a", "a"}, {"b", expected}, {"c", "c"}}));
  }
}

TEST_CASE("a new key may be a value of the map", "[storage][map]") {
  const auto map = make_memory_map();
  Model expected{{"a", Bytes(60, 'x')}, {"m", Bytes(60, 'x')}, {"n", Bytes(60, 'x')}, {"z", "key"}};
  for (const auto& [key, value] : expected) put(*map, key, value);
  map->put(map->find("z").value(), "value").value();
  expected["key"] = "value";
  CHECK(holds(*map, expected));
}

TEST_CASE("a replacement does not wait for a visitor", "[storage][map][threads]") {
  const auto map = make_memory_map();
  for (const char* key : {"a", "b"}) put(*map, key, "old");
  Model seen;
  REQUIRE(map->scan({}, [&](BytesView key, BytesView value) {
    std::async(std::launch::async, [&] { map->replace()->finish({}, {}).value(); }).get();
    return seen.emplace(key, value).second;
  }));
  CHECK(seen == Model{{"a", "old"}, {"b", "old"}});
  CHECK(holds(*map, {}));
}

TEST_CASE("a walk sees its own moment while its visitor writes", "[storage][map]") {
  const auto map = make_memory_map();
  for (std::uint64_t number = 0; number < 500; ++number) put(*map, numbered(number), "old");
  Model expected;
  map->walk({}, [&](BytesView key, BytesView value) {
    erase(*map, key);
    const Bytes moved = Bytes(key) + "/moved";
    put(*map, moved, value);
    return expected.emplace(moved, "old").second;
  });
  CHECK(expected.size() == 500);
  CHECK(holds(*map, expected));
}

// --- building in bulk ---

/// Reads a whole tree, and checks the rules that page.hpp gives for its pages.
class Inspection {
 public:
  explicit Inspection(const btree::Tree& tree) : root_(*tree.root()) { visit(root_, {}); }

  /// Whether each leaf has as many records as a new page can hold, or else is the last.
  bool are_leaves_full() const {
    std::span<const btree::Cell> rest = cells_;
    for (const std::size_t size : leaf_sizes_) {
      if (!btree::Page::can_hold(rest.first(size))) return false;
      if (size < rest.size() && btree::Page::can_hold(rest.first(size + 1))) return false;
      rest = rest.subspan(size);
    }
    return true;
  }

  Model content;
  std::string broken_rule;  ///< Empty if there is none.

 private:
  void require(bool holds, const char* rule) {
    if (!holds) broken_rule = rule;
  }

  void visit(const btree::Page& page, const Bytes& lower_bound) {
    require(!page.is_shared(), "a page has one owner");
    require(content.empty() || content.rbegin()->first < lower_bound, "earlier keys are less");
    const std::size_t fewest = !page.is_leaf() ? btree::Page::cells_min : &page == &root_ ? 0 : 1;
    require(page.size() >= fewest, "a page has enough cells");
    for (std::size_t at = 0; at < page.size(); ++at) {
      const Bytes key = Bytes(page.prefix()).append(page.suffix(at));
      require(at == 0 || page.suffix(at - 1) < page.suffix(at), "the keys of a page ascend");
      const auto position = page.search(key);
      require(position.is_equal && position.at == at, "a page finds its keys");
      if (page.is_leaf()) {
        require(key >= lower_bound, "a leaf's keys are within its bound");
        add(key, page.content(at));
      } else {
        require(at > 0 || key.empty() || key == lower_bound, "the first key is the parent's");
        require(page.child(at)->height() + 1 == page.height(), "all leaves have one depth");
        visit(*page.child(at), at == 0 ? lower_bound : key);
      }
    }
    if (page.is_leaf()) leaf_sizes_.push_back(page.size());
  }

  void add(const Bytes& key, const btree::Cell& cell) {
    const bool is_long = cell.value.size() > btree::inline_value_bytes_max;
    require((cell.blob != nullptr) == is_long, "exactly the long values are in blobs");
    require(cell.blob == nullptr || !cell.blob->is_shared(), "a blob has one owner");
    require(content.empty() || content.rbegin()->first < key, "all keys ascend");
    cells_.push_back(cell);
    cells_.back().key = content.emplace_hint(content.end(), key, cell.value)->first;
  }

  const btree::Page& root_;
  std::vector<btree::Cell> cells_;  // Of all leaves.
  std::vector<std::size_t> leaf_sizes_;
};

void check_tree(btree::Tree& tree, const Model& model) {
  const Inspection inspection(tree);
  REQUIRE(inspection.broken_rule == "");
  REQUIRE((inspection.content == model));
  REQUIRE(std::ranges::all_of(
      model, [&](const auto& record) { return tree.find(record.first) == record.second; }));
}

void write_both(btree::Tree& tree, Pair& pair) {
  const auto [key, value] = pair.next_write();
  if (pair.random.one_in(2)) tree.find(key);
  value ? tree.put(key, *value) : tree.erase(key);
  pair.write_model(key, value);
}

// Would catch a wrong separator, or a page that only a later split or merge stumbles over.
TEST_CASE("a built tree is valid and agrees with std::map, also after writes", "[storage][map]") {
  const Shape shape = GENERATE(every_shape());
  const auto seed = GENERATE(range(1U, 7U));
  CAPTURE(shape, seed);
  Pair pair(shape, seed);
  pair.grow_model(1 + pair.random.below(seed * pair.writes() / 12));
  btree::Builder builder;
  for (const auto& [key, value] : pair.model) builder.add(key, value);
  btree::Tree& tree = builder.finish();
  check_tree(tree, pair.model);
  CHECK(Inspection(tree).are_leaves_full());
  for (int round = 0; round < 4; ++round) {
    for (std::size_t step = 0; step < pair.writes() / 6; ++step) write_both(tree, pair);
    check_tree(tree, pair.model);
  }
}

// With such keys a page has three cells, so the last page of each level ends in every possible way.
TEST_CASE("a tree can be built from any number of records", "[storage][map]") {
  Model model;
  while (model.size() < 100) {
    CAPTURE(model.size());
    btree::Builder builder;
    for (const auto& [key, value] : model) builder.add(key, value);
    check_tree(builder.finish(), model);
    model[model.empty() ? "" : Bytes(1000, 'p') + numbered(model.size())] = "value";
  }
}

// Only restore() rejects such records. A program that calls add() itself gets the effect of put().
TEST_CASE("a replacement takes records that are out of order or repeated", "[storage][map]") {
  const Shape shape = GENERATE(Shape::few_letters, Shape::shared_prefixes);
  const auto seed = GENERATE(range(1U, 21U));
  CAPTURE(shape, seed);
  Pair pair(shape, seed);
  pair.grow_model(200);
  Records records(pair.model.begin(), pair.model.end());
  for (std::size_t strays = 1 + seed % 3; strays > 0; --strays) {
    const std::size_t at = 1 + pair.random.below(records.size());
    const Bytes key = seed % 2 == 0 ? records[at - 1].first : pair.new_key();
    records.emplace(records.begin() + static_cast<std::ptrdiff_t>(at), key, std::to_string(at));
  }
  btree::Builder builder;
  const auto replacement = pair.map->replace();
  for (const auto& [key, value] : records) {
    builder.add(key, value);
    replacement->add(key, value).value();
    pair.model[key] = value;
  }
  check_tree(builder.finish(), pair.model);
  REQUIRE(replacement->finish({}, {}));
  CHECK(holds(*pair.map, pair.model));
}

TEST_CASE("a build that runs out of memory continues where it was", "[storage][map]") {
  Pair pair(GENERATE(Shape::ascending, Shape::shared_prefixes), 7);
  pair.grow_model(300);
  btree::Builder builder;
  std::size_t failures = 0;
  const auto insist = [&](const std::function<void()>& work) {
    for (std::size_t allocations = 0; !succeeds_with(allocations, work); ++allocations) ++failures;
  };
  for (const auto& record : pair.model) insist([&] { builder.add(record.first, record.second); });
  btree::Tree* tree = nullptr;
  insist([&] { tree = &builder.finish(); });
  check_tree(*tree, pair.model);
  CHECK(Inspection(*tree).are_leaves_full());
  CHECK(failures > 0);
}

// Would catch a builder that keeps many long keys waiting, or leaves its pages emptier.
TEST_CASE("a replacement needs no more memory than ascending writes", "[storage][map]") {
  Pair pair(GENERATE(every_shape()), 8);
  pair.grow_model(pair.writes() / 2);
  const std::ptrdiff_t written = peak_heap_bytes_of([&] {
    const auto map = make_memory_map();
    for (const auto& [key, value] : pair.model) put(*map, key, value);
  });
  const std::ptrdiff_t built = peak_heap_bytes_of([&] {
    const auto replacement = pair.map->replace();
    for (const auto& [key, value] : pair.model) replacement->add(key, value).value();
    replacement->finish({}, {}).value();
  });
  std::size_t longest = 0;
  for (const auto& record : pair.model) longest = std::max(longest, record.first.size());
  CHECK(built <= written + static_cast<std::ptrdiff_t>(8 * longest + 20'000));  // The next leaf.
}

// --- threads ---

// For ThreadSanitizer: nothing but the reference counts orders a reader before the writer, which
// changes in place what the reader has released.
TEST_CASE("views are read and dropped on other threads while the writer goes on",
          "[storage][map][threads]") {
  Pair pair(GENERATE(Shape::few_letters, Shape::ascending, Shape::shared_prefixes), 3);
  std::deque<std::future<bool>> readers;
  for (std::size_t step = 0; step < 2 * pair.writes(); ++step) {
    pair.write();
    if (!pair.random.one_in(pair.writes() / 30)) continue;
    const std::size_t count = pair.random.one_in(3) ? 1 + pair.random.below(300) : 0;
    const auto read = [count](Reading reading) {
      if (count == 0) return reading.is_rest_right();
      reading.read(count);
      return reading.is_right;
    };
    readers.push_back(std::async(std::launch::async, read, Reading(*pair.map, pair.model)));
  }
  CHECK(holds(*pair.map, pair.model));
  pair.map.reset();
  for (auto& reader : readers) CHECK(reader.get());
}

TEST_CASE("reads beside replacements see one content as a whole", "[storage][map][threads]") {
  const auto map = make_memory_map();
  const auto replace_with = [&](int round) {
    const auto replacement = map->replace();
    for (std::uint64_t number = 0; number < 300; ++number) {
      replacement->add(numbered(number), std::to_string(round)).value();
    }
    replacement->finish({}, {}).value();
  };
  replace_with(0);
  auto replacing = std::async(std::launch::async, [&] {
    for (int round = 1; round <= 30; ++round) replace_with(round);
  });
  for (bool is_last = false; !is_last;) {
    is_last = replacing.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
    std::vector<Bytes> values;
    const auto note = [&](BytesView, BytesView value) {
      return !values.emplace_back(value).empty();
    };
    REQUIRE(map->scan({}, note));
    REQUIRE(std::ranges::count(values, is_last ? "30" : values.at(0)) == 300);
  }
}

// --- allocations that fail ---

// Each write fails at its first allocation, then at its second, and so on until it succeeds.
TEST_CASE("a write that runs out of memory changes nothing", "[storage][map]") {
  const Shape shape = GENERATE(Shape::ascending, Shape::shared_prefixes);
  CAPTURE(shape);
  Pair pair(shape, 4);
  const std::ptrdiff_t before = heap_bytes();
  std::size_t allocations_max = 0;
  std::optional<Reading> reading;
  for (std::size_t step = 0; step < std::min<std::size_t>(pair.writes(), 1500); ++step) {
    if (step % 50 == 0) {
      if (reading) REQUIRE(reading->is_rest_right());
      reading.emplace(*pair.map, pair.model);
    }
    const auto write = pair.next_write();
    std::size_t allocations = 0;
    while (!succeeds_with(allocations, [&] { pair.write_map(write.first, write.second); })) {
      if (!holds(*pair.map, pair.model)) FAIL("step " << step << ", allocation " << allocations);
      allocations_max = std::max(allocations_max, ++allocations);
    }
    pair.write_model(write.first, write.second);
  }
  CHECK(holds(*pair.map, pair.model));
  CHECK(allocations_max > 15);  // Several levels were rebuilt at once.
  reading.reset();
  pair.map = make_memory_map();
  pair.model.clear();
  const std::ptrdiff_t leaked = heap_bytes() - before;
  CHECK(leaked < 1000);
}

TEST_CASE("a view that runs out of memory continues where it was", "[storage][map]") {
  Pair pair(Shape::shared_prefixes, 5);
  while (pair.model.size() < 150) pair.write();
  Reading reading(*pair.map, pair.model);
  std::size_t failures = 0;
  bool has_more = true;
  const std::function<void()> read = [&] { has_more = reading.read(7); };
  while (has_more) {
    for (std::size_t allocations = 0; !succeeds_with(allocations, read); ++allocations) ++failures;
  }
  CHECK(reading.is_right);
  CHECK(reading.at == pair.model.size());
  CHECK(failures > 0);
}

TEST_CASE("a restore that runs out of memory leaves the old content", "[storage][map]") {
  Pair source(Shape::few_letters, 6);
  while (source.model.size() < 100) source.write();
  const auto map = make_memory_map();
  put(*map, "old", "value");
  for (std::size_t allocations = 0;; ++allocations) {
    const auto snapshot = source.map->capture();
    if (succeeds_with(allocations, [&] { map->restore(*snapshot).value(); })) break;
    REQUIRE(holds(*map, {{"old", "value"}}));
  }
  CHECK(holds(*map, source.model));
}

// --- memory ---

// A record has 12 bytes of key and 8 of value. A full page stores it in less than that, with its
// slot, because neighbours share most of their key.
constexpr std::ptrdiff_t record_count = 6000;
constexpr std::ptrdiff_t record_bytes = 20;

std::uint64_t scattered(std::uint64_t number) { return number * 7919 % record_count; }

TEST_CASE("pages are well filled in any order of insertion", "[storage][map]") {
  using Order = std::uint64_t (*)(std::uint64_t);
  const auto bytes_per_record = [](Order order) {
    const auto map = make_memory_map();
    put(*map, Bytes(5000, 'z'), "");  // It must not stay in the page that is being filled.
    const std::ptrdiff_t before = heap_bytes();
    for (std::uint64_t i = 0; i < record_count; ++i) put(*map, numbered(order(i)), "12345678");
    return (heap_bytes() - before) / record_count;
  };
  CHECK(bytes_per_record([](std::uint64_t i) { return i; }) <= record_bytes + 2);
  CHECK(bytes_per_record([](std::uint64_t i) { return i / 2 + i % 2 * 500'000; }) <=
        record_bytes + 2);
  CHECK(bytes_per_record(scattered) <= 2 * record_bytes);
  CHECK(bytes_per_record([](std::uint64_t i) { return record_count - i; }) <= 2 * record_bytes + 2);
}

TEST_CASE("the memory of erased keys comes back", "[storage][map]") {
  // From the front, from the back, and all over the map.
  const int order = GENERATE(0, 1, 2);
  const auto map = make_memory_map();
  const std::ptrdiff_t before = heap_bytes();
  for (std::uint64_t i = 0; i < record_count; ++i) put(*map, numbered(i), "12345678");
  std::ptrdiff_t excess = 0;
  for (std::uint64_t i = 0; i < record_count; ++i) {
    erase(*map, numbered(order == 0 ? i : order == 1 ? record_count - 1 - i : scattered(i)));
    const std::ptrdiff_t left = record_count - 1 - static_cast<std::ptrdiff_t>(i);
    excess = std::max(excess, heap_bytes() - before - 3 * record_bytes * left);
  }
  const std::ptrdiff_t kept = heap_bytes() - before;
  CHECK(excess < 2000);
  CHECK(kept < 200);
}

TEST_CASE("a view costs only what is written, and frees that as it is read", "[storage][map]") {
  const auto map = make_memory_map();
  const auto fill = [&](char letter) {
    for (std::uint64_t i = 0; i < 5000; ++i) put(*map, numbered(i), Bytes(200, letter));
  };
  fill('a');
  const std::ptrdiff_t before = heap_bytes();
  const auto view = map->view();
  put(*map, numbered(77), Bytes(200, 'b'));
  const std::ptrdiff_t after_one = heap_bytes() - before;
  fill('c');
  const std::ptrdiff_t after_all = heap_bytes() - before;
  std::size_t count = 0;
  REQUIRE(*view->next([&](BytesView, BytesView) { return ++count < 4500; }));
  const std::ptrdiff_t near_end = heap_bytes() - before;
  CHECK(after_one < 5000);
  CHECK(after_all > 5000 * 200);
  CHECK(near_end < after_all / 8);
}

// --- a single copy ---

constexpr std::ptrdiff_t filled_bytes = 2000 * 200;

std::unique_ptr<OrderedMap> filled_single_copy_map(Model& model) {
  auto map = make_single_copy_memory_map();
  for (std::uint64_t i = 0; i < 2000; ++i) model[numbered(i)] = Bytes(200, 'a');
  for (const auto& [key, value] : model) put(*map, key, value);
  return map;
}

bool is_busy(OrderedMap& map) {
  const auto visit = [](BytesView, BytesView) { return true; };
  const auto says_busy = [](const auto& result) { return !result && result.code() == Errc::busy; };
  const std::array keys{numbered(0)};
  return says_busy(map.get(keys, visit)) && says_busy(map.get_cached(keys, visit)) &&
         says_busy(map.scan({}, visit)) && says_busy(map.view()->next(visit));
}

// Would catch an empty or partial map that passes for the content.
TEST_CASE("a single-copy map is freed first, and is busy until a replacement has finished",
          "[storage][map]") {
  Model model;
  const auto map = filled_single_copy_map(model);
  const std::ptrdiff_t before = heap_bytes();
  auto replacement = map->replace();
  CHECK(before - heap_bytes() > filled_bytes);
  REQUIRE(replacement->add(numbered(0), "abandoned"));
  CHECK(is_busy(*map));
  replacement.reset();
  CHECK(is_busy(*map));
  replacement = map->replace();
  REQUIRE(replacement->add("key", "new"));
  REQUIRE(replacement->finish({}, {}));
  replacement.reset();
  CHECK(holds(*map, {{"key", "new"}}));
}

TEST_CASE("a view of a single-copy map keeps its content during a replacement", "[storage][map]") {
  Model model;
  const auto map = filled_single_copy_map(model);
  Reading reading(*map, model);
  reading.read(500);
  const auto replacement = map->replace();
  CHECK(reading.is_rest_right());
}

// Would catch a reader that is left with the last reference, and stalls its event loop.
TEST_CASE("a read that a single-copy replacement overtakes sees all, and frees nothing",
          "[storage][map][threads]") {
  Model model;
  const auto map = filled_single_copy_map(model);
  std::future<void> replacing;
  std::size_t seen = 0;
  const auto visit = [&](BytesView, BytesView) {
    if (seen++ != 0) return true;
    replacing = std::async(std::launch::async, [&] { map->replace().reset(); });
    test_support::wait_until([&] { return !map->get({}, {}); });
    return true;
  };
  const std::ptrdiff_t freed = freed_bytes_of([&] { map->scan({}, visit).value(); });
  replacing.get();
  CHECK(seen == model.size());
  CHECK(freed < filled_bytes / 10);
}

}  // namespace
}  // namespace raft::memory_map_cases
