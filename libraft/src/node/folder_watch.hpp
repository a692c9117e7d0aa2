// Notices that a path of the node has come to name another folder, as when a disk is mounted late,
// or that another node's files were copied into its folder.
#pragma once

#include <array>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include "node/data_directory.hpp"
#include "storage/rocks/open_folder.hpp"
#include "util/mutex.hpp"

namespace raft::node {

/// Watches the folders of a data directory and those of the stores. It runs on the workers, because
/// a look at a path may block.
class FolderWatch {
 public:
  FolderWatch(boost::asio::thread_pool& workers, const DataDirectory& directory,
              const std::vector<std::string>& store_dirs);

  /// From now on, calls `report` on a worker after each failed check(), until that returns false.
  /// Call it once.
  void start(std::function<bool(const Error&)> report);
  /// Errors as OpenFolder::check_path(). Any thread.
  Result<void> check() RAFT_EXCLUDES(mutex_);

 private:
  void schedule_check();
  Result<void> check_identity() RAFT_REQUIRES(mutex_);

  const DataDirectory& directory_;
  std::function<bool(const Error&)> report_;
  boost::asio::steady_timer timer_;
  util::Mutex mutex_;
  /// By their paths. Absent: the store has not made its folder yet.
  std::map<std::string, std::optional<storage::OpenFolder>> stores_ RAFT_GUARDED_BY(mutex_);
  /// The inode and the time of the last change of the identity file that was last found right.
  std::array<std::int64_t, 3> checked_identity_ RAFT_GUARDED_BY(mutex_){};
};

}  // namespace raft::node
