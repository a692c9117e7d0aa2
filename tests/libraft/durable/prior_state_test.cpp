// Clusters that begin on a store with data, with the machine of the RocksDB example.
#include <optional>

#include <libraft/node.hpp>
#include <libraft/offline.hpp>
#include <libraft/server.hpp>
#include "examples/rocksdb_counters.hpp"
#include "tests/kvserver/system/ports.hpp"
#include "tests/libraft/durable/scratch.hpp"

namespace raft::prior_state_cases {
namespace {

using Catch::Contains;

/// The example's machine, with faults.
class Store final : public DurableStateMachine {
 public:
  explicit Store(const std::string& folder) : counters(folder) {}

  Bytes apply(const AppliedEntry& entry) override { return counters.apply(entry); }
  std::unique_ptr<SnapshotReader> capture() override {
    return fails_capture ? failed_snapshot({Errc::storage_full, "no space"}) : counters.capture();
  }
  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override {
    return counters.commit(applied, meta);
  }
  Result<std::vector<MetaRecord>> load_meta() override { return counters.load_meta(); }
  Index durable_index() const override { return counters.durable_index(); }
  void request_durable(Index upto) override { counters.request_durable(upto); }
  Result<void> restore(SnapshotReader& snapshot, Index applied,
                       std::span<const MetaRecord> meta) override {
    if (fails_restore) return Error{Errc::storage_failed, "the power is gone"};
    if (restored.empty()) {
      for (const MetaRecord& record : meta) restored += record.value.value_or("");
    }
    return counters.restore(snapshot, applied, meta);
  }
  bool has_prior_state() const override { return can_tell && counters.has_prior_state(); }

  ::Counters counters;
  Bytes restored;  ///< libraft's records of the first restore, which hold the members' addresses.
  bool can_tell = true;
  bool fails_capture = false;
  bool fails_restore = false;
};

/// One node, whose files outlive its processes.
struct Site {
  explicit Site(std::uint64_t own_id) : id(own_id) { stop(); }

  /// Writes to the database as a program without libraft would.
  void fill() {
    store.reset();
    REQUIRE(::Counters::open(scratch / "store/db")->Put({}, "old", "5").ok());
    stop();
  }
  void start(const Founding& founding) {
    ServerOptions options{.id = id, .data_dir = scratch / "raft"};
    options.node.listen = address;
    options.node.log = [](LogLevel, std::string_view, std::string_view) {};
    options.group.founding = founding;
    server.emplace(options, *store);
  }
  void stop() {
    server.reset();
    store.reset();
    store.emplace(scratch / "store");
  }
  std::string list() {
    return server->read([&] { return store->counters.list(); });
  }

  const std::uint64_t id;
  const test::Scratch scratch;
  const std::string address = system_test::free_address();
  std::optional<Store> store;
  std::optional<Server> server;
};

Founding together(std::initializer_list<const Site*> sites, bool from_store) {
  Founding founding{.from_store = from_store};
  for (const Site* site : sites) founding.initial_members.push_back({{site->id}, site->address});
  return founding;
}

}  // namespace

TEST_CASE("a node that joins gets the data on which the cluster was founded", "[prior]") {
  Site one(1);
  Site two(2);
  one.fill();
  one.store->can_tell = GENERATE(true, false);
  one.start({.bootstrap = true, .from_store = true});
  CHECK(one.server->execute("add old 1") == "6");
  two.start({.join = {one.address}, .from_store = true});
  CHECK(two.list() == "old=6 ");

  // The option counts only once.
  one.stop();
  one.start({.bootstrap = true, .from_store = true});
  CHECK(two.server->execute("add old 1") == "7");
  CHECK(one.list() == "old=7 ");
}

TEST_CASE("all initial members get the founder's data", "[prior]") {
  Site one(1);
  Site two(2);
  Site three(3);
  one.fill();
  for (Site* site : {&three, &two, &one}) site->start(together({&one, &two, &three}, true));
  for (Site* site : {&one, &two, &three}) CHECK(site->list() == "old=5 ");
  // A node that has only the snapshot must know the other founders.
  CHECK_THAT(two.store->restored, Contains(one.address) && Contains(three.address));
  one.stop();
  CHECK(three.server->execute("add old 1") == "6");
}

TEST_CASE("a store with data is refused, and can still be founded on", "[prior]") {
  Site other(1);
  Site site(2);
  site.fill();
  CHECK_THROWS_WITH(site.start({.bootstrap = true}), Contains("set Founding::from_store"));
  CHECK_THROWS_WITH(site.start({.bootstrap = true, .backup = "file"}),
                    Contains("no log has written"));
  CHECK_THROWS_WITH(site.start({.bootstrap = true, .backup = "file", .from_store = true}),
                    Contains("exclude each other"));
  for (const Founding& founding :
       {Founding{.join = {other.address}, .from_store = true}, Founding{.wait_to_be_added = true},
        together({&other, &site}, true)}) {
    CHECK_THROWS_WITH(site.start(founding), Contains("only the node that creates the cluster"));
  }
  site.store->fails_capture = true;
  CHECK_THROWS_WITH(site.start({.bootstrap = true, .from_store = true}), Contains("no space"));
  site.store->fails_capture = false;
  site.start({.bootstrap = true, .from_store = true});
  CHECK(site.list() == "old=5 ");
}

TEST_CASE("a founder that dies before its store is restored continues", "[prior]") {
  Site site(1);
  site.fill();
  site.store->fails_restore = true;
  site.start({.bootstrap = true, .from_store = true});
  CHECK_THROWS(site.list());
  site.stop();
  REQUIRE(site.store->has_prior_state());
  site.start({});
  CHECK(site.list() == "old=5 ");
}

TEST_CASE("a store that is put under an existing log is refused", "[prior]") {
  Site site(1);
  site.start({.bootstrap = true});
  site.server->execute("add new 1");
  site.server.reset();
  site.store.reset();
  std::filesystem::remove_all(site.scratch / "store");
  site.stop();
  site.fill();
  CHECK_THROWS_WITH(site.start({.bootstrap = true, .from_store = true}),
                    Contains("no log has written"));
  CHECK(site.store->counters.list() == "old=5 ");
}

TEST_CASE("a store whose log is lost gets advice, and founds a new cluster", "[prior]") {
  Site one(1);
  Site two(2);
  one.start({.bootstrap = true});
  Site former(3);
  former.start({.join = {one.address}});
  former.server->execute("add kept 3");
  REQUIRE(one.list() == "kept=3 ");
  former.stop();
  one.stop();
  std::filesystem::remove_all(one.scratch / "raft");
  CHECK_THROWS_WITH(one.start({.bootstrap = true}),
                    Contains("but the log ends at 0") && Contains("Founding::from_store"));
  one.start({.bootstrap = true, .from_store = true});
  two.start({.join = {one.address}});
  CHECK(two.server->execute("add kept 1") == "4");
  CHECK(two.list() == "kept=4 ");
  // The former cluster may have given out indexes after the store's last one.
  CHECK(one.store->counters.durable_index().value >= skipped_indexes_min);
  for (const Site* site : {&one, &two}) {
    CHECK_THAT(site->store->restored, Contains(one.address) && !Contains(former.address));
  }
}

}  // namespace raft::prior_state_cases
