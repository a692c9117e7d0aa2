// The machine through libraft's interface, over both engines.
#include <array>

#include "support.hpp"
#include "tests/support/wait_until.hpp"

namespace kv::kv_machine_cases {
namespace {

using test::Driver;
using test::erase_command;
using test::put_command;
using test::TemporaryFolder;
using test::Twin;

std::unique_ptr<Store> make_store(bool durable, const TemporaryFolder& folder) {
  return durable ? test::open_store(folder / "kv") : Store::in_memory();
}

TEST_CASE("a put creates and then replaces, counting versions", "[kv][machine]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  driver.version = GENERATE(Twin::version, machine_version);
  CHECK(driver.apply(put_command("k", "1"), {5}) == Reply{Outcome::created, {5}});
  CHECK(driver.apply(put_command("k", "2"), {7}) == Reply{Outcome::replaced, {7}});
  driver.commit({7});
  CHECK(*driver.store().get("k") == Item{"2", {5}, {7}, 2});
  const State expected = test::state_of({{"k", {"2", {5}, {7}, 2}}}, {7}, driver.version);
  CHECK(driver.store().state() == expected);
}

TEST_CASE("a key that was deleted begins anew", "[kv][machine]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  CHECK(driver.apply(erase_command("k"), {1}) == Reply{Outcome::not_found, {}});
  driver.apply(put_command("k", "1"), {2});
  CHECK(driver.apply(erase_command("k"), {3}) == Reply{Outcome::deleted, {3}});
  CHECK(driver.apply(put_command("k", "2"), {4}) == Reply{Outcome::created, {4}});
  driver.commit({4});
  CHECK(*driver.store().get("k") == Item{"2", {4}, {4}, 1});
}

// K08: two clients that read the same item must not both be told that they changed it.
TEST_CASE("a condition that does not hold changes nothing and tells the present index",
          "[kv][machine][K08]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  const auto failed = [](std::uint64_t index) {
    return Reply{Outcome::precondition_failed, {index}};
  };
  CHECK(driver.apply(put_command("k", "1", Exists{}), {1}) == failed(0));
  CHECK(driver.apply(put_command("k", "1", Unchanged{{9}}), {2}) == failed(0));
  CHECK(driver.apply(erase_command("k", Exists{}), {3}) == failed(0));
  CHECK(driver.apply(erase_command("k", Unchanged{{3}}), {4}) == failed(0));
  CHECK(driver.apply(erase_command("k", Unchanged{{0}}), {5}) == Reply{Outcome::not_found, {}});
  CHECK(driver.apply(put_command("k", "1", Unchanged{{0}}), {6}) == Reply{Outcome::created, {6}});
  CHECK(driver.apply(put_command("k", "2", Unchanged{{0}}), {7}) == failed(6));
  CHECK(driver.apply(put_command("k", "2", Unchanged{{6}}), {8}) == Reply{Outcome::replaced, {8}});
  CHECK(driver.apply(put_command("k", "3", Unchanged{{6}}), {9}) == failed(8));
  CHECK(driver.apply(put_command("k", "3", Unchanged{{~std::uint64_t{0}}}), {10}) == failed(8));
  CHECK(driver.apply(put_command("k", "4", Exists{}), {11}) == Reply{Outcome::replaced, {11}});
  CHECK(driver.apply(erase_command("k", Unchanged{{8}}), {12}) == failed(11));
  CHECK(driver.apply(erase_command("k", Exists{}), {13}) == Reply{Outcome::deleted, {13}});
}

// No version gives it a meaning, so all replicas agree on the answer.
TEST_CASE("a malformed command of a known kind is answered and changes nothing", "[kv][machine]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  driver.apply(put_command("k", "1"), {1});
  const Bytes put = encode(put_command("k", "2"));
  for (const Bytes& command :
       {Bytes{}, put.substr(0, put.size() - 1), put + '\x01', encode(put_command("", "2"))}) {
    CHECK(*decode_replies(driver.apply_bytes(command, {2})) == Replies{Reply{}});
  }
  driver.commit({2});
  CHECK((*driver.store().get("k"))->value == "1");
}

// A newer replica executes it: any answer would let the two diverge.
TEST_CASE("a command of an unknown format or kind stops the replica", "[kv][machine][version]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  driver.version = GENERATE(range(1U, machine_version + 1));
  driver.apply(put_command("k", "1"), {1});
  driver.commit({1});
  const State before = driver.store().state();
  const Bytes put = encode(put_command("k", "2"));
  for (const Bytes& command : {'\x04' + put.substr(1), encode(Command{{Kind{99}, "k"}}),
                               encode(Command{{Kind::put, "k", "2"}, {Kind{0}, "n"}})}) {
    CHECK_THROWS_AS(driver.apply_bytes(command, {2}, std::chrono::seconds(5)), raft::NewerFormat);
  }
  driver.commit({1});
  CHECK(driver.store().state() == before);
  CHECK((*driver.store().get("k"))->value == "1");
}

// Pages are asked for with whatever a client sends as the last key.
TEST_CASE("a scan begins behind any key", "[kv][machine]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  for (const char* key : {"a", "ba", "bb", "c"}) driver.apply(put_command(key, ""), {1});
  driver.commit({1});
  const auto keys = [&](const Range& range) {
    Bytes found;
    REQUIRE(driver.store().scan(range, [&](BytesView key, const ItemView&) {
      found.append(key).append(" ");
      return true;
    }));
    return found;
  };
  CHECK(keys({}) == "a ba bb c ");
  CHECK(keys({"b", "ba"}) == "bb ");
  CHECK(keys({"b", "a"}) == "ba bb ");
  CHECK(keys({"b", "c"}).empty());
  CHECK(keys({"b", "bb", true}) == "ba ");
  CHECK(keys({"b", "c", true}) == "bb ba ");
  CHECK(keys({"b", "a", true}).empty());
}

constexpr auto second = std::chrono::seconds(1);
constexpr auto minute = std::chrono::minutes(1);

// Without a pin, however short the time to live is.
Command with_ttl(Kind kind, BytesView key, BytesView value, raft::Duration ttl,
                 Condition condition = Always{}) {
  return {{kind, key, value, condition, ttl, false, Pin::no}};
}

std::vector<Event> events_of(Store& store, Index index) {
  std::vector<Event> events;
  const auto page = store.changes().read(index, {"", true}, 1);
  REQUIRE(page);
  if (page->entries.empty() || page->entries[0]->index != index) return events;
  for (const Change& change : page->entries[0]->changes) events.push_back(change.event);
  return events;
}

TEST_CASE("a key expires with the first entry at its deadline", "[kv][machine][ttl]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  driver.apply(with_ttl(Kind::put, "a", "1", 10 * second), {1}, 5 * second);
  driver.apply(with_ttl(Kind::put, "b", "2", 10 * second), {2}, 6 * second);
  driver.apply(put_command("c", "3"), {3}, 15 * second - raft::Duration(1));
  driver.commit({3});
  CHECK(driver.store().state().keys == 3);
  CHECK(driver.store().state().first_deadline() == Twin::at({15 * second}));
  CHECK(driver.apply_all({}, {4}, 15 * second).empty());
  driver.commit({4});
  CHECK(events_of(driver.store(), {4}) == std::vector{Event::expire});
  CHECK(*driver.store().get("a") == std::nullopt);
  CHECK((*driver.store().get("b"))->expires == LogTime{16 * second});
  CHECK(driver.store().state().expired == 1);
  CHECK(driver.store().state().expiring == 1);
}

TEST_CASE("a batch without conditions finds due keys gone", "[kv][machine][ttl]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  driver.apply(with_ttl(Kind::put, "a", "1", second), {1}, second);
  driver.apply(with_ttl(Kind::put, "b", "1", second), {2}, second);
  const Command batch{{Kind::put, "a", "2"}, {Kind::erase, "b"}};
  SECTION("at their deadline") {
    CHECK(driver.apply_all(batch, {3}, 2 * second) ==
          Replies{{Outcome::created, {3}}, {Outcome::not_found}});
  }
  SECTION("not before") {
    CHECK(driver.apply_all(batch, {3}, 2 * second - raft::Duration(1)) ==
          Replies{{Outcome::replaced, {3}}, {Outcome::deleted, {3}}});
  }
}

TEST_CASE("a write without a time to live clears it, an increment keeps it", "[kv][machine][ttl]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  driver.apply(with_ttl(Kind::put, "a", "1", second), {1});
  driver.apply(put_command("a", "2"), {2});
  const Reply first = driver.apply(with_ttl(Kind::increment, "n", "5", 10 * second), {3});
  CHECK(first == Reply{Outcome::found, {3}, "5", 10 * second});
  const Reply next = driver.apply(with_ttl(Kind::increment, "n", "-7", minute), {4}, 4 * second);
  CHECK(next == Reply{Outcome::found, {4}, "-2", 6 * second});
  driver.apply_all({}, {5}, 10 * second);
  driver.commit({5});
  CHECK((*driver.store().get("a"))->value == "2");
  CHECK(*driver.store().get("n") == std::nullopt);
}

// A lock that has lapsed can be taken by the very entry whose time has come, however many other
// keys are due. Readers miss those at once, too; the store removes them bit by bit.
TEST_CASE("a command finds its own key gone when it is due", "[kv][machine][ttl]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  for (std::uint64_t i = 1; i <= 300; ++i) {
    driver.apply(with_ttl(Kind::put, "a" + std::to_string(i), "", second), {i});
  }
  driver.apply(with_ttl(Kind::put, "lock", "me", 2 * second), {301});
  const Command take = with_ttl(Kind::put, "lock", "it", second, Unchanged{{0}});
  CHECK(driver.apply(take, {302}, 2 * second - raft::Duration(1)).outcome ==
        Outcome::precondition_failed);
  CHECK(driver.apply(take, {303}, 2 * second) == Reply{Outcome::created, {303}});
  driver.commit({303});
  CHECK(driver.store().state().expired == 1);
  CHECK(test::contents_of(driver.store()).size() == 1);
  CHECK(*driver.store().get("a300") == std::nullopt);
  CHECK(*driver.store().get(std::vector<Bytes>{"a299", "a300"}) ==
        std::vector<std::optional<Item>>(2));
  CHECK(next_tick(driver.store().state(), {2 * second}, 0));
  driver.apply_all({}, {304}, 2 * second);
  driver.commit({304});
  CHECK(events_of(driver.store(), {304}) == std::vector(removed_at_once, Event::expire));
  // Writes remove as much as they add, if that is worth the trouble.
  driver.apply(put_command("small", "v"), {305}, 2 * second);
  CHECK(driver.store().state().expired == 1 + removed_at_once);
  driver.apply(put_command("large", Bytes(growth_step, 'v')), {306}, 2 * second);
  driver.commit({306});
  CHECK(driver.store().state().expired > 1 + removed_at_once + growth_step / 200);
  CHECK(driver.apply({{Kind::erase_prefix, "a"}}, {307}, 2 * second) ==
        Reply{Outcome::found, {}, "0"});
}

// A lock keeps its number, and near caches stay warm.
TEST_CASE("a touch changes the time to live and nothing else", "[kv][machine][ttl]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  driver.apply(with_ttl(Kind::put, "a", "1", second), {1});
  CHECK(driver.apply(with_ttl(Kind::touch, "a", "", minute), {2}) ==
        Reply{Outcome::found, {1}, "1", minute});
  driver.commit({2});
  CHECK(*driver.store().get("a") == Item{"1", {1}, {1}, 1, {minute}});
  CHECK(events_of(driver.store(), {2}).empty());
  CHECK(driver.apply(with_ttl(Kind::touch, "a", "", {}), {3}).ttl == raft::Duration{0});
  CHECK(driver.apply(with_ttl(Kind::touch, "b", "", minute), {4}) == Reply{Outcome::not_found});
  driver.apply_all({}, {5}, 10 * minute);
  CHECK(driver.apply({{Kind::get, "a"}}, {6}, 10 * minute) == Reply{Outcome::found, {1}, "1"});
}

TEST_CASE("only numbers are counted", "[kv][machine]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  driver.apply(put_command("text", "1a"), {1});
  driver.apply(put_command("most", "9223372036854775807"), {2});
  const Reply refused{Outcome::not_a_number, {1}};
  CHECK(driver.apply({{Kind::increment, "text", "1"}}, {3}) == refused);
  CHECK(driver.apply({{Kind::increment, "most", "1"}}, {4}).outcome == Outcome::not_a_number);
  CHECK(driver.apply({{Kind::increment, "most", "-1"}}, {5}).value == "9223372036854775806");
}

TEST_CASE("a command does all that it says or nothing", "[kv][machine][batch]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  driver.apply(put_command("a", "1"), {1});
  const Command good{{Kind::put, "b", "2", Unchanged{{0}}},
                     {Kind::increment, "a", "1", Unchanged{{1}}},
                     {Kind::get, "c"}};
  CHECK(driver.apply_all(good, {2}) == Replies{Reply{Outcome::created, {2}},
                                               Reply{Outcome::found, {2}, "2"},
                                               Reply{Outcome::not_found}});
  const Command bad{
      {Kind::put, "c", "3"}, {Kind::erase, "b", {}, Unchanged{{1}}}, {Kind::get, "a"}};
  const Replies replies = driver.apply_all(bad, {3});
  REQUIRE(replies.size() == 2);  // So the second one is to blame.
  CHECK(replies[1] == Reply{Outcome::precondition_failed, {2}});
  driver.commit({3});
  CHECK(driver.store().state().keys == 2);
  CHECK(events_of(driver.store(), {2}) == std::vector{Event::put, Event::put});
  CHECK(events_of(driver.store(), {3}).empty());
  const Command twice{{Kind::put, "x", ""}, {Kind::get, "x"}};
  CHECK(driver.apply(twice, {4}).outcome == Outcome::malformed);
}

// Would catch a node that stands still while somebody looks for one key behind a million that are
// over and still to be removed.
TEST_CASE("a scan ends behind many keys whose time is over", "[kv][machine][ttl]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  constexpr std::uint64_t count = 50'300;
  for (std::uint64_t i = 1; i <= count; ++i) {
    driver.apply(with_ttl(Kind::put, "a" + std::to_string(i), "", second), {i});
  }
  driver.apply(put_command("b", "there"), {count + 1}, 2 * second);
  driver.commit({count + 1});
  Bytes found;
  const ItemVisitor visit = [&](BytesView key, const ItemView&) {
    found = key;
    return true;
  };
  const auto first = driver.store().scan({}, visit);
  REQUIRE((first && *first));
  CHECK(found.empty());
  CHECK(*driver.store().scan({{}, **first}, visit) == std::nullopt);
  CHECK(found == "b");
}

TEST_CASE("a prefix is erased in slices", "[kv][machine]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  driver.apply(put_command("a", ""), {1});
  driver.apply(put_command("c", ""), {2});
  // Half of them are only staged when they are erased.
  for (std::uint64_t i = 3; i < 303; ++i) {
    driver.apply(with_ttl(Kind::put, "b" + std::to_string(i), "", minute), {i});
    if (i == 150) driver.commit({i});
  }
  const Command erase{{Kind::erase_prefix, "b"}};
  CHECK(driver.apply(erase, {400}) == Reply{Outcome::found, {400}, "256"});
  CHECK(driver.apply(erase, {401}) == Reply{Outcome::found, {}, "44"});
  CHECK(driver.apply(erase, {402}) == Reply{Outcome::found, {}, "0"});
  driver.commit({402});
  CHECK(driver.store().state().keys == 2);
  CHECK(driver.store().state().expiring == 0);
}

// Locks must not go before their time, nor what was meant to stay.
TEST_CASE("above the limit goes what would expire next, but for what is protected",
          "[kv][machine][evict]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  driver.version = 5;  // Small keys are always queued later.
  driver.apply(put_command("stays", Bytes(100, 'v')), {1});
  driver.apply({{Kind::put, "lock", Bytes(100, 'v'), Unchanged{}, minute}}, {2});
  driver.apply(with_ttl(Kind::put, "later", Bytes(100, 'v'), 3 * minute), {3});
  driver.apply(with_ttl(Kind::put, "sooner", Bytes(100, 'v'), 2 * minute), {4});
  driver.apply({{Kind::set_limit, {}, "1200"}}, {5});
  driver.apply_all({}, {6});
  driver.commit({6});
  CHECK(*driver.store().get("sooner") == std::nullopt);
  CHECK(driver.store().state().keys == 3);
  CHECK(driver.store().state().evicted == 1);
  CHECK(events_of(driver.store(), {6}) == std::vector{Event::evict});
  CHECK(driver.store().state().full == 0);

  driver.apply(put_command("more", Bytes(200, 'v')), {7});
  driver.apply_all({}, {8});
  driver.commit({8});
  CHECK(*driver.store().get("later") == std::nullopt);
  CHECK(driver.store().state().keys == 3);
  driver.apply(put_command("even more", Bytes(200, 'v')), {9});
  driver.apply_all({}, {10});
  driver.commit({10});
  CHECK(driver.store().state().keys == 4);
  CHECK(driver.store().state().full == 1);
  driver.apply(erase_command("stays"), {11});  // What is full looks for room each time.
  driver.apply_all({}, {12}, minute);          // The lock expires.
  driver.commit({12});
  CHECK(driver.store().state().full == 0);
}

// However small the others are, and however little time has passed: the data must not outgrow the
// limit.
TEST_CASE("a write evicts as many keys as it needs", "[kv][machine][evict]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  for (std::uint64_t i = 1; i <= 1000; ++i) {
    driver.apply(with_ttl(Kind::put, std::to_string(i), "", 2 * minute), {i});
  }
  driver.commit({1000});
  const std::string limit = std::to_string(driver.store().state().bytes + 18'000);
  driver.apply({{Kind::set_limit, {}, limit}}, {1001});
  driver.apply(put_command("large", Bytes(100'000, 'v')), {1002});
  driver.commit({1002});
  const State state = driver.store().state();
  CHECK(state.bytes <= state.limit);
  CHECK(state.bytes > state.limit - 400);
  CHECK(state.evicted > 2 * removed_at_once);
}

// Repeated requests and changes of the members are committed without a command for the machine. If
// they set its clock back, the leader would never find a key due.
TEST_CASE("entries that the machine does not see leave its clock running", "[kv][machine][ttl]") {
  const TemporaryFolder folder;
  Driver driver(make_store(true, folder));
  driver.apply(with_ttl(Kind::put, "lock", "me", std::chrono::milliseconds(50)), {1}, second);
  driver.commit({1});
  const Store& store = driver.store();
  test_support::wait_until([&] { return next_tick(store.state(), store.now(), 0); });
  driver.commit({2});
  CHECK(next_tick(store.state(), store.now(), 0));
}

// Catches a login that a read still finds after an outage, before the first command.
TEST_CASE("the first entry of a term hides all keys whose time has run out", "[kv][machine][ttl]") {
  const TemporaryFolder folder;
  Driver driver(make_store(GENERATE(false, true), folder));
  raft::StateMachine& machine = driver.store().machine();
  driver.apply(put_command("permanent", "v"), {1});
  CHECK_FALSE(machine.next_deadline());
  const Pin pin = GENERATE(Pin::yes, Pin::no);
  for (std::uint64_t i = 2; i < 500; ++i) {
    driver.apply({{Kind::put, std::to_string(i), "", Always{}, minute, false, pin}}, {i});
  }
  CHECK(machine.next_deadline().value().time == LogTime{minute});
  CHECK(machine.next_deadline().value().machine_version == 5);
  machine.on_time({{500}, {2}, {10 * minute}, {}, {4, 5}});
  driver.commit({500});
  CHECK(test::contents_of(driver.store()).size() == 1);
  // It removes only a few, so that it holds up nothing, and asks for no flood of entries.
  CHECK(driver.store().state().expired == removed_at_once);
  CHECK(machine.next_deadline().value().time > LogTime{10 * minute});
}

TEST_CASE("the leader lets time pass when it has to", "[kv][machine][ttl]") {
  State state;
  CHECK_FALSE(next_tick(state, {minute}, 0));
  CHECK(next_tick(state, {minute}, 5) == encode(Command{{Kind::set_limit, {}, "5"}}));
  state.expiring = 1;
  state.next_deadline = Twin::at({5 * minute});
  CHECK_FALSE(next_tick(state, {59 * second}, 0));
  CHECK(next_tick(state, {minute}, 0) == encode(Command{}));
  state.time = Twin::at({5 * minute}) - 1;
  CHECK_FALSE(next_tick(state, {5 * minute - raft::Duration(1)}, 0));
  CHECK(next_tick(state, {5 * minute}, 0));
  state = {};
  state.limit = 100;
  state.bytes = 101;
  CHECK(next_tick(state, {}, 100));
  state.full = 1;
  CHECK_FALSE(next_tick(state, {}, 100));
}

Condition random_condition(test::Random& random, const Twin& twin, const Bytes& key) {
  if (random.one_in(16)) return Unchanged{{random.below(5000)}};
  if (random.one_in(12)) return Exists{};
  if (!random.one_in(4)) return Always{};
  const auto at = twin.items.find(key);
  return Unchanged{at == twin.items.end() ? Index{} : at->second.change_index};
}

// Values live in `values`, as a command only looks at them.
Command random_command(test::Random& random, const Twin& twin, const std::vector<Bytes>& keys,
                       std::vector<Bytes>& values) {
  values.assign(4, {});
  if (random.one_in(300)) {
    values[0] = std::to_string(random.below(60'000));
    return {{Kind::set_limit, {}, values[0]}};
  }
  if (random.one_in(300)) return {{Kind::erase_prefix, random.one_in(2) ? "user/1" : "\x80"}};
  if (random.one_in(20)) return {};
  Command command;
  const std::size_t first = random.below(keys.size());
  for (std::size_t i = 0; i < (random.one_in(5) ? 4 : 1); ++i) {
    const Bytes& key = keys[(first + i) % keys.size()];
    Operation operation{Kind::put, key, {}, random_condition(random, twin, key)};
    if (random.one_in(2)) operation.ttl = std::chrono::milliseconds(random.below(100'000));
    if (random.one_in(4)) operation.ttl = std::chrono::microseconds(random.below(1000));
    if (random.one_in(2)) operation.kind = static_cast<Kind>(1 + random.below(5));
    values[i] =
        random.one_in(3) ? std::to_string(random.below(100)) : random.bytes(random.below(200));
    if (random.one_in(1000)) values[i] = random.bytes(300'000);
    if (operation.kind == Kind::increment) values[i] = std::to_string(random.below(1000));
    operation.value = values[i];
    command.push_back(operation);
  }
  return command;
}

std::vector<Bytes> random_keys(test::Random& random) {
  std::vector<Bytes> keys;
  for (int i = 0; i < 300; ++i) {
    const std::size_t size = random.one_in(30) ? key_bytes_max : 1 + random.below(20);
    // A number of their own keeps them apart.
    const Bytes number = std::to_string(i);
    keys.push_back(random.one_in(2) ? "user/" + number
                                    : random.bytes(std::max(size, number.size() + 1)));
    if (keys.back()[0] != 'u') keys.back().replace(1, number.size(), number);
  }
  return keys;
}

// Snapshots that are read in portions of random size while entries are applied.
struct Transfer {
  std::array<std::unique_ptr<raft::SnapshotReader>, 2> readers;
  std::array<Bytes, 2> received;
  std::array<bool, 2> done{};
  Bytes expected;

  void step(test::Random& random) {
    const std::size_t which = random.below(2);
    const auto bytes = readers[which]->read(1 + random.below(20'000));
    REQUIRE(bytes);
    received[which] += *bytes;
    if (!bytes->empty() || done[which]) return;
    done[which] = true;
    REQUIRE(received[which] == expected);
  }
  bool finished() const { return done[0] && done[1]; }
};

// Would catch any difference between the engines, or of either from the simplest possible store:
// in replies, reads, counts, what expires and is evicted, and in the bytes of snapshots taken at
// any moment and read slowly.
TEST_CASE("both engines do what a std::map does", "[kv][machine][differential]") {
  const auto seed = GENERATE(1u, 2u, 3u);
  test::Random random(seed);
  const TemporaryFolder folder;
  // Small buffers, so that flushes and compactions happen in between.
  std::array<Driver, 2> drivers{
      Driver(Store::in_memory()),
      Driver(test::open_store(folder / "kv", {std::size_t{64} << 10, std::size_t{1} << 20}))};
  for (Driver& driver : drivers) driver.version = Twin::version;
  const std::vector<Bytes> keys = random_keys(random);
  Twin twin;
  std::vector<Transfer> transfers;
  std::vector<Bytes> values;
  std::uint64_t time = 0;
  for (Index index{1}; index.value <= 15'000; index = index.next()) {
    // Mostly so fast that the removal of keys cannot keep up.
    time += random.below(random.one_in(8) ? 1'600'000'000 : 20'000);
    const Command command = random_command(random, twin, keys, values);
    const Replies expected = twin.apply(command, index, time);
    for (Driver& driver : drivers) {
      const Bytes reply = driver.apply_bytes(encode(command), index,
                                             raft::Duration(static_cast<std::int64_t>(time)));
      if (reply != encode(expected)) FAIL("another reply than the twin's at " << index.value);
    }
    if (random.one_in(5)) {
      drivers[1].commit(index);
      const Bytes& key = keys[random.below(keys.size())];
      const test::Model visible = twin.visible();
      const auto at = visible.find(key);
      for (Driver& driver : drivers) {
        const auto got = driver.store().get(key);
        REQUIRE(got);
        REQUIRE(*got == (at == visible.end() ? std::nullopt : std::optional<Item>(at->second)));
        REQUIRE(driver.store().state() == twin.state);
      }
      if (transfers.size() < 3 && random.one_in(50)) {
        Transfer transfer;
        for (std::size_t i = 0; i < 2; ++i) {
          transfer.readers[i] = drivers[i].store().machine().capture();
        }
        transfer.expected = test::stream_of(twin.items, twin.state);
        transfers.push_back(std::move(transfer));
      }
    }
    if (transfers.empty() || !random.one_in(3)) continue;
    const std::size_t which = random.below(transfers.size());
    transfers[which].step(random);
    if (transfers[which].finished() || random.one_in(2000)) {
      transfers.erase(transfers.begin() + static_cast<std::ptrdiff_t>(which));
    }
  }
  drivers[1].commit({15'000});
  for (Driver& driver : drivers) REQUIRE(test::contents_of(driver.store()) == twin.visible());
  CHECK(twin.state.expired > 500);
  CHECK(twin.state.evicted > 50);
}

}  // namespace
}  // namespace kv::kv_machine_cases
