// Scenarios in which a node's startup fails. They use nodes outside the simulated cluster.
#include <chrono>
#include <functional>
#include <string>

#include "scenarios/outsider.hpp"
#include "scenarios/scenarios.hpp"

namespace raft::sim::scenarios {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr NodeId first_id{101};

bool refuses(Stage& stage, const Result<void>& started, Errc error, const std::string& what) {
  const std::string got = started ? "runs" : "says " + started.error().detail;
  return stage.require(!started && started.code() == error && !started.error().detail.empty(), "O3",
                       "a node with " + what + " " + got);
}

bool starts(Stage& stage, const Result<void>& started) {
  return stage.require(started.has_value(), "O3",
                       "a right start is refused: " + (started ? "" : started.error().detail));
}

/// Bootstraps the node alone, takes a snapshot, appends further entries, and stops the node.
bool has_run(Stage& stage, Outsider& node) {
  GroupOptions options;
  options.founding.bootstrap = true;
  options.retention.trailing_entries = 0;
  if (!starts(stage, node.start(options))) return false;
  const auto calls = [&](const std::function<void(replica::Replica&)>& call, Duration pause) {
    node.run([call](replica::Host&, replica::HostedGroup& group) { call(*group.replica()); });
    stage.world.run_for(pause);
    stage.world.run_until([&] { return node.leads(); }, seconds(2));
  };
  const auto writes = [](replica::Replica& replica) {
    replica.propose({"client", 1, "command"}, replica::never, [](const Result<Applied>&) {});
  };
  calls(writes, milliseconds(20));
  calls([](replica::Replica& replica) { replica.take_snapshot([](const Result<void>&) {}); }, {});
  const bool is_compacted = stage.eventually("O3", seconds(4), [&] {
    return node.status().first_index > Index{1} ? "" : "a founder does not compact its log";
  });
  for (int times = 0; times < 3; ++times) calls(writes, milliseconds(20));
  node.stop();
  return is_compacted;
}

/// Marks the stopped node's group as recover() does, and returns the last index of its log.
Index mark_recovered(Outsider& node) {
  storage::SnapshotFiles(node.disk.files(), {})
      .set_mark(storage::StateMark::recovered, true)
      .value();
  return storage::LogStore(node.disk.engine(), {}).recover().value().last;
}

void check_skip(Stage& stage, Outsider& node, Index last_before) {
  const auto marks = storage::SnapshotFiles(node.disk.files(), {}).marks();
  stage.require(node.status().first_index > last_before.next(), "O3",
                "a recovered node does not skip indexes");
  stage.require(!marks || !marks->contains(storage::StateMark::recovered), "O3",
                "a recovered node would skip indexes again");
}

/// Fails each disk operation in turn during a bootstrap, a restart, the first start after a
/// recovery, or the erasure of a group.
void meets_disk_errors(Stage& stage) {
  Outsider node(stage.world, first_id);
  const bool is_durable = stage.chance(50);
  if (is_durable) node.store.emplace();
  const bool restarts = stage.chance(50);
  if (restarts && !has_run(stage, node)) return;
  const Founding founding{.bootstrap = true, .from_store = is_durable && !restarts};
  const bool erases = restarts && stage.chance(40);
  const bool recovers = restarts && !erases && stage.chance(50);
  const Index last_before = recovers ? mark_recovered(node) : Index{};
  const Disk::Backup disk = node.disk.backup();
  const std::optional<HollowStore> store = node.store;
  for (std::uint64_t before = 0; before < (recovers ? 120U : 60U) && !stage.has_failed();
       ++before) {
    node.disk.restore(disk);
    node.store = store;
    node.disk.faults().fail_operation_after(before, false);
    const Result<void> result = erases ? node.erase() : node.start(founding);
    if (result) break;
    refuses(stage, result, Errc::storage_failed, "a disk that fails");
    node.stop();
    const ClusterId cluster = node.cluster();
    if (erases && starts(stage, node.erase())) {
      if (is_durable) node.store.emplace();
      refuses(stage, node.start(founding), Errc::conflict, "a bootstrap of an erased group");
    }
    const bool runs = starts(stage, node.start(erases ? wait_to_be_added() : founding));
    if (runs && recovers) check_skip(stage, node, last_before);
    stage.require(!cluster || node.cluster() == cluster, "O3", "a node changes its cluster");
    node.stop();
  }
}

}  // namespace

void makes_mistakes(Stage& stage) {
  stage.is_staged();
  if (stage.chance(40)) meets_disk_errors(stage);
  if (!stage.has_failed()) draws_first_starts(stage.world);
}

}  // namespace raft::sim::scenarios
