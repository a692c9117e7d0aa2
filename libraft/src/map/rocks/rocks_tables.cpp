#include "map/rocks/rocks_tables.hpp"

#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <string>
#include <system_error>
#include <utility>

#include "storage/posix.hpp"

namespace raft::storage {
namespace {

// Not null during without_waiting(). ReadOptions cannot carry this, because RocksDB 7.8 drops them
// on the way to the partitions of filters.
thread_local bool* has_refused = nullptr;

bool may_wait() { return has_refused == nullptr; }

rocksdb::IOStatus refuse() {
  *has_refused = true;
  return rocksdb::IOStatus::Busy();
}

}  // namespace

struct PageCacheReads::State {
  // Runs a system call that may wait for the disk, on a table that RocksDB may still be opening.
  template <class Call>
  auto while_opening(Call call) {
    ++opening;
    const auto result = call();
    --opening;
    return result;
  }

  std::atomic<bool> is_supported{true};  // Until the system has rejected RWF_NOWAIT.
  std::atomic<int> opening{0};           // The running calls of while_opening().
};

class PageCacheReads::Table final : public rocksdb::FSRandomAccessFile {
 public:
  Table(std::shared_ptr<State> state, std::string path, FileDescriptor file)
      : state_(std::move(state)), path_(std::move(path)), file_(std::move(file)) {}

  // The same kinds and words as RocksDB's own errors, by which callers tell their causes.
  static rocksdb::IOStatus failure(int error_number, const char* doing, const std::string& path) {
    const std::string what = doing + (": " + path);
    const std::string why = std::generic_category().message(error_number);
    return error_number == ENOENT ? rocksdb::IOStatus::PathNotFound(what, why)
                                  : rocksdb::IOStatus::IOError(what, why);
  }

  rocksdb::IOStatus Read(std::uint64_t offset, std::size_t bytes, const rocksdb::IOOptions&,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext*) const override {
    *result = {scratch, 0};
    if (!may_wait()) {
      if (!read_cached(offset, {scratch, bytes})) return refuse();
      *result = {scratch, bytes};
      return rocksdb::IOStatus::OK();
    }
    std::size_t done = 0;
    while (done < bytes) {
      const ssize_t count = blocking([&] {
        return ::pread(file_.get(), scratch + done, bytes - done,
                       static_cast<off_t>(offset + done));
      });
      if (count == 0) break;
      if (count < 0 && errno != EINTR) return failure(errno, "While pread", path_);
      if (count > 0) done += static_cast<std::size_t>(count);
    }
    *result = {scratch, done};
    return rocksdb::IOStatus::OK();
  }

  rocksdb::IOStatus Prefetch(std::uint64_t offset, std::size_t bytes, const rocksdb::IOOptions&,
                             rocksdb::IODebugContext*) override {
    if (!may_wait()) return refuse();
    const ssize_t result =
        blocking([&] { return ::readahead(file_.get(), static_cast<off_t>(offset), bytes); });
    return result == 0 ? rocksdb::IOStatus::OK() : failure(errno, "While prefetching", path_);
  }

  void Hint(AccessPattern pattern) override {
    ::posix_fadvise(file_.get(), 0, 0, pattern == kRandom ? POSIX_FADV_RANDOM : POSIX_FADV_NORMAL);
  }

 private:
  // To copy and verify a larger block takes longer than to wake another thread.
  static constexpr std::size_t block_bytes_max = std::size_t{256} << 10;

  bool read_cached(std::uint64_t offset, const iovec& into) const {
    is_opened_ = true;
    if (into.iov_len > block_bytes_max || !state_->is_supported) return false;
    const ssize_t count = ::preadv2(file_.get(), &into, 1, static_cast<off_t>(offset), RWF_NOWAIT);
    if (count < 0 && (errno == EOPNOTSUPP || errno == ENOSYS || errno == EPERM)) {
      state_->is_supported = false;
    }
    return std::cmp_equal(count, into.iov_len);
  }

  template <class Call>
  ssize_t blocking(Call call) const {
    return is_opened_ ? call() : state_->while_opening(call);
  }

  const std::shared_ptr<State> state_;
  const std::string path_;
  const FileDescriptor file_;
  // A read without waiting has reached this table, which proves that RocksDB has finished opening
  // it.
  mutable std::atomic<bool> is_opened_{false};
};

class PageCacheReads::Files final : public rocksdb::FileSystemWrapper {
 public:
  explicit Files(std::shared_ptr<State> state)
      : FileSystemWrapper(Default()), state_(std::move(state)) {}
  const char* Name() const override { return "PageCacheReads"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions&,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext*) override {
    if (!may_wait()) return refuse();
    FileDescriptor opened(state_->while_opening([&] {
      int descriptor = -1;
      do {
        descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
      } while (descriptor < 0 && errno == EINTR);
      return descriptor;
    }));
    if (!opened) return Table::failure(errno, "While open a file for random read", path);
    *file = std::make_unique<Table>(state_, path, std::move(opened));
    return rocksdb::IOStatus::OK();
  }

 private:
  const std::shared_ptr<State> state_;
};

PageCacheReads::PageCacheReads() : state_(std::make_shared<State>()) {}

std::shared_ptr<rocksdb::FileSystem> PageCacheReads::files() const {
  return std::make_shared<Files>(state_);
}

bool PageCacheReads::without_waiting(const std::function<void()>& look_up) {
  struct Scope {
    Scope() { has_refused = &is_refused; }
    ~Scope() { has_refused = nullptr; }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;
    bool is_refused = false;
  } scope;
  look_up();
  return !scope.is_refused;
}

bool PageCacheReads::is_available() const { return state_->is_supported && state_->opening == 0; }

}  // namespace raft::storage
