// The compaction threads that all maps on disk share.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <fstream>
#include <future>
#include <memory>
#include <string>

#include "log_samples.hpp"
#include "map/rocks/map_database.hpp"
#include "storage/rocks/compaction_pool.hpp"
#include "temporary_folder.hpp"
#include "tests/support/wait_until.hpp"

namespace raft::compaction_pool_cases {
namespace {

using storage::CompactionPool;
using test_support::wait_until;

/// Occupies the whole pool while it lives, as long compactions of other maps do. If a test waits
/// for the pool, the jobs give up after a minute, and the test fails.
class BusyPool {
 public:
  BusyPool() {
    for (int job = 0; job < CompactionPool::map_threads; ++job) {
      pool_->submit({.run = &occupy, .argument = this});
    }
    wait_until([&] { return running_ == CompactionPool::map_threads; });
  }
  ~BusyPool() {  // NOLINT(bugprone-exception-escape): the jobs must not outlive this object.
    CHECK(running_ == CompactionPool::map_threads);
    may_end_ = true;
    wait_until([&] { return running_ == 0; });
  }

 private:
  static void occupy(void* argument) {
    auto& self = *static_cast<BusyPool*>(argument);
    ++self.running_;
    static_cast<void>(
        test_support::holds_within(std::chrono::minutes(1), [&] { return self.may_end_.load(); }));
    --self.running_;
  }

  std::shared_ptr<CompactionPool> pool_ = CompactionPool::of_maps();
  std::atomic<int> running_{0};
  std::atomic<bool> may_end_{false};
};

struct Map {
  /// Eight tables make a compaction due.
  void add_tables(int count) {
    for (int table = 0; table < count; ++table) {
      applied = applied.next();
      map->put("key", "value").value();
      check_done(map->commit(applied, {}));
      check_done(database->flush());
    }
  }
  void queue_rewrite() const {
    map->request_compaction();
    wait_until([&] {
      return std::ranges::any_of(database->tables(), &rocksdb::LiveFileMetaData::being_compacted);
    });
  }
  void await_merge() const {
    wait_until([&] { return database->tables().size() == 1 && !map->is_compacting(); });
  }
  void close() {
    map.reset();
    database.reset();
    CHECK(value_of(verify_disk_map(folder / "map")) == applied);
  }

  TemporaryFolder folder;
  std::shared_ptr<storage::MapDatabase> database =
      value_of(storage::MapDatabase::open(folder / "map", {}));
  std::unique_ptr<DurableMap> map = value_of(storage::map_over(database));
  Index applied;
};

}  // namespace

TEST_CASE("the pool ends with the last map, and begins with the next", "[storage][rocks][pool]") {
  Map first;
  const std::weak_ptr<CompactionPool> pool = CompactionPool::of_maps();
  Map second;
  first.close();
  CHECK_FALSE(pool.expired());
  second.close();
  CHECK(pool.expired());
  Map next;
  next.add_tables(8);
  next.await_merge();
}

// Operators and tests/kvserver/overload tell compactions from requests by the name of the thread.
TEST_CASE("the threads have the name of RocksDB's compaction threads", "[storage][rocks][pool]") {
  std::promise<std::string> name;
  const auto tell = [](void* argument) {
    std::string own;
    std::ifstream("/proc/thread-self/comm") >> own;
    static_cast<std::promise<std::string>*>(argument)->set_value(own);
  };
  CompactionPool pool(1);
  pool.submit({.run = tell, .argument = &name});
  CHECK(name.get_future().get() == "rocksdb:low");
}

// Would catch a map that waits for its turn only to cancel its job, or that takes another's job.
TEST_CASE("a map closes while other maps occupy the pool", "[storage][rocks][pool]") {
  Map closing;
  Map staying;
  {
    const BusyPool busy;
    staying.add_tables(8);
    closing.add_tables(GENERATE(2, 8));
    if (GENERATE(false, true)) closing.queue_rewrite();
    closing.close();
    CHECK(staying.database->tables().size() == 8);
  }
  staying.await_merge();
}

// The rewrite queues its step before, during or after the map's shutdown.
TEST_CASE("a map closes while a rewrite begins", "[storage][rocks][pool]") {
  const BusyPool busy;
  for (int round = 0; round < 12; ++round) {
    Map closing;
    closing.add_tables(2);
    closing.map->request_compaction();
    closing.add_tables(round % 3);
    closing.map->request_compaction();
    closing.close();
  }
}

TEST_CASE("a map is set aside while other maps occupy the pool", "[storage][rocks][pool]") {
  Map erased;
  {
    const BusyPool busy;
    erased.add_tables(8);
    erased.queue_rewrite();
    check_done(erased.map->quarantine());
    CHECK_FALSE(erased.map->is_compacting());
    erased.add_tables(2);
    erased.queue_rewrite();
    CHECK(erased.map->is_compacting());
  }
  erased.await_merge();
}

// A database closes in this way if opening it fails, or must be repeated with other options.
TEST_CASE("RocksDB cancels the queued jobs of a database that it closes",
          "[storage][rocks][pool]") {
  const BusyPool busy;
  Map due;
  due.add_tables(8);
  due.close();
  const auto env = storage::make_env(rocksdb::FileSystem::Default(), CompactionPool::of_maps());
  rocksdb::Options options;
  options.env = env.get();
  std::unique_ptr<rocksdb::DB> db;
  REQUIRE(storage::open_database(options, due.folder / "map", false, db).ok());
  db.reset();
}

}  // namespace raft::compaction_pool_cases
