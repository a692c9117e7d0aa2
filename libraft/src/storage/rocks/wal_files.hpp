// Lets RocksDB write its write-ahead log into blocks that the file has already.
#pragma once

#include <memory>
#include <string>

#include <rocksdb/file_system.h>

namespace raft::storage {

/// Writes zeros ahead of the log, so that a sync has to write data only. One that also has to write
/// the file's new size and blocks takes half as long again.
class WalFiles final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;

  const char* Name() const override { return "WalFiles"; }
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* context) override;
};

}  // namespace raft::storage
