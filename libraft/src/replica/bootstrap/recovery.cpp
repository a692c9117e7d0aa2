#include "replica/bootstrap/recovery.hpp"

#include <algorithm>
#include <utility>

#include "replica/lifecycle/first_state.hpp"
#include "replica/repair/survivor.hpp"
#include "replica/versions.hpp"

namespace raft::replica {
namespace {

bool is_only_member(const Member& self, const RecoveredLog& log) {
  const Membership& membership =
      *(log.memberships.empty() ? log.base.membership : log.memberships.back()).membership;
  return membership.members.size() == 1 && membership.is_voter(self.id);
}

/// Writes the state after the whole log as a snapshot at a much higher index, and resets the log to
/// that index. Until the reset, the snapshot does not match the log, and a start ignores it.
Result<void> skip_log(Machine& machine, const StartContext::Ports& ports, const RecoveredLog& log,
                      const util::ProgressLog& progress) {
  Result<void> done = load_survivor(machine, log, ports.store, *ports.files, progress);
  if (done) done = apply_rest(machine, ports.store, log.last, progress);
  if (!done) return done;
  Result<Capture> capture = machine.capture();
  if (!capture) return capture.error();
  EntryId& last = capture->meta.last;
  last.index = ports.skip != nullptr ? ports.skip(last).index : last.index.next();
  const Result<SnapshotMeta> base = ports.files->write(
      capture->meta, capture->records, [&](std::size_t max) { return capture->read(max); });
  if (!base) return base.error();
  PersistWork work;
  work.base = *base;
  storage::KvBatch batch;
  ports.store.stage(work, batch);
  return ports.engine.write(batch, true);
}

/// The replica will call load_meta(), which may assume that all commits are durable. Restoring the
/// new snapshot makes them so.
Result<void> restore_store(Machine& machine, storage::SnapshotFiles& files, EntryId base,
                           const util::ProgressLog& progress) {
  const auto found = files.recover([&](EntryId last) { return last == base; }, base.index);
  if (!found) return found.error();
  auto contents = files.open(found->value(), progress);
  if (!contents) return contents.error();
  return machine.restore(contents->meta(), contents->head_records(), *contents);
}

}  // namespace

Result<void> load_survivor(Machine& machine, const RecoveredLog& log,
                           const storage::LogStore& store, storage::SnapshotFiles& files,
                           const util::ProgressLog& progress) {
  std::optional<SnapshotInfo> newest;
  return lifecycle::load_machine(
      machine, log, [&](Index index) { return store.read(index, index, 0); }, files, newest,
      progress);
}

Result<void> apply_rest(Machine& machine, const storage::LogStore& store, Index last,
                        const util::ProgressLog& progress) {
  // The entries are applied a few at a time, since each reply may be large.
  constexpr std::uint64_t entries_at_once = 64;
  constexpr std::size_t bytes_at_once = std::size_t{1} << 20;
  const Index begun = machine.applied().last.index;
  while (machine.applied().last.index < last) {
    const Index first = machine.applied().last.index.next();
    progress.report({"applying the log", distance(begun, last), "entries"},
                    distance(begun, first.prev()));
    const auto entries =
        store.read(first, std::min(last, Index{first.value + entries_at_once}), bytes_at_once);
    if (!entries) return entries.error();
    if (entries->empty()) return Error{Errc::corrupt, "the log lacks entry " + to_string(first)};
    if (const auto applied = machine.apply(*entries); !applied) return applied.error();
  }
  return {};
}

Result<void> finish_recovery(const StartContext& start, RecoveredLog& log,
                             const util::ProgressLog& progress) {
  const StartContext::Ports& ports = start.ports;
  if (ports.machine == nullptr) return {};
  const auto marks = ports.files->marks();
  if (!marks) return marks.error();
  if (!marks->contains(storage::StateMark::recovered)) return {};
  // With other members, the recovery was cut off before its deciding write, or an earlier release
  // has run since. The log may then end with entries that are never committed.
  if (!is_only_member(start.self(), log)) {
    return ports.files->set_mark(storage::StateMark::recovered, false);
  }
  const Survivor survivor = judge_survivor(*marks, *ports.files);
  Machine machine(*ports.machine);
  Result<void> done = survivor.is_usable ? survivor.is_unused : survivor.is_usable;
  if (done) done = check_version(start.self().id, newest_version(start.options), log.version());
  if (done) done = skip_log(machine, ports, log, progress);
  if (done) done = ports.files->set_mark(storage::StateMark::recovered, false);
  if (!done) return done;
  Result<RecoveredLog> skipped = ports.store.recover();
  if (!skipped) return skipped.error();
  log = *std::move(skipped);
  RAFT_LOG(ports.log, info, "the recovered group continues after index " + to_string(log.last));
  return machine.is_durable() ? restore_store(machine, *ports.files, log.base.last, progress)
                              : Result<void>();
}

}  // namespace raft::replica
