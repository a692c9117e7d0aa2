#include "node/index_skip.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <libraft/offline.hpp>
#include "replica/bootstrap/founding.hpp"
#include "replica/bootstrap/recovery.hpp"
#include "replica/repair/survivor.hpp"
#include "storage/log_store.hpp"
#include "storage/rocks/posix_files.hpp"

namespace raft::node {
namespace {

/// Returns the metadata of the first snapshot of a new group that takes over an old group's
/// `state`. Raises the index and term, so that the new group's log starts above the old group's.
SnapshotMeta first_snapshot(SnapshotMeta state, Term known, std::vector<Member> founders) {
  state.last = entry_after_skip({std::max(known, state.last.term), state.last.index});
  return replica::with_founders(std::move(state), std::move(founders));
}

}  // namespace

Index index_after_skip(Index last, std::chrono::system_clock::time_point now) {
  // A wall clock before this time (in 2005) is considered wrong. Unit: microseconds since 1970.
  constexpr std::uint64_t earliest_clock = std::uint64_t{1} << 50;
  constexpr std::uint64_t fallback_distance = std::uint64_t{1} << 32;
  const auto since_1970 = std::chrono::floor<std::chrono::microseconds>(now.time_since_epoch());
  const auto clock = static_cast<std::uint64_t>(std::max<std::int64_t>(since_1970.count(), 0));
  const std::uint64_t least = clock <= std::max(last.value, earliest_clock)
                                  ? last.value + fallback_distance
                                  : std::max(clock, last.value + skipped_indexes_min);
  // Round up to a multiple of skipped_indexes_min. A state machine can test for such a multiple to
  // tell this jump from an ordinary gap in the indexes, such as one left by duplicate requests.
  return {(least + skipped_indexes_min - 1) / skipped_indexes_min * skipped_indexes_min};
}

Term term_after_skip(Term last, std::chrono::system_clock::time_point now) {
  constexpr std::uint64_t distance_min = std::uint64_t{1} << 16;
  // A wall clock before this time (in 2024) is considered wrong. Unit: seconds since 2020.
  constexpr std::uint64_t earliest_clock = std::uint64_t{1} << 27;
  constexpr std::int64_t clock_max = std::int64_t{1} << 31;
  constexpr std::chrono::sys_days epoch{std::chrono::year{2020} / 1 / 1};
  const std::int64_t seconds = std::chrono::floor<std::chrono::seconds>(now - epoch).count();
  const auto clock = static_cast<std::uint64_t>(std::clamp<std::int64_t>(seconds, 0, clock_max));
  if (clock > std::max(last.value, earliest_clock)) return {clock};
  return {last.value + distance_min + clock % distance_min};
}

EntryId entry_after_skip(EntryId last) {
  const auto now = std::chrono::system_clock::now();
  return {term_after_skip(last.term, now), index_after_skip(last.index, now)};
}

Result<void> recover_group(GroupId lost, GroupId fresh, StateMachine& state, Member self,
                           storage::KvEngine& engine, storage::FileSystem& snapshots) {
  storage::LogStore old_store(engine, lost);
  storage::LogStore new_store(engine, fresh);
  storage::SnapshotFiles old_files(snapshots, lost);
  storage::SnapshotFiles new_files(snapshots, fresh);
  const Result<RecoveredLog> log = old_store.recover();
  if (!log) return log.error();
  Result<RecoveredLog> next = new_store.recover();
  if (!next) return next.error();
  if (log->last == Index{}) {
    return Error{Errc::data_missing, "this node has no log of group " + to_string(lost)};
  }
  if (next->hard_state.term != Term{}) {
    return Error{Errc::conflict, "group " + to_string(fresh) + " has or had data on this node"};
  }
  const auto marks = old_files.marks();
  if (!marks) return marks.error();
  if (auto usable = replica::judge_survivor(*marks, old_files).is_usable; !usable) return usable;
  replica::Machine machine(state);
  Result<void> done = replica::Machine::check_unused(state);
  if (done) done = replica::load_survivor(machine, *log, old_store, old_files);
  // Mark the old replica as retired, so that it cannot start again. A restart would be unsafe:
  // apply_rest() changes the state machine by applying entries that the old group may never commit.
  if (done) done = old_files.set_mark(storage::StateMark::retired, true);
  if (done) done = replica::apply_rest(machine, old_store, log->last);
  if (!done) return done;
  Result<replica::Capture> capture = machine.capture();
  if (!capture) return capture.error();
  if (const Member* former = capture->meta.membership.membership->find(self.id)) {
    self.attributes = former->attributes;
  }
  if (const auto none = new_files.recover([](EntryId) { return false; }); !none)
    return none.error();
  const Result<SnapshotMeta> base =
      new_files.write(first_snapshot(capture->meta, log->hard_state.term, {self}), capture->records,
                      [&](std::size_t max) { return capture->read(max); });
  if (!base) return base.error();
  next->base = *base;
  next->hard_state.term = base->last.term;
  next->hard_state.commit = next->last = base->last.index;
  next->last_time = base->time;
  next->hard_state.dated = log->dated_in(base->last.term);
  PersistWork work = replica::founding_work(*next, self.id, {self});
  work.base = *base;
  storage::KvBatch batch;
  new_store.stage(work, batch);
  return engine.write(batch, true);
}

Result<SnapshotMeta> import_backup(const std::string& path, const std::vector<Member>& founders,
                                   storage::SnapshotFiles& files,
                                   const util::ProgressLog& progress) {
  const auto folder = storage::PosixFiles::open_around(path);
  if (!folder) return folder.error();
  const std::string name = std::filesystem::path(path).filename();
  const Result<SnapshotInfo> verified = storage::verify_snapshot(**folder, name, progress);
  if (!verified) return verified.error();
  Result<storage::SnapshotHead> head = storage::read_snapshot_head(**folder, name);
  if (!head) return head.error();
  // Remove the existing snapshot files, by telling recover() to keep none. An interrupted import
  // may have left a copy under another file name, which the write below would not replace.
  if (const auto none = files.recover([](EntryId) { return false; }); !none) return none.error();
  storage::SnapshotFiles::Contents contents(**folder, name, *std::move(head));
  SnapshotMeta meta = first_snapshot(contents.meta(), Term{}, founders);
  // The snapshot must equal those that other nodes write, so only the caller gets the date.
  const Duration founding_date = std::exchange(meta.founding_date, {});
  const util::ProgressLog::Step step{"copying the backup", verified->bytes, "bytes"};
  auto written = files.write(meta, contents.head_records(), [&](std::size_t max) -> Result<Bytes> {
    progress.report(step, step.total - contents.remaining());
    if (contents.remaining() > 0) return contents.read(max);
    // Verify the backup again after copying it. If the backup changed meanwhile, the copy's freshly
    // computed checksum would not reveal that.
    const Result<SnapshotInfo> again = storage::verify_snapshot(**folder, name, progress);
    if (!again) return again.error();
    if (storage::is_same_file(*again, *verified)) return Bytes();
    return Error{Errc::corrupt, "backup " + path + " has changed while it was read"};
  });
  if (written) written->founding_date = founding_date;
  return written;
}

}  // namespace raft::node
