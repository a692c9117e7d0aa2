#include "storage/rocks/sync_watch.hpp"

#include <string>
#include <utility>

#include <rocksdb/file_system.h>

namespace raft::storage {
namespace {

// Distinguishes errors of a sync from those of a write: both may say "no space", but after a failed
// sync earlier data may be lost. Also keeps RocksDB from recovering by itself: it would try every
// five seconds and refuse all calls meanwhile.
class ErrorWatch final : public rocksdb::EventListener {
 public:
  explicit ErrorWatch(std::atomic<bool>& sync_failed) : sync_failed_(sync_failed) {}

  bool ShouldBeNotifiedOnFileIO() override { return true; }

  void OnIOError(const rocksdb::IOErrorInfo& info) override {
    if (info.operation == rocksdb::FileOperationType::kSync ||
        info.operation == rocksdb::FileOperationType::kFsync ||
        info.operation == rocksdb::FileOperationType::kRangeSync) {
      sync_failed_ = true;
    }
  }

  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status,
                            bool* automatic) override {
    *automatic = false;
  }

 private:
  std::atomic<bool>& sync_failed_;
};

class SyncWatch final : public rocksdb::EventListener {
 public:
  explicit SyncWatch(SyncedEndsWriter& writer) : ends(writer) {}

  bool ShouldBeNotifiedOnFileIO() override { return true; }

  void OnFileWriteFinish(const rocksdb::FileOperationInfo& info) override {
    if (info.status.ok()) ends.appended(info.path, info.length);
  }
  void OnFileSyncFinish(const rocksdb::FileOperationInfo& info) override {
    if (info.status.ok()) ends.synced(info.path);
  }

  SyncedEndsWriter& ends;
};

// Tells `ends` when a new CURRENT is durable, for which RocksDB has no event.
class CurrentWatch final : public rocksdb::EnvWrapper {
 public:
  CurrentWatch(rocksdb::Env* env, SyncedEndsWriter& ends) : EnvWrapper(env) {
    file_system_ = std::make_shared<Files>(env->GetFileSystem(), ends);
  }

 private:
  struct Folder final : rocksdb::FSDirectoryWrapper {
    Folder(std::unique_ptr<rocksdb::FSDirectory> folder, SyncedEndsWriter& writer)
        : FSDirectoryWrapper(std::move(folder)), ends(writer) {}
    rocksdb::IOStatus FsyncWithDirOptions(const rocksdb::IOOptions& options,
                                          rocksdb::IODebugContext* context,
                                          const rocksdb::DirFsyncOptions& reason) override {
      rocksdb::IOStatus status = FSDirectoryWrapper::FsyncWithDirOptions(options, context, reason);
      if (status.ok() && reason.renamed_new_name.ends_with("/CURRENT")) ends.changed_manifest();
      return status;
    }
    SyncedEndsWriter& ends;
  };

  struct Files final : rocksdb::FileSystemWrapper {
    Files(const std::shared_ptr<rocksdb::FileSystem>& files, SyncedEndsWriter& writer)
        : FileSystemWrapper(files), ends(writer) {}
    const char* Name() const override { return "CurrentWatch"; }
    rocksdb::IOStatus NewDirectory(const std::string& path, const rocksdb::IOOptions& options,
                                   std::unique_ptr<rocksdb::FSDirectory>* folder,
                                   rocksdb::IODebugContext* context) override {
      rocksdb::IOStatus status = target()->NewDirectory(path, options, folder, context);
      if (status.ok()) *folder = std::make_unique<Folder>(std::move(*folder), ends);
      return status;
    }
    SyncedEndsWriter& ends;
  };
};

}  // namespace

std::shared_ptr<rocksdb::EventListener> make_error_watch(std::atomic<bool>& sync_failed) {
  return std::make_shared<ErrorWatch>(sync_failed);
}

std::shared_ptr<rocksdb::EventListener> make_sync_watch(SyncedEndsWriter& ends) {
  return std::make_shared<SyncWatch>(ends);
}

std::unique_ptr<rocksdb::Env> make_current_watch(rocksdb::Env* env, SyncedEndsWriter& ends) {
  return std::make_unique<CurrentWatch>(env, ends);
}

}  // namespace raft::storage
