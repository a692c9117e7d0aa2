#include <libraft/offline.hpp>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <utility>

#include "legacy/folder_switch.hpp"
#include "legacy/old_log.hpp"
#include "node/data_directory.hpp"
#include "node/index_skip.hpp"
#include "replica/bootstrap/founding.hpp"
#include "replica/repair/survivor.hpp"
#include "storage/boot_mark.hpp"
#include "storage/log_store.hpp"
#include "storage/rocks/wal_tail.hpp"
#include "storage/snapshot_files.hpp"

namespace raft {
namespace {

constexpr std::size_t findings_of_a_log_max = 20;

/// Examines a data directory while its lock is held.
class Examination {
 public:
  Examination(const std::string& directory, MachineKind machine)
      : directory_(directory), machine_(machine) {}

  Result<std::optional<storage::Identity>> identity() const {
    const auto files = storage::PosixFiles::open_present(directory_);
    if (!files) return files.error();
    return storage::read_identity(**files);
  }

  /// Reports also an `identity` whose boot number does not fit the log's.
  void examine_data(const std::optional<storage::Identity>& identity) {
    std::map<GroupId, RecoveredLog> logs;
    examine_log(identity, logs);
    examine_snapshots(logs);
  }

  Inspection found;
  /// The groups on which no cluster can be founded. The others are not affected.
  std::map<GroupId, Error> unusable;
  /// Why the log could not be examined, although it may be sound.
  std::optional<Error> hindrance;

 private:
  void wrong(const Error& error) {
    found.findings.push_back(error.detail.empty() ? message(error.code) : error.detail);
  }

  void examine_log(const std::optional<storage::Identity>& identity,
                   std::map<GroupId, RecoveredLog>& logs) {
    storage::RocksOptions options;
    options.folder = node::log_folder_in(directory_);
    options.read_only = true;
    if (legacy::is_switching(directory_)) {
      found.needs_conversion = true;
      return wrong({Errc::conflict,
                    "the conversion from release aa8bf2e (0.1.0-preview) was interrupted; no data "
                    "is lost, and the next start of the node completes it"});
    }
    if (!std::filesystem::exists(options.folder + "/CURRENT")) {
      return wrong({Errc::data_missing, "the log " + options.folder + " is missing"});
    }
    if (const auto checked = storage::find_torn_batch(options.folder); !checked) {
      wrong(checked.error());
    }
    const auto engine = storage::RocksEngine::open(options);
    if (!engine && engine.code() == Errc::busy) hindrance = engine.error();
    if (!engine) return wrong(engine.error());
    if (identity) {
      const auto checked = storage::check_boot(**engine, {identity->boot.value + 1});
      if (!checked) wrong(checked.error());
    }
    const auto groups = storage::find_groups(**engine);
    if (!groups) return wrong(groups.error());
    const legacy::OldLog log(**engine);
    found.needs_conversion = log.is_old().value_or(false);
    for (const GroupId group : *groups) {
      std::size_t findings = 0;
      logs[group] = storage::LogStore(log, group).examine([&](const Error& error) {
        wrong(error);
        return ++findings < findings_of_a_log_max;
      });
      tell(logs[group], found.groups[group]);
    }
  }

  static void tell(const RecoveredLog& log, GroupFiles& files) {
    files.term = log.hard_state.term;
    files.vote = log.hard_state.vote;
    files.commit = log.hard_state.commit;
    files.first = log.base.last.index.next();
    files.last = log.last;
    files.last_term = log.term_at(log.last).value_or(Term{});
    files.memberships = log.memberships;
    const LoggedMembership& first = log.base.membership;
    if (!first.membership->members.empty()) {
      files.memberships.insert(files.memberships.begin(), first);
    }
  }

  void examine_marks(const storage::SnapshotFiles& files, GroupId group) {
    const auto marks = files.marks();
    if (!marks) return wrong(marks.error());
    const replica::Survivor survivor = replica::judge_survivor(*marks, files);
    if (!survivor.is_usable) unusable.emplace(group, survivor.is_usable.error());
    if (!survivor.is_unused) unusable.emplace(group, survivor.is_unused.error());
    found.groups[group].doubt = survivor.doubt;
  }

  void examine_snapshots(const std::map<GroupId, RecoveredLog>& logs) {
    const auto files = storage::PosixFiles::open_present(node::snapshots_folder_in(directory_));
    const auto names = files ? (*files)->list() : files.error();
    for (const std::string& name : names ? *names : std::vector<std::string>{}) {
      const auto parsed = storage::parse_snapshot_name(name);
      if (!parsed || parsed->kind != storage::SnapshotName::Kind::complete) continue;
      const Result<SnapshotInfo> info = storage::verify_snapshot(**files, name);
      if (!info) {
        wrong(info.error());
        continue;
      }
      found.groups[parsed->group].snapshots.push_back({(*files)->path_of(name), info->meta.last,
                                                       info->bytes,
                                                       info->meta.membership.membership->version});
    }
    for (const auto& [group, log] : logs) {
      if (names) examine_marks(storage::SnapshotFiles(**files, group), group);
    }
    if (machine_ == MachineKind::is_durable) return;
    for (const auto& [group, log] : logs) {
      if (log.base.last.index == Index{}) continue;
      if (!names) return wrong(names.error());
      const auto belongs = [&log = log](EntryId last) {
        return log.term_at(last.index) == last.term;
      };
      const auto newest =
          storage::SnapshotFiles(**files, group).newest(belongs, log.base.last.index);
      if (!newest) wrong(newest.error());
    }
  }

  const std::string directory_;
  const MachineKind machine_;
};

/// The member as the newest membership that names it has it. Null: none does.
const Member* find_member(const std::map<GroupId, GroupFiles>& groups, NodeId id) {
  const Member* found = nullptr;
  for (const auto& [group, files] : groups) {
    for (const LoggedMembership& logged : files.memberships) {
      if (const Member* member = logged.membership->find(id)) found = member;
    }
  }
  return found;
}

/// Makes the next start of each group skip indexes. That needs the group's state machine.
Result<void> mark_recovered(const storage::OpenFolder& directory,
                            const std::map<GroupId, GroupFiles>& groups) {
  const auto snapshots = directory.make_within("snapshots");
  const auto folder = snapshots ? storage::PosixFiles::open(*snapshots) : snapshots.error();
  if (!folder) return folder.error();
  for (const auto& [id, group] : groups) {
    if (group.last == Index{}) continue;
    storage::SnapshotFiles files(**folder, id);
    if (auto marked = files.set_mark(storage::StateMark::recovered, true); !marked) return marked;
  }
  return {};
}

/// The operator has chosen this state, so the new cluster begins without a doubt.
Result<void> trust_state(const std::string& directory, GroupId group) {
  const auto folder = storage::PosixFiles::open_present(node::snapshots_folder_in(directory));
  if (!folder) return folder.error();
  storage::SnapshotFiles files(**folder, group);
  const auto marks = files.marks();
  if (!marks) return marks.error();
  const auto changes =
      replica::mark_changes(replica::standing_of(*marks), replica::StateStanding::trusted);
  for (const replica::MarkChange change : changes) {
    if (auto changed = files.set_mark(change.mark, change.is_set); !changed) return changed;
  }
  return {};
}

std::string plural(std::uint64_t count, const std::string& thing) {
  return std::to_string(count) + " " + thing + (count == 1 ? "" : "s");
}

std::string describe(GroupId id, const GroupFiles& group) {
  std::string text = "group " + to_string(id) + ": term " + to_string(group.term);
  if (group.vote) text += ", vote for node " + to_string(group.vote);
  text += group.last < group.first
              ? ", no entries behind " + to_string(group.last)
              : ", entries " + to_string(group.first) + " to " + to_string(group.last);
  text += ", committed at least up to " + to_string(group.commit) + "\n";
  text += "  last entry: term " + to_string(group.last_term) + ", index " + to_string(group.last) +
          "\n";
  if (!group.doubt.empty()) text += "  in doubt: " + group.doubt + "\n";
  // The last one that is known to be committed, and those that may follow it.
  Index settled;
  for (const LoggedMembership& logged : group.memberships) {
    if (logged.index <= group.commit) settled = logged.index;
  }
  for (const LoggedMembership& logged : group.memberships) {
    if (logged.index < settled) continue;
    text += "  members since entry " + to_string(logged.index) + ": " +
            to_string(*logged.membership) + " (" + replica::list_of(logged.membership->members) +
            ")\n";
  }
  if (!group.memberships.empty()) {
    text += "  cluster version " + to_string(group.memberships.back().membership->version) + "\n";
  }
  for (const SnapshotFile& file : group.snapshots) {
    text += "  snapshot up to " + to_string(file.last) + ", " + plural(file.bytes, "byte") + ": " +
            file.path + "\n";
  }
  return text;
}

}  // namespace

Result<Inspection> inspect(const std::string& directory, MachineKind machine) {
  const auto lock = storage::DirectoryLock::share(directory);
  if (!lock) return lock.error();
  Examination examination(directory, machine);
  const auto read = examination.identity();
  const auto identity = read ? *read : std::nullopt;
  Inspection& found = examination.found;
  if (identity) {
    found.identity = NodeIdentity{identity->node, identity->instance,         identity->cluster,
                                  identity->boot, !identity->joining.empty(), {}};
  } else {
    found.findings.push_back(read ? "the identity file " + directory + "/identity is missing"
                                  : read.error().detail);
  }
  examination.examine_data(identity);
  if (examination.hindrance) return *examination.hindrance;
  for (const auto& [group, why] : examination.unusable) found.findings.push_back(why.detail);
  return std::move(found);
}

std::string to_string(const Inspection& inspection) {
  std::string text;
  if (const auto& own = inspection.identity) {
    text += "node " + to_string(own->id) + ", instance " + to_string(own->instance) +
            (own->cluster ? ", cluster " + to_string(own->cluster) : ", of no cluster yet") +
            (own->joining ? ", joining" : "") + ", started " + plural(own->boot.value, "time") +
            "\n";
  }
  for (const auto& [id, group] : inspection.groups) text += describe(id, group);
  if (inspection.needs_conversion)
    text += "written by release aa8bf2e (0.1.0-preview); the next start converts it\n";
  if (std::ranges::any_of(inspection.groups,
                          [](const auto& item) { return !item.second.doubt.empty(); })) {
    text +=
        "to recover, choose the survivor with the highest last entry, by term and then by index; "
        "of equal ones, one that is not in doubt\n";
  }
  for (const std::string& finding : inspection.findings) text += "wrong: " + finding + "\n";
  if (inspection.findings.empty()) text += "nothing is wrong\n";
  return text;
}

Result<ClusterId> recover(const std::string& directory, NodeId node, MachineKind machine) {
  // acquire() would create a missing directory.
  if (const auto present = storage::DirectoryLock::share(directory); !present) {
    return present.error();
  }
  const auto folder = storage::OpenFolder::open(directory);
  const auto lock = folder ? storage::DirectoryLock::acquire(*folder) : folder.error();
  if (!lock) return lock.error();
  Examination examination(directory, machine);
  const auto read = examination.identity();
  if (!read && read.code() != Errc::corrupt) return read.error();
  std::optional<storage::Identity> identity = read ? *read : std::nullopt;
  if (identity && identity->node != node) {
    return Error{Errc::id_taken, directory + " belongs to node " + to_string(identity->node) +
                                     ", not to node " + to_string(node)};
  }
  examination.examine_data(identity);
  if (examination.hindrance) return *examination.hindrance;
  if (!examination.found.findings.empty()) {
    return Error{Errc::corrupt, examination.found.findings.front()};
  }
  // Only the program that owns the directory knows whether its commands need converting too.
  if (examination.found.needs_conversion) {
    return Error{Errc::conflict,
                 directory +
                     " was written by release aa8bf2e (0.1.0-preview): first start the node "
                     "once, or call legacy::convert(), which converts it"};
  }
  const std::map<GroupId, GroupFiles>& groups = examination.found.groups;
  if (!groups.empty() && examination.unusable.size() == groups.size()) {
    return examination.unusable.begin()->second;
  }
  const Member* const named = find_member(groups, node);
  if (named == nullptr) {
    return Error{Errc::conflict, "no membership in " + directory + " names node " +
                                     to_string(node) + ": it has nothing to begin with"};
  }

  storage::RocksOptions options;
  options.folder = node::log_folder_in(directory);
  const auto engine = storage::RocksEngine::open(options);
  if (!engine) return engine.error();
  if (const auto checked = folder->check_path(); !checked) return checked.error();
  if (!identity) {
    const auto boot = storage::last_boot(**engine);
    if (!boot) return boot.error();
    identity = storage::Identity{node, named->instance, {}, *boot, {}};
  }
  Member self = *named;
  self.instance = identity->instance;
  const std::uint64_t high = node::random_number();
  const ClusterId cluster{high, node::random_number()};
  storage::KvBatch batch;
  storage::stage_cluster(cluster, batch);
  for (const auto& [group, files] : groups) {
    storage::LogStore store(**engine, group);
    Result<RecoveredLog> log = store.recover();
    if (!log) return log.error();
    Term& term = log->hard_state.term;
    term = node::term_after_skip(term, std::chrono::system_clock::now());
    if (log->last > Index{}) store.stage(replica::founding_work(*log, node, {self}), batch);
  }
  // The marks come first, so that no crash leaves a new cluster without them.
  if (const auto marked = mark_recovered(*folder, groups); !marked) return marked.error();
  if (const auto written = (*engine)->write(batch, true); !written) return written.error();

  // The next start would repair an old identity, but not a missing one.
  identity->cluster = cluster;
  identity->joining.clear();
  const auto files = storage::PosixFiles::open(*folder);
  if (!files) return files.error();
  if (const auto written = storage::write_identity(**files, *identity); !written) {
    return written.error();
  }
  for (const auto& [id, group] : groups) {
    if (group.doubt.empty()) continue;
    const auto trusted = folder->shown(trust_state(folder->pinned(), id));
    if (!trusted) return trusted.error();
  }
  return cluster;
}

Result<SnapshotFile> verify_backup(const std::string& path) {
  const auto folder = storage::PosixFiles::open_around(path);
  if (!folder) return folder.error();
  const auto info = storage::verify_snapshot(**folder, std::filesystem::path(path).filename());
  if (!info) return info.error();
  return SnapshotFile{path, info->meta.last, info->bytes,
                      info->meta.membership.membership->version};
}

}  // namespace raft
