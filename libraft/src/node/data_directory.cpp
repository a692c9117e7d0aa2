#include "node/data_directory.hpp"

#include <algorithm>
#include <filesystem>
#include <random>
#include <utility>

#include "legacy/conversion.hpp"
#include "legacy/folder_switch.hpp"
#include "node/copied_files.hpp"
#include "node/mounts.hpp"
#include "replica/host/copy_mark.hpp"
#include "replica/host/erasure.hpp"
#include "storage/boot_mark.hpp"
#include "storage/disk_space.hpp"
#include "util/ignored_files.hpp"
#include "util/rejoin_advice.hpp"

namespace raft::node {
namespace {

bool has_begun(const storage::Identity& own) { return own.cluster || !own.joining.empty(); }

// A mount point, or a link to another disk, exists before the first log does.
Result<bool> has_files(const storage::OpenFolder& folder) {
  const auto files = storage::PosixFiles::open_present(folder.pinned());
  const auto names = folder.shown(files ? (*files)->list() : files.error());
  if (!names) return names.error();
  return !std::ranges::all_of(*names, util::is_ignored_file);
}

// A node that has begun starts anyway: it would notice a missing disk by its missing files.
Result<void> check_disks_are_there(const NodeOptions& options) {
  if (const auto files = storage::PosixFiles::open_present(options.data_dir)) {
    const auto identity = storage::read_identity(**files);
    if (!identity || (*identity && has_begun(**identity))) return {};
  }
  std::vector<std::string> folders{options.data_dir, log_folder_in(options.data_dir),
                                   snapshots_folder_in(options.data_dir)};
  folders.insert(folders.end(), options.store_dirs.begin(), options.store_dirs.end());
  for (const std::string& folder : folders) {
    if (Result<void> mounted = check_mounted(folder); !mounted) return mounted;
  }
  return {};
}

}  // namespace

std::uint64_t random_number() {
  std::random_device device;
  const std::uint64_t high = device();
  return high << 32 | device();
}

std::string log_folder_in(const std::string& data_dir) { return data_dir + "/log"; }

std::string snapshots_folder_in(const std::string& data_dir) { return data_dir + "/snapshots"; }

DataDirectory::DataDirectory(storage::OpenFolder folder, storage::DirectoryLock lock,
                             std::unique_ptr<storage::PosixFiles> files)
    : folder_(std::move(folder)), lock_(std::move(lock)), files_(std::move(files)) {}

// A node that a full disk has stopped must be able to start again: it makes room by compacting its
// log.
Result<std::unique_ptr<DataDirectory>> DataDirectory::open(const NodeOptions& options,
                                                           const util::Log& log,
                                                           const legacy::Converter* converter) {
  if (const Result<void> there = check_disks_are_there(options); !there) return there.error();
  auto opened = try_to_open(options, log, converter);
  if (opened || opened.code() != Errc::storage_full) return opened;
  if (!storage::DiskSpace::give_up_reserve_of(log_folder_in(options.data_dir))) return opened;
  RAFT_LOG(log, warning, "gave up the reserve to start on a full disk: " + opened.error().detail);
  return try_to_open(options, log, converter);
}

Result<std::unique_ptr<DataDirectory>> DataDirectory::try_to_open(
    const NodeOptions& options, const util::Log& log, const legacy::Converter* converter) {
  const auto folder = storage::OpenFolder::make(options.data_dir);
  if (!folder) return folder.error();
  auto lock = storage::DirectoryLock::acquire(*folder);
  if (!lock) return lock.error();
  if (const auto settled = folder->shown(legacy::settle_switch(folder->pinned())); !settled)
    return settled.error();
  auto files = storage::PosixFiles::open(*folder);
  if (!files) return files.error();
  std::unique_ptr<DataDirectory> directory(
      new DataDirectory(*folder, *std::move(lock), *std::move(files)));
  if (const auto opened = directory->open_identity(options.id); !opened) return opened.error();
  if (const auto opened = directory->open_subfolders(); !opened) return opened.error();

  storage::RocksOptions rocks;
  rocks.folder = directory->log_folder().path();
  rocks.opened = directory->log_folder();
  rocks.block_cache = options.block_cache;
  rocks.write_buffer_manager = options.write_buffer_manager;
  rocks.log = folder->shown(log);
  auto engine = folder->shown(
      legacy::open_converted(folder->pinned(), rocks, converter, directory->identity()->boot));
  if (!engine) return engine.error();
  directory->engine_ = *std::move(engine);
  if (const auto checked = directory->notice_copy(options); !checked) return checked.error();
  if (const auto begun = directory->begin_life(); !begun) return begun.error();
  const Result<void> swept =
      replica::finish_erasures(*directory->engine_, *directory->snapshots_, *directory->identity());
  if (!swept) return swept.error();
  return directory;
}

Result<void> DataDirectory::open_identity(NodeId node) {
  const std::uint64_t high = random_number();
  const InstanceId fresh{high, random_number()};
  // The log that is judged here must be the one that is opened later.
  auto log = folder_.open_within("log");
  if (!log && log.code() != Errc::data_missing) return log.error();
  if (log) log_folder_ = std::make_unique<storage::OpenFolder>(*std::move(log));
  const Result<bool> has_log = log_folder_ ? has_files(*log_folder_) : false;
  if (!has_log) return has_log.error();
  auto identity = storage::IdentityFile::open(*files_, node, fresh, *has_log);
  if (!identity) return identity.error();
  const util::MutexLock lock(mutex_);
  identity_ = *std::move(identity);
  return check_log_is_there();
}

Result<void> DataDirectory::open_subfolders() {
  const auto snapshots = folder_.make_within("snapshots");
  auto files = snapshots ? storage::PosixFiles::open(*snapshots) : snapshots.error();
  if (!files) return files.error();
  snapshots_folder_ = std::make_unique<storage::OpenFolder>(*snapshots);
  snapshots_ = *std::move(files);
  // For a folder that exists too, since its name may be unsynced.
  auto log = folder_.make_within("log");
  if (!log) return log.error();
  if (!log_folder_) log_folder_ = std::make_unique<storage::OpenFolder>(*std::move(log));
  return {};
}

// The evidence of a copy is replaced only once the mark is on disk.
Result<void> DataDirectory::notice_copy(const NodeOptions& options) {
  if (is_copied_log(log_folder_->pinned())) {
    if (Result<void> marked = replica::CopyMark::set(*files_); !marked) return marked;
  }
  record_birth(log_folder_->pinned());
  return sync_if_copied(options.data_dir, options.store_dirs, identity()->boot == BootNumber{1});
}

Result<void> DataDirectory::check_paths() const {
  Result<void> checked = folder_.check_path();
  if (checked) checked = log_folder_->check_path();
  return checked ? snapshots_folder_->check_path() : checked;
}

// The log gets the new boot number first: it may know of a start that was cut off here, but the
// identity must not know of one that the log has lost.
Result<void> DataDirectory::begin_life() {
  const util::MutexLock lock(mutex_);
  const auto marked = storage::mark_boot(*engine_, identity_->identity()->boot);
  return marked ? identity_->begin_life(*engine_) : marked;
}

// A node that has founded or begun to join has a log. If it is gone, for example because its disk
// is not mounted, the node must not start anew under the same instance: it could vote twice in a
// term, or found its cluster again.
Result<void> DataDirectory::check_log_is_there() const {
  if (!has_begun(*identity_->identity())) return {};
  if (log_folder_ && std::filesystem::exists(log_folder_->pinned() + "/CURRENT")) return {};
  return Error{Errc::data_missing,
               "the log " + log_folder_in(folder_.path()) +
                   " is missing, although this node has run before; bring it back (is its "
                   "disk mounted?), or, " +
                   util::rejoin_advice};
}

std::shared_ptr<const storage::Identity> DataDirectory::identity() const {
  const util::MutexLock lock(mutex_);
  return identity_->identity();
}

// Readers of the identity do not wait for the disk meanwhile.
Result<void> DataDirectory::change_identity(const std::function<void(storage::Identity&)>& change) {
  const util::MutexLock one_at_a_time(changing_);
  storage::IdentityFile file = identity_file();
  storage::Identity changed = *file.identity();
  change(changed);
  if (changed == *file.identity() && !file.final_error()) return {};
  const Result<void> written = file.change(changed);
  const util::MutexLock lock(mutex_);
  identity_ = std::move(file);
  return written;
}

storage::IdentityFile DataDirectory::identity_file() const {
  const util::MutexLock lock(mutex_);
  return *identity_;
}

std::optional<Error> DataDirectory::final_error() const {
  const util::MutexLock lock(mutex_);
  return identity_->final_error();
}

}  // namespace raft::node
