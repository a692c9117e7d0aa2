// A map on disk that meets a full disk, a quota or a lack of memory, and continues afterwards.
#include <cerrno>
#include <cstdint>
#include <functional>
#include <list>
#include <mutex>
#include <system_error>

#include "log_samples.hpp"
#include "map/rocks/map_database.hpp"
#include "temporary_folder.hpp"
#include "tests/support/wait_until.hpp"

namespace raft::map_shortage_cases {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

enum class Call : std::uint8_t { append, sync, close, read, sync_folder };

struct Fault {
  Call call = Call::append;
  std::string file;  ///< A part of its path.
  int error_number = 0;
};

/// Fails one call, with the status that RocksDB's own file system makes of the error.
class FailingOnce final : public rocksdb::FileSystemWrapper {
 public:
  FailingOnce() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "FailingOnce"; }

  void arm(const Fault& fault) {
    const std::lock_guard lock(mutex_);
    fault_ = fault;
  }
  bool is_armed() const {
    const std::lock_guard lock(mutex_);
    return fault_.error_number != 0;
  }

  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file,
                           IODebugContext* context) override {
    return wrap<Written>(target()->NewWritableFile(path, options, file, context), *file, path);
  }
  IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                               IODebugContext* context) override {
    return wrap<Table>(target()->NewRandomAccessFile(path, options, file, context), *file, path);
  }
  IOStatus NewDirectory(const std::string& path, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* folder,
                        IODebugContext* context) override {
    return wrap<Folder>(target()->NewDirectory(path, options, folder, context), *folder, path);
  }

 private:
  using Outcome = std::function<IOStatus(Call)>;

  struct Written final : rocksdb::FSWritableFileOwnerWrapper {
    using FSWritableFileOwnerWrapper::Append;
    using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;
    IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                    IODebugContext* context) override {
      const IOStatus status = outcome(Call::append);
      return status.ok() ? target()->Append(data, options, context) : status;
    }
    IOStatus Sync(const IOOptions&, IODebugContext*) override { return outcome(Call::sync); }
    IOStatus Close(const IOOptions& options, IODebugContext* context) override {
      const IOStatus status = target()->Close(options, context);
      return status.ok() ? outcome(Call::close) : status;
    }
    Outcome outcome;
  };
  struct Table final : rocksdb::FSRandomAccessFileOwnerWrapper {
    using FSRandomAccessFileOwnerWrapper::FSRandomAccessFileOwnerWrapper;
    IOStatus Read(std::uint64_t offset, std::size_t size, const IOOptions& options,
                  rocksdb::Slice* result, char* scratch, IODebugContext* context) const override {
      const IOStatus status = outcome(Call::read);
      return status.ok() ? target()->Read(offset, size, options, result, scratch, context) : status;
    }
    Outcome outcome;
  };
  struct Folder final : rocksdb::FSDirectoryWrapper {
    using FSDirectoryWrapper::FSDirectoryWrapper;
    IOStatus FsyncWithDirOptions(const IOOptions&, IODebugContext*,
                                 const rocksdb::DirFsyncOptions&) override {
      return outcome(Call::sync_folder);
    }
    Outcome outcome;
  };

  template <class Wrapper, class File>
  IOStatus wrap(IOStatus opened, std::unique_ptr<File>& file, const std::string& path) {
    if (!opened.ok()) return opened;
    auto wrapper = std::make_unique<Wrapper>(std::move(file));
    wrapper->outcome = [this, path](Call call) { return outcome_of(call, path); };
    file = std::move(wrapper);
    return opened;
  }

  IOStatus outcome_of(Call call, const std::string& path) {
    const std::lock_guard lock(mutex_);
    const bool is_due = call == fault_.call && path.find(fault_.file) != std::string::npos;
    const int number = is_due ? std::exchange(fault_.error_number, 0) : 0;
    if (number == 0) return IOStatus::OK();
    const std::string message = std::generic_category().message(number);
    return number == ENOSPC ? IOStatus::NoSpace(path, message) : IOStatus::IOError(path, message);
  }

  mutable std::mutex mutex_;
  Fault fault_;
};

struct Disk {
  // RocksDB pauses a thread for a second after each error. With enough threads the pauses overlap.
  Disk() { rocksdb::Env::Default()->IncBackgroundThreadsIfNeeded(8, rocksdb::Env::Priority::HIGH); }

  /// Overwrites the only key, and repeats the commit while it reports a shortage.
  void commit(std::uint64_t index) const {
    map->put("key", Bytes(10'000, 'x')).value();
    Result<void> committed;
    test_support::wait_until([&] {
      committed = map->commit({index}, {});
      return committed || committed.code() != Errc::storage_full;
    });
    check_done(committed);
  }
  void begin_failing_flush(const Fault& fault) const {
    commit(1);
    files->arm(fault);
    map->request_durable({1});
  }
  void await_recovery() const {
    test_support::wait_until([&] { return map->durable_index() >= Index{1}; });
    CHECK_FALSE(files->is_armed());
    commit(2);
  }
  Index durable_after_reopening() {
    map.reset();
    database.reset();
    return value_of(verify_disk_map(folder / "map"));
  }

  TemporaryFolder folder;
  std::shared_ptr<FailingOnce> files = std::make_shared<FailingOnce>();
  std::shared_ptr<storage::MapDatabase> database =
      value_of(storage::MapDatabase::open(folder / "map", {}, files));
  std::unique_ptr<DurableMap> map = value_of(storage::map_over(database));
};

void check_replacement_is_flushed(const Disk& disk) {
  check_done(disk.map->replace()->add("abandoned", Bytes(std::size_t{2} << 20, 'x')));
  const auto replacement = disk.map->replace();
  check_done(replacement->add("new", "value"));
  check_done(replacement->finish({100}, {}));
  CHECK(disk.map->durable_index() == Index{100});
  std::vector<Bytes> keys;
  check_done(disk.map->scan({}, [&](BytesView key, BytesView) {
    keys.emplace_back(key);
    return true;
  }));
  CHECK(keys == std::vector<Bytes>{"new"});
}

}  // namespace

// Would catch trust in DB::Flush(), which stops waiting once RocksDB 7.8 has met a full disk.
TEST_CASE("a map waits for its flushes after a full disk", "[storage][rocks][shortage]") {
  Disk restored;
  Disk closed;
  Disk compacted;
  Disk broken;
  const auto disks = {&restored, &closed, &compacted, &broken};
  for (const Disk* disk : disks) disk->begin_failing_flush({Call::append, ".sst", ENOSPC});
  for (const Disk* disk : disks) disk->await_recovery();

  check_replacement_is_flushed(restored);
  CHECK(closed.durable_after_reopening() == Index{2});

  broken.files->arm({Call::sync, ".sst", EIO});
  const Result<void> flushed = broken.database->flush();
  CHECK((!flushed && flushed.code() == Errc::storage_failed));

  compacted.map->request_compaction();
  test_support::wait_until([&] {
    return compacted.map->durable_index() >= Index{2} && compacted.database->tables().size() <= 1;
  });
}

// Would catch errors that RocksDB takes for fatal while the map reports a pause.
TEST_CASE("a flush is repeated after a quota or a lack of memory", "[storage][rocks][shortage]") {
  std::list<Disk> disks;
  for (const Fault& fault : {Fault{Call::append, ".sst", EDQUOT},
                             {Call::append, ".sst", ENOMEM},
                             {Call::sync, ".sst", EDQUOT},
                             {Call::close, ".sst", EDQUOT},
                             {Call::sync_folder, "", EDQUOT},
                             {Call::append, "MANIFEST", EDQUOT},
                             {Call::sync, "MANIFEST", ENOMEM}}) {
    disks.emplace_back().begin_failing_flush(fault);
  }
  for (Disk& disk : disks) {
    disk.await_recovery();
    CHECK(disk.durable_after_reopening() == Index{2});
  }
}

TEST_CASE("a map continues after a merge has met a quota or a lack of memory",
          "[storage][rocks][shortage]") {
  std::list<Disk> disks;
  for (const Fault& fault : {Fault{Call::append, ".sst", EDQUOT},
                             {Call::read, ".sst", ENOMEM},
                             {Call::append, "MANIFEST", EDQUOT}}) {
    const Disk& disk = disks.emplace_back();
    for (const std::uint64_t index : {1U, 2U}) {
      disk.commit(index);
      check_done(disk.database->flush());
    }
    disk.files->arm(fault);
    const rocksdb::Status merged = (*disk.database)->CompactRange({}, nullptr, nullptr);
    REQUIRE_FALSE(merged.ok());
    CHECK(disk.database->error_of(merged).code == Errc::storage_full);
  }
  for (const Disk& disk : disks) {
    disk.commit(3);
    disk.map->request_durable({3});
    test_support::wait_until([&] { return disk.map->durable_index() >= Index{3}; });
  }
}

// Would catch a node that waits for a recovery which RocksDB never attempts.
TEST_CASE("a fatal status is no shortage, whatever its text", "[storage][rocks][shortage]") {
  using rocksdb::Status;
  const Disk disk;
  const auto code_of = [&](Status::Severity severity) {
    return disk.database->error_of({Status::IOError("Disk quota exceeded"), severity}).code;
  };
  CHECK(code_of(Status::kHardError) == Errc::storage_full);
  CHECK(code_of(Status::kFatalError) == Errc::storage_failed);
  CHECK(code_of(Status::kUnrecoverableError) == Errc::storage_failed);
}

}  // namespace raft::map_shortage_cases
