// Groups that are founded from another group's backup. All groups of a node share its instance, so
// a node takes the other group's voters for its own if the first snapshot names them.
#include <catch2/catch.hpp>
#include <fstream>

#include <libraft/offline.hpp>
#include "storage/keys.hpp"
#include "storage/log_records.hpp"
#include "storage/log_store.hpp"
#include "storage/rocks/posix_files.hpp"
#include "storage/rocks/rocks_engine.hpp"
#include "storage/snapshot_files.hpp"
#include "tests/libraft/node/group_nodes.hpp"

namespace first_snapshot_cases {
namespace {

constexpr std::uint64_t source = 7;
constexpr std::uint64_t copy = 8;

/// Three nodes, a group on them and a backup of it. Node 2 is a voter or a learner there.
struct Shards : test::GroupNodes {
  explicit Shards(const std::set<std::uint64_t>& voters = {1, 2, 3}) {
    for (const std::uint64_t id : {1U, 2U, 3U}) open(id);
    for (const std::uint64_t id : voters) start(id, source, list(voters));
    propose(1, source, "old");
    if (!voters.contains(2)) {
      start(2, source, {.wait_to_be_added = true});
      raft::Member learner(raft::NodeId{2}, address(2));
      learner.role = raft::Role::learner;
      REQUIRE_FALSE(outcome([&](auto done) { group(1, source).async_add_member(learner, done); }));
    }
    std::unique_ptr<raft::SnapshotReader> reader;
    group(1, source).async_backup(
        raft::ReadLevel::linearizable, std::chrono::seconds(10),
        [&](boost::system::error_code, std::unique_ptr<raft::SnapshotReader> made) {
          reader = std::move(made);
        });
    run_until([&] { return reader != nullptr; });
    std::ofstream file(backup, std::ios::binary);
    for (raft::Bytes part; !(part = reader->read(1000).value()).empty();) file << part;
  }

  /// The members that the copy's only snapshot on a node names.
  raft::LoggedMembership members_in_snapshot(std::uint64_t id) const {
    const auto folder = raft::storage::PosixFiles::open(directory(id) + "/snapshots").value();
    const raft::storage::SnapshotFiles files(*folder, {copy});
    const auto last = files.newest([](raft::EntryId) { return true; }, {}).value().value();
    return files.open({{last, {}, {}}}).value().meta().membership;
  }

  /// Gives the first snapshot on node 1 the backup's members, as release 0.2.0 did.
  void name_former_members() {
    const raft::LoggedMembership former = group(1, source).status().membership;
    stop(1);
    {
      raft::storage::RocksOptions rocks;
      rocks.folder = directory(1) + "/log";
      const auto engine = raft::storage::RocksEngine::open(rocks).value();
      raft::SnapshotMeta base = raft::storage::LogStore(*engine, {copy}).recover().value().base;
      base.membership = former;
      const auto folder = raft::storage::PosixFiles::open(directory(1) + "/snapshots").value();
      REQUIRE(raft::storage::SnapshotFiles(*folder, {copy}).rewrite(base, std::make_shared<int>()));
      const raft::Bytes key = raft::storage::base_key({copy});
      raft::storage::KvBatch batch;
      batch.put(key, raft::storage::encode_record(key, base));
      REQUIRE(engine->write(batch, true));
    }
    open(1);
    start(1, copy);
  }

  const test::TemporaryFolder backups;
  const std::string backup = backups.path() + "/backup";
};

}  // namespace

// Catches two learners that elect a leader beside the only voter, and a join that ends as a
// removal.
TEST_CASE("a node that joins a copy of its group gets a snapshot in which it is no voter",
          "[node][backup]") {
  using Ids = std::set<std::uint64_t>;
  Shards nodes(GENERATE(Ids{1, 2, 3}, Ids{1}));
  nodes.start(1, copy, {.bootstrap = true, .backup = nodes.backup});
  nodes.propose(1, copy, "new");
  const bool is_founded_by_earlier_release = GENERATE(false, true);
  if (is_founded_by_earlier_release) nodes.name_former_members();

  nodes.start(2, copy, {.join = {nodes.address(1)}});
  nodes.run_until([&] { return nodes.group(2, copy).status().counters.snapshots_installed > 0; });
  const raft::LoggedMembership named = nodes.members_in_snapshot(2);
  CHECK(named.membership->voters() == std::vector{raft::NodeId{1}});
  CHECK(named.index.value >= raft::skipped_indexes_min);  // The source has no such index.
  nodes.run_until_voters(2, copy, {1, 2});
  CHECK(nodes.read(2, copy) == 2);
  CHECK(nodes.failures(2).empty());
}

TEST_CASE("the first snapshot of several founders names them all, and no other node",
          "[node][backup]") {
  Shards nodes;
  nodes.open(4);
  raft::Founding how = nodes.list({1, 2, 4});
  how.backup = nodes.backup;
  for (const std::uint64_t id : {1U, 2U, 4U}) nodes.start(id, copy, how);
  for (const std::uint64_t id : {1U, 2U, 4U}) {
    CHECK(nodes.read(id, copy) == 1);
    nodes.run_until_voters(id, copy, {1, 2, 4});
    CHECK(nodes.members_in_snapshot(id).membership->members ==
          nodes.group(id, copy).status().membership.membership->members);
  }
}

}  // namespace first_snapshot_cases
