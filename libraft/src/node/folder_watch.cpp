#include "node/folder_watch.hpp"

#include <chrono>
#include <utility>

#include <sys/stat.h>

namespace raft::node {
namespace {

constexpr Duration check_folders_every = std::chrono::milliseconds(100);

// A store may replace its own folder when it restores or heals. It then renames or deletes the old
// one, whereas a mount leaves that in place.
Result<void> follow_store(const std::string& path, std::optional<storage::OpenFolder>& known) {
  Result<void> checked = known ? known->check_path() : Result<void>{};
  if (known && checked) return {};
  if (known && known->is_in_place()) return checked;
  if (auto present = storage::OpenFolder::open(path)) known = *std::move(present);
  return {};
}

}  // namespace

FolderWatch::FolderWatch(boost::asio::thread_pool& workers, const DataDirectory& directory,
                         const std::vector<std::string>& store_dirs)
    : directory_(directory), timer_(workers) {
  for (const std::string& path : store_dirs) static_cast<void>(follow_store(path, stores_[path]));
}

void FolderWatch::start(std::function<bool(const Error&)> report) {
  report_ = std::move(report);
  schedule_check();
}

void FolderWatch::schedule_check() {
  timer_.expires_after(check_folders_every);
  timer_.async_wait([this](boost::system::error_code error) {
    if (error) return;
    if (const Result<void> checked = check(); checked || report_(checked.error())) schedule_check();
  });
}

Result<void> FolderWatch::check() {
  if (Result<void> checked = directory_.check_paths(); !checked) return checked;
  const util::MutexLock lock(mutex_);
  for (auto& [path, known] : stores_) {
    if (Result<void> checked = follow_store(path, known); !checked) return checked;
  }
  return check_identity();
}

// A running node rewrites only its cluster and its joins. A later boot number belongs to a copy of
// the directory that has run since. An earlier one may be a saved file that the operator put back.
// A file that is missing or cannot be read proves nothing.
Result<void> FolderWatch::check_identity() {
  const storage::OpenFolder& folder = directory_.folder();
  struct stat file {};
  if (::stat((folder.pinned() + "/identity").c_str(), &file) != 0 || !S_ISREG(file.st_mode))
    return {};
  const std::array<std::int64_t, 3> stamp{static_cast<std::int64_t>(file.st_ino),
                                          file.st_ctim.tv_sec, file.st_ctim.tv_nsec};
  if (stamp == checked_identity_) return {};
  const auto read = storage::read_identity(directory_.files());
  if (!read || !read->has_value()) return {};
  const storage::Identity& found = read->value();
  const auto own = directory_.identity();
  if (found.node == own->node && found.instance == own->instance && found.boot <= own->boot) {
    checked_identity_ = stamp;
    return {};
  }
  return Error{
      Errc::stopped,
      folder.path() +
          " now has the files of another data directory than the one that was "
          "opened; start the node again once they are complete, and copy only while it is stopped"};
}

}  // namespace raft::node
