#include "support.hpp"

namespace kv::kv_snapshot_cases {
namespace {

using test::BytesReader;
using test::Driver;
using test::Model;
using test::put_command;
using test::TemporaryFolder;

Model example() {
  Model model;
  model["a"] = Item{"1", {1}, {4}, 3};
  model[Bytes("b\0c", 3)] = Item{"", {2}, {2}, 1};
  model[Bytes(key_bytes_max, 'k')] = Item{Bytes(400'000, 'v'), {3}, {3}, 1};
  model["z"] = Item{"2", {5}, {5}, 1};
  return model;
}

Driver make_driver(bool durable, const TemporaryFolder& folder) {
  return Driver(durable ? test::open_store(folder / "kv") : Store::in_memory());
}

// After a refused snapshot, a store on disk has its former keys, and one in memory shows none.
void check_refused(const Store& store, const Model& before) {
  if (store.machine().may_block()) {
    CHECK(test::contents_of(store) == before);
    return;
  }
  const auto visit = [](BytesView, const ItemView&) { return true; };
  CHECK(test::fails_with(raft::Errc::busy, store.check_loaded()));
  CHECK(test::fails_with(raft::Errc::busy, store.get("a")));
  CHECK(test::fails_with(raft::Errc::busy, store.get(std::vector<Bytes>{"a", "old"})));
  CHECK(test::fails_with(raft::Errc::busy, store.scan({}, visit)));
  CHECK(test::fails_with(raft::Errc::busy, store.keys_to_erase("")));
}

// Would catch a format that only the engine that wrote it can read.
TEST_CASE("a snapshot of either engine restores on either engine", "[kv][snapshot]") {
  const bool from_durable = GENERATE(false, true);
  const bool to_durable = GENERATE(false, true);
  const TemporaryFolder from_folder;
  const TemporaryFolder to_folder;
  Driver from = make_driver(from_durable, from_folder);
  Driver to = make_driver(to_durable, to_folder);
  from.version = to.version = test::Twin::version;
  Model model;
  for (std::uint64_t index = 1; index <= 3000; ++index) {
    const Bytes key = std::to_string(index * 7919 % 1000);
    const Bytes value = std::to_string(index);
    const Command command = put_command(key, value);
    from.apply(command, {index});
    test::apply_to(model, command, {index});
  }
  from.commit({3000});
  to.apply(put_command("to be forgotten", "x"), {1});
  to.commit({1});

  const auto snapshot = from.store().machine().capture();
  const std::vector<raft::MetaRecord> meta{{"applied", "3000"}, {"member", "1"}};
  REQUIRE(to.restore(*snapshot, {3000}, meta));
  CHECK(test::contents_of(to.store()) == model);
  CHECK(to.store().state() == test::state_of(model, {3000}));
  // The next entries see what was restored, and the next capture tells the same.
  CHECK(to.apply(put_command("1", "next", Exists{}), {3001}).outcome == Outcome::replaced);
  test::apply_to(model, put_command("1", "next"), {3001});
  to.commit({3001});
  CHECK(test::read_all(*to.store().machine().capture()) == test::snapshot_of(model, {3001}));
}

TEST_CASE("the bytes of a snapshot do not depend on the portions they are read in",
          "[kv][snapshot]") {
  const TemporaryFolder folder;
  const bool durable = GENERATE(false, true);
  Driver driver = make_driver(durable, folder);
  const Bytes expected = test::snapshot_of(example(), {5});
  BytesReader reader(expected);
  REQUIRE(driver.restore(reader, {5}));
  for (const std::size_t portion : {std::size_t{17}, std::size_t{1000}, std::size_t{1} << 30}) {
    const auto snapshot = driver.store().machine().capture();
    CHECK(test::read_all(*snapshot, portion) == expected);
    CHECK(snapshot->read(10)->empty());
  }
}

// Would catch a snapshot that lost its end and is taken for a smaller store; and old state that is
// damaged by an attempt that fails.
TEST_CASE("a snapshot that is cut off or goes on is refused, and no part of it shows",
          "[kv][snapshot]") {
  const TemporaryFolder folder;
  Driver driver = make_driver(GENERATE(false, true), folder);
  driver.apply(put_command("old", "state"), {1});
  driver.commit({1});
  Model small = example();
  small.erase(Bytes(key_bytes_max, 'k'));
  const Bytes whole = test::snapshot_of(small, {5});
  const Model before = test::contents_of(driver.store());
  for (std::size_t size = 0; size < whole.size(); size += size < 30 ? 1 : 13) {
    BytesReader cut(whole.substr(0, size), 5);
    REQUIRE(test::fails_with(raft::Errc::corrupt, driver.restore(cut)));
  }
  BytesReader longer(whole + "x");
  CHECK(test::fails_with(raft::Errc::corrupt, driver.restore(longer)));
  check_refused(driver.store(), before);
  BytesReader good(whole, 3);
  CHECK(driver.restore(good));
  CHECK(test::contents_of(driver.store()) == small);
}

TEST_CASE("a snapshot with a wrong head, order or count is refused", "[kv][snapshot]") {
  Driver driver(Store::in_memory());
  const Bytes whole = test::snapshot_of(example(), {5});
  const auto refuses = [&](Bytes bytes, raft::Errc as = raft::Errc::corrupt) {
    BytesReader reader(std::move(bytes));
    return test::fails_with(as, driver.restore(reader));
  };
  Bytes wrong_magic = whole;
  wrong_magic[0] = 'K';
  CHECK(refuses(wrong_magic));
  Bytes newer = whole;
  newer[7] = 2;
  CHECK(refuses(newer, raft::Errc::newer_format));
  Bytes wrong_count = whole;
  wrong_count[whole.size() - 8] = 9;
  CHECK(refuses(wrong_count));
  const auto stream_with = [](std::initializer_list<BytesView> keys) {
    State counted;
    counted.keys = 2;
    const Bytes state = encode(counted);
    Bytes bytes = "raftmap\x01";
    for (const BytesView key : keys)
      test::append_record(key, key == "s" ? state : Bytes(32, '\0'), bytes);
    test::append_number(0, 2, bytes);
    test::append_number(keys.size(), 8, bytes);
    return bytes;
  };
  CHECK_FALSE(refuses(stream_with({"da", "db", "s"})));
  CHECK(refuses(stream_with({"db", "da", "s"})));
  CHECK(refuses(stream_with({"da", "da", "s"})));
  CHECK(refuses(stream_with({"da"})));
  CHECK(refuses(stream_with({})));
  CHECK(refuses(Bytes(100, '\xff')));
}

// Would catch a replica that installs a part of the keys, and counts all of them in its status.
TEST_CASE("a snapshot with other keys than its state counts is refused, and no part of it shows",
          "[kv][snapshot]") {
  const TemporaryFolder folder;
  Driver driver = make_driver(GENERATE(false, true), folder);
  driver.apply(put_command("old", "state"), {1});
  driver.commit({1});
  const Model before = test::contents_of(driver.store());
  State state = test::state_of(example(), {5});
  state.keys = GENERATE(3u, 5u);
  BytesReader snapshot(test::stream_of(example(), state));
  CHECK(test::fails_with(raft::Errc::corrupt, driver.restore(snapshot, {5})));
  check_refused(driver.store(), before);
}

// Would catch a backup that lacks keys and has a valid checksum.
TEST_CASE("a capture of a store that has lost a key ends with an error", "[kv][snapshot]") {
  const TemporaryFolder folder;
  {
    BytesReader snapshot(
        test::stream_of({{"a", example().at("a")}}, test::state_of(example(), {5})));
    REQUIRE(raft::open_disk_map(folder / "kv").value()->restore(snapshot, {5}));
  }
  Driver driver = make_driver(true, folder);
  const auto capture = driver.store().machine().capture();
  CHECK(test::fails_with(raft::Errc::corrupt, raft::read_all(*capture)));
  CHECK(test::fails_with(raft::Errc::corrupt, capture->read(1000)));
  REQUIRE(driver.durable().damage());
  CHECK_THAT(driver.durable().damage()->detail, Catch::Contains("has 2 records"));
}

// A damaged length must not make the loader allocate what it claims.
TEST_CASE("a snapshot that claims a value of four gigabytes ends with an error", "[kv][snapshot]") {
  Driver driver(Store::in_memory());
  Bytes bytes = "raftmap\x01";
  test::append_number(1, 2, bytes);
  test::append_number(0xffffffff, 4, bytes);
  bytes += "key and value";
  BytesReader reader(bytes);
  CHECK(test::fails_with(raft::Errc::corrupt, driver.restore(reader)));
}

}  // namespace
}  // namespace kv::kv_snapshot_cases
