// What the store on RocksDB promises about crashes. A crash is a copy of the folder: without a WAL
// nothing else of the process survives.
#include <sys/stat.h>

#include <atomic>
#include <chrono>
#include <fstream>
#include <iterator>
#include <thread>

#include "support.hpp"
#include "tests/libraft/storage/crash_copy.hpp"
#include "tests/support/no_descriptors.hpp"
#include "tests/support/wait_until.hpp"

namespace kv::rocks_store_cases {
namespace {

namespace fs = std::filesystem;
using test::BytesReader;
using test::Driver;
using test::erase_command;
using test::Model;
using test::put_command;
using test::TemporaryFolder;

void write_file(const std::string& path, const std::string& content) {
  std::ofstream(path, std::ios::binary) << content;
}

std::string read_file(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), {}};
}

std::vector<std::string> names_in(const std::string& folder) {
  std::vector<std::string> names;
  for (const auto& at : fs::directory_iterator(folder)) names.push_back(at.path().filename());
  std::sort(names.begin(), names.end());
  return names;
}

Bytes meta_value(raft::DurableStateMachine& machine, BytesView key) {
  const auto records = machine.load_meta();
  REQUIRE(records);
  for (const raft::MetaRecord& record : *records) {
    if (record.key == key) return record.value.value();
  }
  return "(absent)";
}

// A store with the model of its content at every commit.
struct Written {
  explicit Written(const std::string& folder) : driver(test::open_store(folder)) {}

  // Applies ten entries and commits them.
  void write_run() {
    for (int i = 0; i < 10; ++i) {
      last = last.next();
      const Bytes key = std::to_string(last.value * 31 % 200);
      const Bytes value = std::to_string(last.value);
      const Command command = last.value % 5 == 0 ? erase_command(key) : put_command(key, value);
      driver.apply(command, last);
      test::apply_to(model, command, last);
    }
    driver.commit(last);
    history[last.value] = model;
  }

  Driver driver;
  Index last;
  Model model;
  std::map<std::uint64_t, Model> history{{0, {}}};
};

// Would catch a durable index that is ahead of the files, data without its meta, and part of a
// commit.
TEST_CASE("a crash loses what is above the durable index and nothing else",
          "[DU-13][kv][rocks][crash]") {
  const TemporaryFolder folder;
  Written written(folder / "kv");
  Driver& driver = written.driver;
  CHECK(driver.durable().durable_index() == Index{0});
  for (int round = 0; round < 3; ++round) {
    for (int run = 0; run < 100; ++run) written.write_run();
    const Index asked = written.last;
    driver.durable().request_durable(asked);
    // Commits go on during the flush: it must not count them as covered.
    do {
      written.write_run();
    } while (driver.durable().durable_index() < asked);
    CHECK(driver.durable().durable_index() == asked);
    driver.apply(put_command("staged", "only"), written.last.next());
    raft::copy_as_crashed(folder / "kv", folder / "crashed");
    driver.apply(erase_command("staged"), written.last.next());

    Driver reopened(test::open_store(folder / "crashed"));
    CHECK(reopened.durable().durable_index() == asked);
    const Model& expected = written.history.at(asked.value);
    CHECK(test::contents_of(reopened.store()) == expected);
    CHECK(reopened.store().state() == test::state_of(expected, asked, driver.version));
    CHECK(meta_value(reopened.durable(), "applied") == std::to_string(asked.value));
  }
}

TEST_CASE("a store that was closed in good order has lost nothing", "[kv][rocks]") {
  const TemporaryFolder folder;
  Model model;
  {
    Written written(folder / "kv");
    for (int run = 0; run < 50; ++run) written.write_run();
    model = written.model;
  }
  Written reopened(folder / "kv");
  CHECK(reopened.driver.durable().durable_index() == Index{500});
  CHECK(test::contents_of(reopened.driver.store()) == model);
  // Replay goes on where the data ends.
  reopened.last = {500};
  reopened.model = model;
  reopened.write_run();
  CHECK(test::contents_of(reopened.driver.store()) == reopened.model);
}

// Catches a key that seems absent or empty because its block is not in the cache.
TEST_CASE("a glance reads only what is cached and small", "[kv][rocks]") {
  const TemporaryFolder folder;
  const Bytes value(1000, 'v');
  {
    Driver driver(test::open_store(folder / "kv"));
    // Each key shares its block with a large value, so a glance leaves it in the page cache.
    for (std::uint64_t key = 100; key <= 500; key += 200) {
      const Bytes name = std::to_string(key);
      driver.apply(put_command(name + "+", Bytes(300'000, 'v')), {key - 1});
      driver.apply(put_command(name, value), {key});
    }
    driver.commit({500});
  }
  const auto store = test::open_store(folder / "kv");
  const std::vector<Bytes> keys{"100", "300"};
  Glance cold{2000};
  CHECK(store->get(keys[0], &cold).code() == raft::Errc::busy);
  REQUIRE(store->get(keys[0]));
  CHECK(store->get(keys[0], &cold).value().value().value == value);
  CHECK(store->get(keys, &cold).code() == raft::Errc::busy);
  CHECK_FALSE(cold.needed);

  REQUIRE(store->get(keys));
  CHECK(store->get(keys, &cold).value().back().value().value == value);
  Glance narrow{1999};
  CHECK(store->get(keys, &narrow).code() == raft::Errc::busy);
  CHECK(narrow.needed == 2000);
  Glance brief{.bytes_max = 999, .measured_max = 999};
  CHECK(store->get(keys, &brief).code() == raft::Errc::busy);
  CHECK(brief.seen == 1000);
  CHECK(brief.needed == 2000);

  Glance patient{999, {}, true};
  CHECK(store->get("500", &patient).code() == raft::Errc::busy);
  CHECK(patient.needed == 1000);
  const Index known[] = {Index{500}};
  Glance informed{0, known};
  CHECK(store->get("500", &informed).value().value().value.empty());
}

// The log is shortened up to the durable index, so flushes that nobody asked for must raise it too.
TEST_CASE("the durable index rises by itself when memory is full", "[kv][rocks]") {
  const TemporaryFolder folder;
  Driver driver(test::open_store(folder / "kv", {std::size_t{64} << 10, std::size_t{1} << 20}));
  const Bytes value(10'000, 'v');
  std::uint64_t index = 0;
  // Each write fills more of the buffer, so the flush comes; when, is RocksDB's affair.
  while (driver.durable().durable_index() == Index{0}) {
    ++index;
    driver.apply(put_command(std::to_string(index), value), {index});
    driver.commit({index});
  }
  CHECK(driver.durable().durable_index() <= Index{index});
}

// Would catch: a store that has failed for good because clients had taken all descriptors when it
// wanted to write a file.
TEST_CASE("a flush that finds no descriptor is made up for", "[kv][rocks][O01]") {
  const TemporaryFolder folder;
  std::atomic<bool> is_short{false};
  raft::DiskMapOptions options = Store::disk_options();
  options.log = [&](raft::LogLevel, std::string_view, std::string_view line) {
    if (line.find("Too many open files") != line.npos) is_short = true;
  };
  Driver driver(test::open_store(folder / "kv", options));
  driver.apply(put_command("a", "1"), {1});
  driver.commit({1});
  {
    const test_support::NoDescriptors none;
    driver.durable().request_durable({1});
    test_support::wait_until([&] { return is_short.load(); });
  }
  driver.apply(put_command("b", "2"), {2});
  driver.commit({2});
  test::await_durable(driver.durable(), {2});
}

TEST_CASE("asking for durability again and for too much does no harm", "[kv][rocks]") {
  const TemporaryFolder folder;
  Driver driver(test::open_store(folder / "kv"));
  driver.durable().request_durable({100});
  CHECK(driver.durable().durable_index() == Index{0});
  driver.apply(put_command("a", "1"), {1});
  driver.commit({1});
  for (int i = 0; i < 10; ++i) driver.durable().request_durable({100});
  test::await_durable(driver.durable(), {1});
  driver.apply(put_command("a", "2"), {2});
  driver.commit({2});
  test::await_durable(driver.durable(), {2});
}

// Would catch a store that counts the commands only: what libraft waits for would never be durable,
// and the log behind a command would never be shortened.
TEST_CASE("entries that are no commands count too", "[kv][rocks]") {
  const TemporaryFolder folder;
  {
    Driver driver(test::open_store(folder / "kv"));
    driver.apply(put_command("a", "1"), {1});
    driver.commit({3});
    test::await_durable(driver.durable(), {3});
    driver.commit({7});
    test::await_durable(driver.durable(), {7});
  }
  CHECK(Driver(test::open_store(folder / "kv")).durable().durable_index() == Index{7});
}

TEST_CASE("meta records are set, kept and erased", "[kv][rocks]") {
  const TemporaryFolder folder;
  {
    Driver driver(test::open_store(folder / "kv"));
    const std::vector<raft::MetaRecord> first{{"a", "1"}, {"b", Bytes("\0\xff", 2)}, {"", "empty"}};
    REQUIRE(driver.durable().commit({1}, first));
    const std::vector<raft::MetaRecord> second{{"a", std::nullopt}, {"c", ""}};
    REQUIRE(driver.durable().commit({2}, second));
  }
  Driver reopened(test::open_store(folder / "kv"));
  CHECK(reopened.durable().load_meta()->size() == 3);
  CHECK(meta_value(reopened.durable(), "a") == "(absent)");
  CHECK(meta_value(reopened.durable(), "b") == Bytes("\0\xff", 2));
  CHECK(meta_value(reopened.durable(), "c").empty());
  CHECK(meta_value(reopened.durable(), "") == "empty");
  CHECK(test::contents_of(reopened.store()).empty());
}

// Replies leave after the commit: readers must not see more than that, nor captures, whose meta
// would not fit.
TEST_CASE("what is only staged is seen by the next entry and by nobody else", "[kv][rocks]") {
  const TemporaryFolder folder;
  Driver driver(test::open_store(folder / "kv"));
  driver.version = test::Twin::version;
  driver.apply(put_command("a", "1"), {1});
  driver.commit({1});
  driver.apply(put_command("a", "2"), {2});
  CHECK(driver.apply(put_command("a", "3", Unchanged{{2}}), {3}).outcome == Outcome::replaced);
  CHECK((*driver.store().get("a"))->value == "1");
  const Model committed{{"a", {"1", {1}, {1}, 1}}};
  CHECK(test::contents_of(driver.store()) == committed);
  CHECK(test::read_all(*driver.store().machine().capture()) == test::snapshot_of(committed, {1}));
  driver.commit({3});
  CHECK((*driver.store().get("a"))->value == "3");
}

const Model restored_model{{"new", {"state", {50}, {60}, 2}}};

// A store at entry 10 with one key, everything durable.
void make_old_state(const std::string& folder) {
  Driver driver(test::open_store(folder));
  driver.version = test::Twin::version;
  driver.apply(put_command("old", "state"), {10});
  driver.commit({10});
}

void check_old_state(const std::string& folder) {
  Driver driver(test::open_store(folder));
  CHECK(test::contents_of(driver.store()) == Model{{"old", {"state", {10}, {10}, 1}}});
  CHECK(driver.durable().durable_index() == Index{10});
  CHECK(meta_value(driver.durable(), "applied") == "10");
}

void check_new_state(const std::string& folder) {
  Driver driver(test::open_store(folder));
  CHECK(test::contents_of(driver.store()) == restored_model);
  CHECK(driver.durable().durable_index() == Index{60});
  CHECK(meta_value(driver.durable(), "applied") == "60");
  CHECK(meta_value(driver.durable(), "gone") == "(absent)");
}

void restore_new_state(Driver& driver) {
  BytesReader snapshot(test::snapshot_of(restored_model, {60}));
  const std::vector<raft::MetaRecord> meta{{"applied", "60"}};
  REQUIRE(driver.restore(snapshot, {60}, meta));
}

TEST_CASE("a restore replaces data and meta and is durable when it returns",
          "[kv][rocks][restore]") {
  const TemporaryFolder folder;
  make_old_state(folder / "kv");
  {
    Driver driver(test::open_store(folder / "kv"));
    const std::vector<raft::MetaRecord> gone{{"gone", "with the old state"}};
    REQUIRE(driver.durable().commit({11}, gone));
    restore_new_state(driver);
    CHECK(driver.durable().durable_index() == Index{60});
    CHECK(meta_value(driver.durable(), "gone") == "(absent)");
    raft::copy_as_crashed(folder / "kv", folder / "crashed");
  }
  check_new_state(folder / "crashed");
  check_new_state(folder / "kv");
}

TEST_CASE("a restore that is repeated gives the same state", "[kv][rocks][restore]") {
  const TemporaryFolder folder;
  {
    Driver driver(test::open_store(folder / "kv"));
    restore_new_state(driver);
    restore_new_state(driver);
  }
  Driver reopened(test::open_store(folder / "kv"));
  CHECK(test::contents_of(reopened.store()) == restored_model);
}

// Would catch a restore that is not one step, and one that takes over what another one has left.
TEST_CASE("a restore that was interrupted leaves the old state", "[kv][rocks][restore][crash]") {
  const TemporaryFolder folder;
  make_old_state(folder / "kv");
  {
    const auto map = raft::open_disk_map(folder / "kv");
    REQUIRE(map);
    const auto replacement = (*map)->replace();
    // More than is written in one go.
    REQUIRE(replacement->add("dleft", Bytes(std::size_t{2} << 20, 'v')));
  }
  check_old_state(folder / "kv");
  // After a crash in the middle libraft restores again.
  {
    Driver driver(test::open_store(folder / "kv"));
    restore_new_state(driver);
    CHECK(test::contents_of(driver.store()) == restored_model);
  }
  check_new_state(folder / "kv");
}

TEST_CASE("a restore that fails leaves the old state", "[kv][rocks][restore]") {
  const TemporaryFolder folder;
  make_old_state(folder / "kv");
  {
    Driver driver(test::open_store(folder / "kv"));
    const Bytes whole = test::snapshot_of(restored_model, {60});
    BytesReader cut(whole.substr(0, whole.size() - 1));
    CHECK_FALSE(driver.restore(cut));
  }
  check_old_state(folder / "kv");
}

// An old capture that is still being sent must not be cut off by a restore.
TEST_CASE("a capture survives a restore", "[kv][rocks][restore]") {
  const TemporaryFolder folder;
  make_old_state(folder / "kv");
  Driver driver(test::open_store(folder / "kv"));
  const auto capture = driver.store().machine().capture();
  restore_new_state(driver);
  restore_new_state(driver);  // Where the old state was.
  const Model old{{"old", {"state", {10}, {10}, 1}}};
  CHECK(test::read_all(*capture) == test::snapshot_of(old, {10}));
}

TEST_CASE("a first start that was interrupted begins anew", "[kv][rocks][crash]") {
  const TemporaryFolder folder;
  fs::create_directory(folder / "kv");
  Driver driver(test::open_store(folder / "kv"));
  CHECK(test::contents_of(driver.store()).empty());
  CHECK(driver.durable().durable_index() == Index{0});
  CHECK(driver.durable().load_meta()->empty());
}

// To go on with an empty store where there was a full one would lose what was acknowledged.
TEST_CASE("a store whose folder was damaged does not open", "[kv][rocks]") {
  const TemporaryFolder folder;
  make_old_state(folder / "kv");
  raft::Errc as = raft::Errc::corrupt;
  SECTION("the file that names all others is gone") {
    fs::remove(folder / "kv/CURRENT");
    as = raft::Errc::data_missing;
  }
  SECTION("it names nothing") { write_file(folder / "kv/CURRENT", ""); }
  SECTION("the manifest is damaged") {
    for (const std::string& name : names_in(folder / "kv")) {
      if (!name.starts_with("MANIFEST")) continue;
      const std::string path = folder / ("kv/" + name);
      std::string bytes = read_file(path);
      bytes[bytes.size() / 2] = static_cast<char>(bytes[bytes.size() / 2] ^ 1);
      write_file(path, bytes);
    }
  }
  const auto opened = Store::on_disk(folder / "kv");
  REQUIRE_FALSE(opened);
  CHECK(test::fails_with(as, opened));
  CHECK(opened.error().detail.find(folder / "kv") != std::string::npos);
}

// apply() cannot say that reading failed. If commit() did not either, replicas would diverge.
TEST_CASE("damage that is found while applying fails the commit", "[kv][rocks]") {
  const TemporaryFolder folder;
  {
    Driver driver(test::open_store(folder / "kv"));
    for (std::uint64_t index = 1; index <= 200; ++index) {
      driver.apply(put_command(std::to_string(index), Bytes(1000, 'v')), {index});
    }
    driver.commit({200});
  }
  for (const auto& at : fs::directory_iterator(folder / "kv")) {
    if (at.path().extension() != ".sst") continue;
    std::string bytes = read_file(at.path());
    for (std::size_t i = 0; i < bytes.size() / 2; i += 100) bytes[i] = static_cast<char>(~bytes[i]);
    write_file(at.path(), bytes);
  }
  Driver driver(test::open_store(folder / "kv"));
  CHECK_FALSE(driver.durable().damage());
  CHECK(test::fails_with(raft::Errc::corrupt, driver.store().get("1")));
  // Reads are enough: a node that only answers them must end as well.
  REQUIRE(driver.durable().damage());
  CHECK(driver.durable().damage()->detail.find(".sst") != std::string::npos);
  const auto scanned = driver.store().scan({}, [](BytesView, const ItemView&) { return true; });
  CHECK(test::fails_with(raft::Errc::corrupt, scanned));
  const auto capture = driver.store().machine().capture();
  CHECK(capture->read(1000));  // The header.
  CHECK(test::fails_with(raft::Errc::corrupt, capture->read(1000)));
  driver.apply_bytes(encode(put_command("1", "x")), {201});
  driver.apply_bytes(encode(put_command("fresh", "x")), {202});
  CHECK(test::fails_with(raft::Errc::corrupt, driver.durable().commit({202}, {})));
  CHECK(driver.durable().durable_index() == Index{200});
}

TEST_CASE("a store that is open cannot be opened again", "[kv][rocks]") {
  const TemporaryFolder folder;
  const auto store = test::open_store(folder / "kv");
  const auto second = Store::on_disk(folder / "kv");
  REQUIRE_FALSE(second);
  CHECK(test::fails_with(raft::Errc::busy, second));
}

TEST_CASE("a store whose folder cannot be made says so", "[kv][rocks]") {
  const TemporaryFolder folder;
  write_file(folder / "file", "");
  const auto opened = Store::on_disk(folder / "file/kv");
  REQUIRE_FALSE(opened);
  CHECK(test::fails_with(raft::Errc::storage_failed, opened));
  CHECK(opened.error().detail.find(folder / "file") != std::string::npos);
}

TEST_CASE("the folder is for its owner only", "[kv][rocks][S07]") {
  const TemporaryFolder folder;
  const auto store = test::open_store(folder / "kv");
  struct stat status {};
  REQUIRE(::stat((folder / "kv").c_str(), &status) == 0);
  CHECK((status.st_mode & 0777) == 0700);
}

// Debian's RocksDB ends the process when a file of its messages finds no space, instead of writing
// none.
TEST_CASE("the database keeps no file of messages", "[kv][rocks]") {
  const TemporaryFolder folder;
  Written written(folder / "kv");
  written.write_run();
  std::vector<std::string> names;
  for (const auto& at : fs::recursive_directory_iterator(folder / "kv")) {
    names.push_back(at.path().filename());
  }
  CHECK(std::count(names.begin(), names.end(), "CURRENT") == 1);
  CHECK(std::count(names.begin(), names.end(), "LOG") == 0);
}

// Would catch a reader that meets the database in the middle of its replacement. Readers see whole
// commits: the two keys of one commit are equal in every scan.
TEST_CASE("reads on other threads see whole commits, also during a restore", "[kv][rocks]") {
  const TemporaryFolder folder;
  Driver driver(test::open_store(folder / "kv"));
  std::atomic<bool> stop{false};
  std::atomic<int> torn{0};
  std::atomic<std::uint64_t> scans{0};
  std::thread reader([&] {
    while (!stop) {
      std::vector<Bytes> values;
      const auto scanned = driver.store().scan({}, [&](BytesView, const ItemView& item) {
        values.emplace_back(item.value);
        return true;
      });
      if (!scanned || !driver.store().get("a")) ++torn;
      if (!values.empty() && (values.size() != 2 || values[0] != values[1])) ++torn;
      ++scans;
    }
  });
  Model model;
  for (std::uint64_t index = 1; index <= 400 || scans < 100; ++index) {
    const Bytes value = std::to_string(index);
    driver.apply(put_command("a", value), {2 * index - 1});
    driver.apply(put_command("b", value), {2 * index});
    driver.commit({2 * index});
    if (index % 100 != 0) continue;
    const auto snapshot = driver.store().machine().capture();
    if (!driver.restore(*snapshot, {2 * index})) ++torn;
  }
  stop = true;
  reader.join();
  CHECK(torn == 0);
}

// Entries are applied while keys are read. Would catch a key that is judged by another moment than
// its own: one that is always renewed in time seems to be gone, and two that are never there
// together seem to be.
TEST_CASE("readers see times to live as of the moment of the keys", "[kv][rocks][ttl]") {
  const TemporaryFolder folder;
  Driver driver(test::open_store(folder / "kv"));
  const auto put = [&](BytesView key, raft::Duration ttl, std::uint64_t index) {
    const Command command{{Kind::put, key, "v", Always{}, ttl}};
    driver.apply(command, {index}, raft::Duration(static_cast<std::int64_t>(index)));
  };
  put("renewed", raft::Duration(4), 1);
  driver.commit({1});
  std::atomic<bool> stop{false};
  std::atomic<int> wrong{0};
  std::atomic<std::uint64_t> reads{0};
  std::thread reader([&] {
    const Store& store = driver.store();
    while (!stop) {
      const auto renewed = store.get("renewed");
      if (!renewed || !*renewed) ++wrong;
      const auto items = store.get(std::vector<Bytes>{"even", "odd"});
      if (!items || (items->front() && items->back())) ++wrong;
      int shown = 0;
      const auto count = [&](BytesView, const ItemView&) { return ++shown > 0; };
      if (!store.scan({}, count) || shown > 2) ++wrong;
      ++reads;
    }
  });
  for (std::uint64_t index = 2; index <= 10'000 || reads < 1000; index += 2) {
    put(index % 4 == 0 ? "even" : "odd", raft::Duration(1), index);
    put("renewed", raft::Duration(4), index + 1);
    driver.commit({index + 1});
  }
  stop = true;
  reader.join();
  CHECK(wrong == 0);
}

}  // namespace
}  // namespace kv::rocks_store_cases
