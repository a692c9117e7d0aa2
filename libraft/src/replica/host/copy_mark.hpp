// The file `copied`, which marks a data directory as a copy until all its groups have caught up.
#pragma once

#include <set>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "replica/host/host.hpp"
#include "replica/ports.hpp"
#include "storage/file_system.hpp"
#include "storage/identity.hpp"
#include "storage/kv_engine.hpp"

namespace raft::replica {

/// Tells the replicas of a marked directory that they are copies, and lists in the file those that
/// have caught up. It removes the file after the last one. An operator who removes it vouches for
/// all groups. Used on the host's thread.
class CopyMark {
 public:
  static inline const std::string file_name = "copied";

  /// Marks the directory for all groups, durably. Errors: those of the files.
  static Result<void> set(storage::FileSystem& directory);

  CopyMark(storage::FileSystem& directory, Worker& worker, Host& host, util::Log log);

  /// Reads the mark, if there is one. Blocks. Errors: those of the disk.
  Result<void> open(const storage::KvEngine& engine, const storage::Identity& identity);
  /// The group has a replica, which has handled no event yet.
  void opened(GroupId group);
  void tick();

 private:
  Result<bool> is_on_disk() const;
  Result<bool> update_file(const std::vector<GroupId>& caught_up, bool is_last);
  void file_updated(const std::vector<GroupId>& caught_up, bool is_still_set);

  storage::FileSystem& directory_;
  Worker& worker_;
  Host& host_;
  const util::Log log_;
  bool is_set_ = false;
  bool is_updating_ = false;
  Instant update_at_{};
  std::set<GroupId> caught_up_;  ///< As the file says.
  std::set<GroupId> awaited_;    ///< The other groups that are stored, or have run.
};

}  // namespace raft::replica
