// The log's clock after a restart, a restore and a recovery. The stored dates are moved back by an
// hour, in place of a wait.
#include <catch2/catch.hpp>
#include <fstream>

#include <libraft/offline.hpp>
#include "node/data_directory.hpp"
#include "storage/log_store.hpp"
#include "storage/rocks/posix_files.hpp"
#include "storage/snapshot_format.hpp"
#include "tests/libraft/node/nodes.hpp"
#include "util/crc32c.hpp"

namespace raft::clock_cases {
namespace {

using namespace std::chrono_literals;

/// Writes a command, and then a backup to the file "backup" of the folder.
storage::SnapshotHead back_up(::test::Nodes& nodes, std::uint64_t id, const std::string& folder) {
  REQUIRE_FALSE(nodes.propose(id, "word").first);
  std::unique_ptr<SnapshotReader> backup;
  nodes[id].group->async_backup(
      ReadLevel::linearizable, 5s,
      [&](auto, std::unique_ptr<SnapshotReader> reader) { backup = std::move(reader); });
  nodes.run_until([&] { return backup != nullptr; });
  std::ofstream(folder + "/backup", std::ios::binary) << *read_all(*backup);
  return *storage::read_snapshot_head(**storage::PosixFiles::open(folder), "backup");
}

void age_backup(storage::SnapshotHead head, const std::string& folder) {
  const Bytes state =
      *(*storage::PosixFiles::open(folder))
           ->read("backup", head.machine_begin, head.machine_end - head.machine_begin);
  head.meta.founding_date -= 1h;
  const Bytes bytes = storage::encode_snapshot_head(head.meta, head.records) + state;
  std::ofstream(folder + "/backup", std::ios::binary)
      << bytes << storage::encode_snapshot_trailer(util::crc32c(bytes));
}

void age_log(const std::string& directory, bool has_rebooted) {
  storage::RocksOptions options;
  options.folder = node::log_folder_in(directory);
  const auto engine = storage::RocksEngine::open(options);
  REQUIRE(engine);
  storage::LogStore store(**engine, {});
  PersistWork work;
  work.hard_state = store.recover()->hard_state;
  REQUIRE(work.hard_state->dated);
  work.hard_state->dated.date -= 1h;
  if (has_rebooted) ++work.hard_state->dated.clock_id;
  storage::KvBatch batch;
  store.stage(work, batch);
  REQUIRE((*engine)->write(batch, true));
}

std::int64_t whole_hours(const storage::SnapshotHead& head) {
  return std::chrono::round<std::chrono::hours>(head.meta.time.since_founding).count();
}

}  // namespace

TEST_CASE("a restore adds the age of the backup, unless it is told not to", "[node][clock]") {
  ::test::Nodes nodes;
  const ::test::TemporaryFolder folder;
  nodes.start(1, ::test::bootstrap());
  age_backup(back_up(nodes, 1, folder.path()), folder.path());
  nodes.stop(1);
  Founding founding = ::test::bootstrap();
  founding.backup = folder.path() + "/backup";
  founding.adds_backup_age = GENERATE(true, false);
  nodes.start(2, founding);
  CHECK(whole_hours(back_up(nodes, 2, folder.path())) == (founding.adds_backup_age ? 1 : 0));
}

TEST_CASE("a restart or a recovery adds the time since the stop, once", "[node][clock]") {
  ::test::Nodes nodes;
  const ::test::TemporaryFolder folder;
  nodes.start(1, ::test::bootstrap());
  REQUIRE(whole_hours(back_up(nodes, 1, folder.path())) == 0);
  nodes.stop(1);
  // Without a reboot, the date has only stepped.
  const bool has_rebooted = GENERATE(true, false);
  age_log(nodes.directory(1), has_rebooted);
  if (GENERATE(false, true)) REQUIRE(recover(nodes.directory(1), {1}, MachineKind::is_volatile));
  for (int start = 0; start < 2; ++start) {
    nodes.start(1, {});
    CHECK(whole_hours(back_up(nodes, 1, folder.path())) == (has_rebooted ? 1 : 0));
    nodes.stop(1);
  }
}

}  // namespace raft::clock_cases
