// Converts the log, snapshots and store of a 0.1.0-preview data directory to the formats of 0.1.0.
// The new files are built in temporary work folders, and then replace the old files.
//
// A snapshot holds libraft's metadata records besides the state machine's data. In these records,
// only the replies cached in client sessions need conversion. The records have this layout:
//
// records of a snapshot := count:u32 ( key:bytes value:bytes )*
// key of a session      := "session/" client
// value of a session    := last_heard:u64 highest:u64 count:u32 ( sequence:u64 reply:bytes )*
#include "legacy/conversion.hpp"

#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include <libraft/bytes.hpp>
#include "legacy/folder_switch.hpp"
#include "legacy/old_log.hpp"
#include "storage/boot_mark.hpp"
#include "storage/keys.hpp"
#include "storage/log_store.hpp"
#include "storage/rocks/directory_lock.hpp"
#include "storage/rocks/posix_files.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::legacy {
namespace {

constexpr std::size_t batch_bytes = std::size_t{4} << 20;
constexpr std::size_t snapshot_start_bytes = 16;

Error within(const std::string& place, const Error& error) {
  return {error.code, place + ": " + (error.detail.empty() ? message(error.code) : error.detail),
          error.cause};
}

bool has_path(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::exists(path, ignored);
}

/// Returns the first bytes of the state machine's data in any snapshot file with a readable header.
std::optional<Bytes> find_snapshot_start(const storage::FileSystem& files) {
  const Result<std::vector<std::string>> names = files.list();
  if (!names) return std::nullopt;
  for (const std::string& name : *names) {
    const auto parsed = storage::parse_snapshot_name(name);
    if (!parsed || parsed->kind != storage::SnapshotName::Kind::complete) continue;
    const auto head = storage::read_snapshot_head(files, name);
    if (!head) continue;
    Result<Bytes> start = files.read(name, head->machine_begin, snapshot_start_bytes);
    if (start) return *std::move(start);
  }
  return std::nullopt;
}

Result<Bytes> convert_records(BytesView old, const Converter& converter) {
  Bytes records;
  util::Writer out(records);
  util::Reader in(old);
  std::uint32_t left = in.u32();
  for (out.u32(left); left > 0 && in.ok(); --left) {
    MetaRecord record{Bytes(in.bytes()), Bytes(in.bytes())};
    if (const auto converted = convert(record, converter); !converted) return converted.error();
    out.bytes(record.key);
    out.bytes(record.value.value_or(Bytes()));
  }
  if (!in.done()) return Error{Errc::corrupt, "its records cannot be decoded"};
  return records;
}

/// Writes the converted files of a directory into work folders. It checks the old files in the same
/// way as a starting node does.
class Conversion {
 public:
  Conversion(std::string directory, const OldLog& old_log, storage::FileSystem& old_snapshots,
             const Converter* converter)
      : directory_(std::move(directory)),
        old_log_(old_log),
        old_snapshots_(old_snapshots),
        converter_(converter) {}

  Result<void> build(storage::RocksOptions options) {
    const Result<std::string> log_folder = make_work_folder(directory_ + "/log");
    if (!log_folder) return log_folder.error();
    options.folder = *log_folder;
    options.opened.reset();
    auto log = storage::RocksEngine::open(options);
    if (!log) return log.error();
    new_log_ = *std::move(log);
    if (converter_ != nullptr) {
      if (auto opened = open_new_snapshots(); !opened) return opened;
      if (auto converted = convert_store(); !converted) return converted;
    }
    const Result<std::vector<GroupId>> groups = storage::find_groups(old_log_);
    if (!groups) return groups.error();
    for (const GroupId group : *groups) {
      if (auto converted = convert_group(group); !converted) return converted;
    }
    if (auto copied = copy_value(storage::boot_mark_key()); !copied) return copied;
    return copy_value(storage::cluster_key());
  }

 private:
  Result<void> open_new_snapshots() {
    const Result<std::string> folder = make_work_folder(directory_ + "/snapshots");
    if (!folder) return folder.error();
    auto files = storage::PosixFiles::open_present(*folder);
    if (!files) return files.error();
    new_snapshots_ = *std::move(files);
    return {};
  }

  Result<void> convert_store() {
    const std::string old_folder = directory_ + "/" + converter_->store_name();
    if (!has_path(old_folder)) return {};
    const Result<std::string> new_folder = make_work_folder(old_folder);
    if (!new_folder) return new_folder.error();
    const Result<Index> applied = converter_->store(old_folder, *new_folder);
    if (!applied) return applied.error();
    stored_ = *applied;
    return {};
  }

  Result<void> convert_group(GroupId group) {
    storage::LogStore old_store(old_log_, group);
    const Result<RecoveredLog> log = old_store.recover();
    if (!log) return log.error();
    if (stored_ > log->last) {
      return Error{Errc::corrupt, "the state machine has applied " + to_string(stored_) +
                                      ", but the log ends at " + to_string(log->last)};
    }
    if (auto converted = convert_newest_snapshot(group, *log); !converted) return converted;

    storage::LogStore new_store(*new_log_, group);
    PersistWork work;
    work.hard_state = log->hard_state;
    if (log->base.last.index != Index{}) work.base = log->base;
    for (Index done = log->base.last.index;; work = {}) {
      auto entries = old_store.read(done.next(), log->last, batch_bytes);
      if (!entries) return entries.error();
      work.entries = *std::move(entries);
      if (auto converted = convert_commands(work.entries); !converted) return converted;
      storage::KvBatch batch;
      new_store.stage(work, batch);
      if (auto written = new_log_->write(batch, true); !written) return written;
      if (!work.entries.empty()) done = work.entries.back()->index;
      if (done == log->last) return {};
      if (work.entries.empty()) return Error{Errc::corrupt, "the log ends at " + to_string(done)};
    }
  }

  Result<void> convert_commands(std::vector<EntryPtr>& entries) const {
    if (converter_ == nullptr) return {};
    for (EntryPtr& entry : entries) {
      if (entry->command() == nullptr) continue;
      Result<Bytes> bytes = converter_->command(entry->command()->bytes);
      if (!bytes) return within("entry " + to_string(entry->index), bytes.error());
      auto converted = std::make_shared<Entry>(*entry);
      std::get<Command>(converted->body).bytes = *std::move(bytes);
      entry = std::move(converted);
    }
    return {};
  }

  /// Converts the newest snapshot. Older ones are skipped, because the node removes them at
  /// startup.
  ///
  /// A missing snapshot is an error if the store's applied index (`stored_`) is before the start of
  /// the log. Only a converter can read that index. So if `converter_` is null, a missing snapshot
  /// is accepted, and an existing one is only verified.
  Result<void> convert_newest_snapshot(GroupId group, const RecoveredLog& log) {
    const storage::SnapshotFiles old_files(old_snapshots_, group);
    const bool is_needed = converter_ != nullptr && stored_ < log.base.last.index;
    const auto newest =
        old_files.newest([&](EntryId last) { return log.term_at(last.index) == last.term; },
                         is_needed ? log.base.last.index : Index{});
    if (!newest) return newest.error();
    const std::optional<EntryId>& last = *newest;
    if (!last) return {};
    const std::string name = storage::snapshot_name(group, *last);
    const Result<SnapshotInfo> info = storage::verify_snapshot(old_snapshots_, name);
    if (!info) return info.error();
    if (converter_ == nullptr) return {};
    auto contents = old_files.open(*info);
    if (!contents) return contents.error();
    const Result<void> converted = convert_snapshot(group, *contents);
    return converted ? converted : within(old_snapshots_.path_of(name), converted.error());
  }

  Result<void> convert_snapshot(GroupId group, storage::SnapshotFiles::Contents& old) {
    const Result<Bytes> records = convert_records(old.head_records(), *converter_);
    if (!records) return records.error();
    const auto writer = storage::SnapshotFiles(*new_snapshots_, group).begin(old.meta(), *records);
    if (!writer) return writer.error();
    const auto append = [&](BytesView bytes) { return (*writer)->append(bytes); };
    if (auto converted = converter_->snapshot(old, append); !converted) return converted;
    const Result<SnapshotInfo> finished = (*writer)->finish();
    return finished ? Result<void>{} : finished.error();
  }

  Result<void> copy_value(const Bytes& key) {
    const Result<std::optional<Bytes>> found = old_log_.get(key);
    if (!found) return found.error();
    storage::KvBatch batch;
    if (const std::optional<Bytes>& value = *found) batch.put(key, *value);
    return new_log_->write(batch, true);
  }

  const std::string directory_;
  const OldLog& old_log_;
  storage::FileSystem& old_snapshots_;
  const Converter* const converter_;
  std::unique_ptr<storage::RocksEngine> new_log_;
  std::unique_ptr<storage::PosixFiles> new_snapshots_;
  Index stored_;  ///< The last applied index in the store of a durable state machine.
};

Error not_converted(const std::string& directory, const Error& why) {
  Error error =
      within("cannot convert " + directory + " from release aa8bf2e (0.1.0-preview)", why);
  error.detail += "; the old data is left in place";
  if (why.code == Errc::storage_full) error.detail += ", and a second copy of it needs room";
  return error;
}

}  // namespace

Result<std::unique_ptr<storage::RocksEngine>> open_converted(const std::string& directory,
                                                             const storage::RocksOptions& options,
                                                             const Converter* converter,
                                                             std::optional<BootNumber> boot) {
  auto engine = storage::RocksEngine::open(options);
  if (!engine) return engine;
  Result<void> built;
  {
    const auto snapshots = storage::PosixFiles::open_present(directory + "/snapshots");
    if (!snapshots) return snapshots.error();
    const OldLog old_log(**engine);
    std::optional<bool> is_old = old_log.is_old();
    if (!is_old && converter != nullptr) {
      is_old = converter->is_old(directory, find_snapshot_start(**snapshots));
    }
    if (!is_old.value_or(false)) return engine;
    RAFT_LOG(options.log, warning,
             "converting " + directory + " from release aa8bf2e (0.1.0-preview)");
    if (boot) built = storage::check_boot(old_log, *boot);
    if (built) built = Conversion(directory, old_log, **snapshots, converter).build(options);
  }
  engine->reset();
  if (!built) {
    // Removes the work folders. If that fails, the next start removes them.
    static_cast<void>(settle_switch(directory));
    return not_converted(directory, built.error());
  }
  Result<void> switched = decide_switch(directory);
  if (switched) switched = settle_switch(directory);
  if (!switched) {
    return within("the next start goes on with converting " + directory, switched.error());
  }
  RAFT_LOG(options.log, warning,
           "converted " + directory + "; 0.1.0-preview cannot open it any more");
  return storage::RocksEngine::open(options);
}

Result<void> convert(const std::string& directory, const Converter* converter, const LogSink& log) {
  storage::RocksOptions options;
  options.folder = directory + "/log";
  if (log) options.log = util::Log(log, LogLevel::warning).named("storage");
  if (!has_path(options.folder)) return {};
  const auto lock = storage::DirectoryLock::acquire(directory);
  if (!lock) return lock.error();
  if (auto settled = settle_switch(directory); !settled) return settled;
  // Without CURRENT there is no log to convert, and opening the database would create an empty one.
  if (!has_path(options.folder + "/CURRENT")) return {};
  if (auto made = storage::make_private_folder(directory + "/snapshots"); !made) return made;
  const auto engine = open_converted(directory, options, converter, std::nullopt);
  return engine ? Result<void>{} : engine.error();
}

Result<void> convert(MetaRecord& record, const Converter& converter) {
  if (!record.key.starts_with("session/") || !record.value) return {};
  util::Reader in(*record.value);
  Bytes value(in.take(2 * sizeof(std::uint64_t)));
  util::Writer out(value);
  std::uint32_t left = in.u32();
  for (out.u32(left); left > 0 && in.ok(); --left) {
    out.u64(in.u64());
    const Result<Bytes> reply = converter.reply(in.bytes());
    if (!reply) return within("a session", reply.error());
    out.bytes(*reply);
  }
  if (!in.done()) return Error{Errc::corrupt, "a session cannot be decoded"};
  record.value = std::move(value);
  return {};
}

Result<void> read_database(
    const std::string& folder,
    const std::function<Result<void>(BytesView key, BytesView value)>& visit) {
  storage::RocksOptions options;
  options.folder = folder;
  options.read_only = true;
  options.name = "database";
  const auto database = storage::RocksEngine::open(options);
  if (!database) return database.error();
  Result<void> visited;
  const auto scanned = (*database)->scan({"", "\xff", ""}, [&](BytesView key, BytesView value) {
    visited = visit(key, value);
    return visited.has_value();
  });
  return scanned ? visited : scanned.error();
}

}  // namespace raft::legacy
