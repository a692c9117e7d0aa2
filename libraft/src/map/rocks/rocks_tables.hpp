// Lets a thread read RocksDB's tables without waiting for the disk, if the kernel has their pages.
#pragma once

#include <functional>
#include <memory>

#include <rocksdb/file_system.h>

namespace raft::storage {

/// RocksDB's own tables hide their descriptors. So files() opens each table itself, once, and reads
/// it either with pread() or, during without_waiting(), with RWF_NOWAIT. Any thread.
class PageCacheReads {
 public:
  PageCacheReads();

  /// The file system on which to open the database.
  std::shared_ptr<rocksdb::FileSystem> files() const;

  /// Calls `look_up`, during which this thread opens no table, and reads only small blocks that the
  /// page cache holds. Returns false if a read was refused. Discard the look-up's result then,
  /// because RocksDB ignores some failed reads.
  static bool without_waiting(const std::function<void()>& look_up);

  /// Whether to try a look-up that is not limited to the block cache. False if the file system
  /// lacks RWF_NOWAIT. Also false while another thread may be opening a table: RocksDB holds a
  /// mutex then, for which such a look-up would wait.
  bool is_available() const;

 private:
  struct State;
  class Table;
  class Files;

  std::shared_ptr<State> state_;
};

}  // namespace raft::storage
