#include "map/rocks/map_files.hpp"

#include <cerrno>
#include <cstdint>
#include <string>
#include <utility>

#include "storage/posix.hpp"
#include "storage/rocks/rocks_common.hpp"

namespace raft::storage {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

// RocksDB repeats a flush or compaction by itself only after "no space" or an error that is marked
// as retryable. A quota or a lack of memory or descriptors would be fatal.
IOStatus marked(IOStatus status) {
  if (status.ok()) return status;
  const std::string text = status.ToString();
  if (storage_error(text).code != Errc::storage_full) return status;
  if (!status.IsNoSpace() && !names_error(status, EMFILE)) status = IOStatus::NoSpace(text);
  status.SetRetryable(true);
  return status;
}

// A failed sync may be a shortage here, unlike in the log: RocksDB abandons that table or manifest
// and writes a new one.
class PatientWritableFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;

  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                  IODebugContext* context) override {
    return marked(target()->Append(data, options, context));
  }
  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                  const rocksdb::DataVerificationInfo& info, IODebugContext* context) override {
    return marked(target()->Append(data, options, info, context));
  }
  IOStatus RangeSync(std::uint64_t offset, std::uint64_t bytes, const IOOptions& options,
                     IODebugContext* context) override {
    return marked(target()->RangeSync(offset, bytes, options, context));
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* context) override {
    return marked(target()->Sync(options, context));
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* context) override {
    return marked(target()->Fsync(options, context));
  }
  IOStatus Close(const IOOptions& options, IODebugContext* context) override {
    return marked(target()->Close(options, context));
  }
};

class PatientTable final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  using FSRandomAccessFileOwnerWrapper::FSRandomAccessFileOwnerWrapper;

  IOStatus Read(std::uint64_t offset, std::size_t bytes, const IOOptions& options,
                rocksdb::Slice* result, char* scratch, IODebugContext* context) const override {
    return marked(target()->Read(offset, bytes, options, result, scratch, context));
  }
};

class PatientFolder final : public rocksdb::FSDirectoryWrapper {
 public:
  using FSDirectoryWrapper::FSDirectoryWrapper;

  IOStatus Fsync(const IOOptions& options, IODebugContext* context) override {
    return marked(FSDirectoryWrapper::Fsync(options, context));
  }
  IOStatus FsyncWithDirOptions(const IOOptions& options, IODebugContext* context,
                               const rocksdb::DirFsyncOptions& reason) override {
    return marked(FSDirectoryWrapper::FsyncWithDirOptions(options, context, reason));
  }
};

// Marks the shortages of the calls that flushes, compactions and the manifest make.
class PatientFiles final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "PatientFiles"; }

  IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file,
                           IODebugContext* context) override {
    return wrap<PatientWritableFile>(target()->NewWritableFile(name, options, file, context), file);
  }
  IOStatus NewRandomAccessFile(const std::string& name, const rocksdb::FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                               IODebugContext* context) override {
    return wrap<PatientTable>(target()->NewRandomAccessFile(name, options, file, context), file);
  }
  IOStatus NewDirectory(const std::string& name, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* folder,
                        IODebugContext* context) override {
    return wrap<PatientFolder>(target()->NewDirectory(name, options, folder, context), folder);
  }
  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions& options,
                      IODebugContext* context) override {
    return marked(target()->RenameFile(from, to, options, context));
  }

 private:
  template <class Wrapper, class File>
  static IOStatus wrap(IOStatus opened, std::unique_ptr<File>* file) {
    if (opened.ok()) *file = std::make_unique<Wrapper>(std::move(*file));
    return marked(std::move(opened));
  }
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_retryable_shortages(
    const std::shared_ptr<rocksdb::FileSystem>& files) {
  return std::make_shared<PatientFiles>(files);
}

}  // namespace raft::storage
