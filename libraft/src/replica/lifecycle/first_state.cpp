#include "replica/lifecycle/first_state.hpp"

#include <string>
#include <utility>

#include "protocol/features.hpp"

namespace raft::replica::lifecycle {
namespace {

using storage::StateMark;

/// Refuses a store of another cluster or group, by comparing its last applied entry with this log.
/// An unrelated store cannot match by chance, since entries carry the time in nanoseconds and
/// memberships contain random instance ids.
Result<void> check_store(const SnapshotMeta& applied, const RecoveredLog& log,
                         const ReadEntry& read_entry) {
  const Index index = applied.last.index;
  if (index == Index{}) return {};
  if (index > log.last) {
    return Error{Errc::corrupt, "the state machine has applied " + to_string(index) +
                                    ", but the log ends at " + to_string(log.last)};
  }
  const LoggedMembership* in_force = &log.base.membership;
  for (const LoggedMembership& logged : log.memberships) {
    if (logged.index <= index) in_force = &logged;
  }
  bool is_same = log.term_at(index) == applied.last.term &&
                 *in_force->membership == *applied.membership.membership;
  if (is_same && index > log.base.last.index) {
    const Result<std::vector<EntryPtr>> entry = read_entry(index);
    if (!entry) return entry.error();
    is_same = entry->empty() || entry->front()->time == applied.time;
  }
  if (is_same) return {};
  return Error{Errc::conflict,
               "the state machine's store belongs to another cluster or group: it has applied "
               "another entry at index " +
                   to_string(index) + " than this log has; put back this node's own store"};
}

/// Restores the newest snapshot whose last index and term match the log. A snapshot that does not
/// match was received from a peer but never installed.
///
/// A durable state machine needs a restore only if its applied index is before the start of the
/// log. That happens if the node reset its log to a received snapshot, and crashed before loading
/// the snapshot into the state machine.
Result<void> restore_newest(Machine& machine, const RecoveredLog& log,
                            storage::SnapshotFiles& files, std::optional<SnapshotInfo>& newest,
                            const util::ProgressLog& progress) {
  auto found = files.recover([&](EntryId last) { return log.term_at(last.index) == last.term; },
                             log.base.last.index, progress);
  if (!found && found.code() == Errc::data_missing && machine.is_durable()) {
    return Error{Errc::data_missing, "the state machine's store has applied " +
                                         to_string(machine.applied().last.index) + ", and " +
                                         found.error().detail};
  }
  if (!found) return found.error();
  newest = *std::move(found);
  if (!newest) return {};
  auto contents = files.open(*newest, progress);
  if (!contents) return contents.error();
  return machine.restore(contents->meta(), contents->head_records(), *contents);
}

bool needs_no_snapshot(const Machine& machine, const RecoveredLog& log) {
  return machine.is_durable() && machine.applied().last.index >= log.base.last.index;
}

/// Removes the snapshot files that are left from before the restart. They were written for peers,
/// or were received and not needed.
Result<void> remove_files(storage::SnapshotFiles& files, Index applied) {
  if (Result<void> removed = files.remove_below(applied.next()); !removed) return removed;
  const auto none = files.recover([](EntryId) { return false; });
  return none ? Result<void>() : none.error();
}

/// Returns the first step of healing. Normally that is to quarantine the state machine's store
/// (move its files aside). An intact store that is empty or copied from a peer (`is_replaced`) goes
/// straight to the restore. An interrupted healing may already have quarantined the original store,
/// and a second quarantine would overwrite it.
Healing::Step first_step(const Machine& machine, const Result<void>& loaded, bool is_replaced) {
  const bool has_store = (machine.applied().last.index != Index{} && !is_replaced) ||
                         machine.damage() || (!loaded && loaded.code() == Errc::corrupt);
  return has_store ? Healing::Step::quarantine : Healing::Step::restore;
}

/// Finishes quarantining this replica's snapshot files after a crash. Removes the files instead if
/// they may have come from a peer. That is possible if the state machine is durable, or if healing
/// has begun to replace its state (`is_replaced`).
Result<void> keep_snapshots(const Machine& machine, const RecoveredLog& log,
                            storage::SnapshotFiles& files, bool is_replaced) {
  if (is_replaced || machine.is_durable()) return remove_files(files, log.last);
  // Let recover() delete any snapshot that was received but never installed, so that it is not
  // quarantined with this replica's own snapshots. An error is ignored: if the newest snapshot is
  // corrupt, recover() just deletes nothing.
  if (log.last > log.base.last.index)
    static_cast<void>(
        files.recover([&](EntryId last) { return log.term_at(last.index) == last.term; }));
  const Result<void> kept = files.quarantine(log.last, false);
  return kept ? files.set_mark(StateMark::replaced, true) : kept;
}

}  // namespace

Result<void> load_machine(Machine& machine, const RecoveredLog& log, const ReadEntry& read_entry,
                          storage::SnapshotFiles& files, std::optional<SnapshotInfo>& newest,
                          const util::ProgressLog& progress) {
  if (Result<void> loaded = machine.load(); !loaded) return loaded;
  if (needs_no_snapshot(machine, log)) return check_store(machine.applied(), log, read_entry);
  return restore_newest(machine, log, files, newest, progress);
}

bool may_heal(const GroupOptions& options, const Membership& membership) {
  return options.integrity.heal && has(membership.version, Feature::healing) &&
         membership.members.size() > 1;
}

Result<void> check_not_retired(const std::set<StateMark>& marks,
                               const storage::SnapshotFiles& files) {
  if (!marks.contains(StateMark::retired)) return {};
  return Error{Errc::conflict, "another group was recovered from this replica (" +
                                   files.path_of(StateMark::retired) + "): erase it"};
}

Result<FirstState> first_state(Machine& machine, const RecoveredLog& log,
                               const GroupOptions& options, NodeId id, InstanceId instance,
                               const Ports& ports, const util::ProgressLog& progress) {
  storage::SnapshotFiles& files = ports.files;
  auto marks = files.marks();
  if (!marks) return marks.error();
  FirstState first{Serving{}, log.base.last.index, {}, *std::move(marks), log.bytes};
  const Result<void> is_unused = check_not_retired(first.marks, files);
  if (!is_unused) return is_unused.error();
  const bool is_marked = first.marks.contains(StateMark::differs);
  const bool is_replaced = first.marks.contains(StateMark::replaced);
  if (is_replaced && !is_marked && !first.marks.contains(StateMark::split)) {
    const Result<void> removed = files.set_mark(StateMark::replaced, false);
    if (!removed) return removed.error();
  }
  const ReadEntry read_entry = [&](Index index) { return ports.storage.read(index, index, 0); };
  const Result<void> loaded =
      is_marked ? machine.load()
                : load_machine(machine, log, read_entry, files, first.newest, progress);
  if (loaded && !is_marked) {
    first.applied = machine.applied().last.index;
    const bool has_files_to_spare = machine.is_durable() && !first.newest;
    const Result<void> removed =
        has_files_to_spare ? remove_files(files, first.applied) : Result<void>();
    if (!removed) return removed.error();
    return first;
  }
  if (!loaded && loaded.code() == Errc::storage_full && first.newest) {
    first.applied = first.newest->meta.last.index;
    const Duration pause = longer({});
    first.condition = Restoring{
        *first.newest, {}, Shortage{loaded.error(), pause, ports.driver.now() + pause}, false};
    return first;
  }
  Error why = loaded ? Error{Errc::corrupt,
                             "a comparison has found that the state differs from "
                             "the majority's (" +
                                 files.path_of(StateMark::differs) + ")",
                             Cause::state_differs}
                     : loaded.error();
  const MembershipPtr& in_force =
      (log.memberships.empty() ? log.base.membership : log.memberships.back()).membership;
  // A store that is intact but does not match this log may belong to another cluster or node, so
  // healing must not replace it.
  const SnapshotMeta& applied = machine.applied();
  const bool is_strange = applied.last.index > log.last ||
                          (why.code == Errc::data_missing && applied.last.index != Index{} &&
                           !applied.membership.membership->names(id, instance));
  if (!is_damage(why) || is_strange || !in_force || !may_heal(options, *in_force)) return why;
  const Result<void> kept =
      is_marked ? keep_snapshots(machine, log, files, is_replaced) : files.quarantine(log.last);
  if (!kept) return kept.error();
  const Healing::Step step = first_step(machine, loaded, is_marked && is_replaced);
  if (why.code == Errc::data_missing) {
    why.detail = "the state up to index " + to_string(log.base.last.index) + " is missing";
  }
  first.condition = Healing{std::move(why), step, is_marked};
  first.newest.reset();
  return first;
}

}  // namespace raft::replica::lifecycle
