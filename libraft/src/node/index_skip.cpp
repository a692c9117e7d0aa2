#include "node/index_skip.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <libraft/offline.hpp>
#include "node/data_directory.hpp"
#include "replica/founding.hpp"
#include "replica/machine.hpp"
#include "storage/log_store.hpp"

namespace raft::node {
namespace {

constexpr std::size_t copied_at_once = std::size_t{1} << 20;

/// The state at a skipped index. Its file counts once a log begins after it.
SnapshotMeta skipped(SnapshotMeta meta) {
  meta.last.index = index_after_skip(meta.last.index, std::chrono::system_clock::now());
  return meta;
}

/// Brings the machine to an entry of the log or to its base, as a start does.
Result<void> load_machine(replica::Machine& machine, const RecoveredLog& log,
                          storage::SnapshotFiles& files) {
  if (auto loaded = machine.load(); !loaded) return loaded;
  const auto belongs = [&log](EntryId last) { return log.term_at(last.index) == last.term; };
  if (machine.is_durable() && machine.applied().last.index >= log.base.last.index) return {};
  const auto newest = files.recover(belongs, log.base.last.index);
  if (!newest) return newest.error();
  if (!newest->has_value()) return {};
  auto contents = files.open(**newest);
  if (!contents) return contents.error();
  return machine.restore(contents->meta(), contents->head_records(), *contents);
}

/// Refuses a store that has applied other entries: its snapshot would hide that from later starts.
Result<void> check_applied(const SnapshotMeta& applied, const RecoveredLog& log,
                           const storage::LogStore& store) {
  const Index index = applied.last.index;
  if (index == Index{}) return {};
  const auto entries = store.read(index, index, 0);
  if (!entries) return entries.error();
  const bool has_time = entries->empty() || entries->front()->time == applied.time;
  if (log.term_at(index) == applied.last.term && has_time) return {};
  return Error{Errc::conflict, "the state machine's store has applied another entry at index " +
                                   to_string(index) + " than this log has"};
}

Result<void> apply_rest(replica::Machine& machine, const storage::LogStore& store, Index last) {
  // Few at a time, since each reply may be large.
  constexpr std::uint64_t entries_at_once = 64;
  while (machine.applied().last.index < last) {
    const Index first = machine.applied().last.index.next();
    const auto entries =
        store.read(first, std::min(last, Index{first.value + entries_at_once}), copied_at_once);
    if (!entries) return entries.error();
    if (entries->empty()) return Error{Errc::corrupt, "the log lacks entry " + to_string(first)};
    if (const auto applied = machine.apply(*entries); !applied) return applied.error();
  }
  return {};
}

Result<Index> skip_log(storage::KvEngine& engine, GroupId group, storage::SnapshotFiles& files,
                       StateMachine& state, NodeId self) {
  storage::LogStore store(engine, group);
  const Result<RecoveredLog> log = store.recover();
  if (!log) return log.error();
  // Only in a group of one is every entry certain to be committed.
  const Membership& membership =
      *(log->memberships.empty() ? log->base.membership : log->memberships.back()).membership;
  if (membership.members.size() != 1 || !membership.is_voter(self)) {
    return Error{Errc::conflict, "node " + to_string(self) + " is not the only member of group " +
                                     to_string(group) + ": recover it first"};
  }
  replica::Machine machine(state);
  Result<void> done = load_machine(machine, *log, files);
  if (done) done = check_applied(machine.applied(), *log, store);
  if (done) done = apply_rest(machine, store, log->last);
  if (!done) return done.error();
  Result<replica::Capture> capture = machine.capture();
  if (!capture) return capture.error();
  const Result<SnapshotMeta> base =
      files.write(skipped(capture->meta), capture->records,
                  [&](std::size_t max) { return capture->read(max); });
  if (!base) return base.error();
  PersistWork work;
  work.base = *base;
  storage::KvBatch batch;
  store.stage(work, batch);
  if (const auto written = engine.write(batch, true); !written) return written.error();
  return base->last.index;
}

}  // namespace

Index index_after_skip(Index last, std::chrono::system_clock::time_point now) {
  constexpr std::uint64_t earliest_clock = std::uint64_t{1} << 50;  // In the year 2005.
  constexpr std::uint64_t fallback_distance = std::uint64_t{1} << 32;
  const auto since_1970 = std::chrono::floor<std::chrono::microseconds>(now.time_since_epoch());
  const auto clock = static_cast<std::uint64_t>(std::max<std::int64_t>(since_1970.count(), 0));
  const std::uint64_t least = clock <= std::max(last.value, earliest_clock)
                                  ? last.value + fallback_distance
                                  : std::max(clock, last.value + skipped_indexes_min);
  // A multiple, so that a machine can tell a skip from a long run of entries that it never saw.
  return {(least + skipped_indexes_min - 1) / skipped_indexes_min * skipped_indexes_min};
}

Result<SnapshotMeta> import_backup(const std::string& path, const std::vector<Member>& founders,
                                   storage::SnapshotFiles& files) {
  const auto folder = storage::PosixFiles::open_around(path);
  if (!folder) return folder.error();
  const std::string name = std::filesystem::path(path).filename();
  const Result<SnapshotInfo> verified = storage::verify_snapshot(**folder, name);
  if (!verified) return verified.error();
  Result<storage::SnapshotHead> head = storage::read_snapshot_head(**folder, name);
  if (!head) return head.error();
  // An interrupted attempt has left its copy under another name.
  if (const auto none = files.recover([](EntryId) { return false; }); !none) return none.error();
  storage::SnapshotFiles::Contents contents(**folder, name, *std::move(head));
  const SnapshotMeta meta = replica::with_founders(skipped(contents.meta()), founders);
  return files.write(meta, contents.head_records(), [&](std::size_t max) -> Result<Bytes> {
    if (contents.remaining() > 0) return contents.read(max);
    // The copy gets a checksum of its own, which must not vouch for a file that has changed.
    const Result<SnapshotInfo> again = storage::verify_snapshot(**folder, name);
    if (!again) return again.error();
    if (storage::is_same_file(*again, *verified)) return Bytes();
    return Error{Errc::corrupt, "backup " + path + " has changed while it was read"};
  });
}

}  // namespace raft::node

namespace raft {

Result<Index> skip_indexes(const std::string& directory, StateMachine& machine, GroupId group) {
  const auto folder = storage::PosixFiles::open_present(directory);
  if (!folder) return folder.error();
  const auto lock = storage::DirectoryLock::acquire(directory);
  if (!lock) return lock.error();
  const auto identity = storage::read_identity(**folder);
  if (!identity) return identity.error();
  storage::RocksOptions options;
  options.folder = node::log_folder_in(directory);
  if (!identity->has_value() || !std::filesystem::exists(options.folder + "/CURRENT")) {
    return Error{Errc::data_missing, directory + " lacks the identity or the log of a node"};
  }
  const auto engine = storage::RocksEngine::open(options);
  if (!engine) return engine.error();
  const auto snapshots = storage::PosixFiles::open(node::snapshots_folder_in(directory));
  if (!snapshots) return snapshots.error();
  storage::SnapshotFiles files(**snapshots, group);
  return node::skip_log(**engine, group, files, machine, (*identity)->node);
}

}  // namespace raft
