#include "libraft/examples/work_queue/queue.hpp"
#include "libraft/examples/work_queue/queue_v2.hpp"
#include "tests/libraft/typed/lab.hpp"

namespace releases_test {

using Catch::Contains;
using typed_lab::Folder;
using typed_lab::Lab;
using namespace std::chrono_literals;

struct Open {
  std::string name;
};
BOOST_DESCRIBE_STRUCT(Open, (), (name))

/// A release whose one table has this value.
template <class Value, std::uint32_t Version = 1, class Declared = raft::List<>,
          class Command = Open, class Key = std::string>
struct Bank {
  static constexpr std::uint32_t version = Version;
  using Commands = raft::List<Command>;
  using Changes = Declared;
  raft::Table<Key, Value> accounts;
  void apply(const Command&) { accounts.put({}, {}); }
  BOOST_DESCRIBE_CLASS(Bank, (), (accounts), (), ())
};

struct Account {
  std::int64_t credit = 1;
  std::int64_t debit = 2;
};
BOOST_DESCRIBE_STRUCT(Account, (), (credit, debit))
struct Swapped {
  std::int64_t debit = 0;
  std::int64_t credit = 0;
};
BOOST_DESCRIBE_STRUCT(Swapped, (), (debit, credit))
struct Narrowed {
  std::int64_t credit = 0;
  std::int32_t debit = 0;
};
BOOST_DESCRIBE_STRUCT(Narrowed, (), (credit, debit))
struct Reworded {
  std::int64_t credit = 0;
  std::int64_t borrowed = 0;
};
BOOST_DESCRIBE_STRUCT(Reworded, (), (credit, borrowed))
template <int Default>
struct Grown {
  std::int64_t credit = 1;
  std::int64_t debit = 2;
  int cap = Default;
  BOOST_DESCRIBE_CLASS(Grown, (), (credit, debit, cap), (), ())
};
template <int Default>
using GrownBank = Bank<Grown<Default>, 2, raft::List<raft::Added<2, &Grown<Default>::cap>>>;

struct Create {
  std::string name;
};
BOOST_DESCRIBE_STRUCT(Create, (), (name))
struct Establish {
  static constexpr auto stored_as = "Open";
  std::string name;
};
BOOST_DESCRIBE_STRUCT(Establish, (), (name))
struct Reused {
  static constexpr auto stored_as = "Open";
  std::uint64_t name = 0;
};
BOOST_DESCRIBE_STRUCT(Reused, (), (name))

BOOST_DEFINE_ENUM_CLASS(Tier, basic, gold)
enum class Reordered { gold, basic };
BOOST_DESCRIBE_ENUM(Reordered, gold, basic)

/// All that a later release can get from an earlier one.
struct Heritage {
  Folder store;
  raft::Bytes snapshot;
  raft::Bytes command;
};

template <class State>
void leave(Heritage& heritage, std::uint32_t version = 1) {
  Lab<State> lab(heritage.store.path());
  lab->version = version;
  heritage.command = raft::Codec<State>::encode(Open{});
  lab->apply(heritage.command);
  heritage.snapshot = lab->snapshot();
  lab->restore(heritage.snapshot).value();  // This syncs the store.
}

template <class State>
void expect_refusal(const Heritage& heritage, const std::string& name, bool is_in_log = true) {
  CHECK_THROWS_WITH(Lab<State>(heritage.store.path()), Contains(name));
  Lab<State> lab;
  CHECK_THROWS_WITH(lab->restore(heritage.snapshot).value(), Contains(name));
  CHECK(lab.state().accounts.scan().empty());
  if (!is_in_log) return;
  CHECK_THROWS_WITH(lab->apply(heritage.command), Contains(name));
  CHECK_THROWS_WITH(raft::Codec<State>::version_of(heritage.command), Contains(name));
}

TEST_CASE("a changed struct is refused by name from a store, a snapshot and the log",
          "[typed][releases]") {
  using None = raft::List<>;
  Heritage old;
  leave<Bank<Account>>(old);
  expect_refusal<Bank<Narrowed>>(old, "table accounts");
  expect_refusal<Bank<Reworded>>(old, "table accounts");
  expect_refusal<Bank<Grown<5>, 2>>(old, "table accounts");
  expect_refusal<Bank<Account, 1, None, Create>>(old, "command Create");
  expect_refusal<Bank<Account, 1, None, Reused>>(old, "command Open");
  CHECK_THROWS_WITH(Lab<Bank<Narrowed>>(old.store.path()),
                    Contains("was `string -> {credit: i64, debit: i64}`, and is now "
                             "`string -> {credit: i64, debit: i32}`"));
  CHECK(Lab<Bank<Account>>(old.store.path()).state().accounts.at({}).debit == 2);
}

TEST_CASE("another order of enumerators or of a key's fields is refused", "[typed][releases]") {
  Heritage tiers;
  leave<Bank<Tier>>(tiers);
  expect_refusal<Bank<Reordered>>(tiers, "table accounts");
  Heritage keys;
  leave<Bank<Tier, 1, raft::List<>, Open, Account>>(keys);
  expect_refusal<Bank<Tier, 1, raft::List<>, Open, Swapped>>(keys, "table accounts");
}

TEST_CASE("swapped fields and declared renames are harmless", "[typed][releases]") {
  Heritage old;
  leave<Bank<Account>>(old);
  CHECK(Lab<Bank<Swapped>>(old.store.path()).state().accounts.at({}).debit == 2);
  using Later =
      Bank<Reworded, 1, raft::List<raft::Renamed<&Reworded::borrowed, "debit">>, Establish>;
  CHECK(Lab<Later>(old.store.path()).state().accounts.at({}).borrowed == 2);
  CHECK(raft::Codec<Later>::encode(Establish{}) == old.command);
}

TEST_CASE("an old row reads an added field as a default that cannot change", "[typed][releases]") {
  Heritage old;
  leave<Bank<Account>>(old);
  CHECK(Lab<GrownBank<5>>(old.store.path()).state().accounts.at({}).cap == 5);
  Heritage raised;
  leave<GrownBank<5>>(raised, 2);
  expect_refusal<GrownBank<6>>(raised, "table accounts", false);
  expect_refusal<Bank<Account>>(raised, "have version 2", false);
}

TEST_CASE("declarations that contradict each other are refused", "[typed][releases]") {
  using Early = Bank<Account, 1, raft::List<raft::Added<2, &Account::debit>>>;
  CHECK_THROWS_WITH(Lab<Early>(), Contains("the state has version 1"));
  using Twice = Bank<Account, 1, raft::List<raft::Renamed<&Account::debit, "credit">>>;
  CHECK_THROWS_WITH(Lab<Twice>(), Contains("\"credit\" is used twice"));
}

TEST_CASE("the data of a machine on plain bytes is refused", "[typed][releases]") {
  Heritage plain;
  {
    const auto map = raft::open_disk_map(plain.store.path()).value();
    const auto content = raft::make_memory_map();
    content->put("accounts", "5").value();
    plain.snapshot = raft::read_all(*content->capture()).value();
    map->restore(*raft::snapshot_of(plain.snapshot), {1}).value();
  }
  expect_refusal<Bank<Account>>(plain, "not written by a typed state machine", false);
}

// The second release writes a new field and a new table even while the first one's version holds.
TEST_CASE("a new release writes the old one's bytes until the version rises", "[typed][releases]") {
  const Folder store;
  Lab<v1::WorkQueue> old;
  {
    Lab<v2::WorkQueue> next(store.path());
    using Codec = raft::Codec<v2::WorkQueue>;
    for (const raft::Bytes& command :
         {Codec::encode(v2::Enqueue{"q", "a"}), Codec::encode(v2::Enqueue{"q", "b", 1s}),
          Codec::encode(v2::Take{"q", 1s}), Codec::encode(v2::Finish{1, 1})}) {
      CHECK(next->apply(command) == old->apply(command));
      CHECK(next->snapshot() == old->snapshot());
    }
    next->restore(next->snapshot()).value();
    CHECK_FALSE(raft::Codec<v1::WorkQueue>::version_of(Codec::encode(v2::Discard{1})));
  }
  CHECK(Lab<v1::WorkQueue>(store.path())->snapshot() == old->snapshot());
}

}  // namespace releases_test
