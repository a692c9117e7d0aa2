#include "storage/rocks/storage_thread.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <deque>
#include <thread>
#include <utility>
#include <vector>

#include <sys/stat.h>

#include "storage/disk_space.hpp"
#include "util/mutex.hpp"

namespace raft::storage {
namespace {

using Clock = std::chrono::steady_clock;

constexpr Duration look_at_space_every = std::chrono::seconds(1);

std::optional<dev_t> device_of(const std::string& folder) {
  struct stat status {};
  return ::stat(folder.c_str(), &status) == 0 ? std::optional(status.st_dev) : std::nullopt;
}

}  // namespace

class StorageThread::Impl {
 public:
  Impl(KvEngine& engine, std::string folder, StorageThreadOptions options);
  ~Impl();

  void wait_no_more() RAFT_EXCLUDES(mutex_);
  void submit(KvBatch batch, bool sync, Done done) RAFT_EXCLUDES(mutex_);
  std::optional<Error> shortage() const RAFT_EXCLUDES(mutex_);
  Space space() const RAFT_EXCLUDES(mutex_);
  std::uint64_t least_free_bytes() const { return least_free_bytes_; }
  bool waits_for_space() const { return waits_for_space_; }
  void store_is_full() { is_store_full_ = true; }

 private:
  struct Job {
    KvBatch batch;
    bool sync = false;
    Done done;
  };
  /// A store may replace its folder, so its reserve is found by path.
  struct StoreSpace : DiskSpace {
    StoreSpace(const std::string& path, std::uint64_t reserve_bytes)
        : DiskSpace(path, reserve_bytes), device(device_of(path)) {}
    /// Whether the path leads to another disk than at the start, which must get no write.
    bool has_changed_disk() const { return device_of(folder()) != device; }

    std::optional<dev_t> device;
  };
  enum class Task { write, look_at_space, end };

  void run() RAFT_EXCLUDES(mutex_);
  Task next_task(std::vector<Job>& jobs) RAFT_EXCLUDES(mutex_);
  void write(std::vector<Job>& jobs) RAFT_EXCLUDES(mutex_);
  Result<void> write_when_there_is_space(const KvBatch& batch, bool sync) RAFT_EXCLUDES(mutex_);
  void wait_because(const Error& error) RAFT_EXCLUDES(mutex_);
  bool pause() RAFT_EXCLUDES(mutex_);
  void look_at_space(Clock::time_point now) RAFT_EXCLUDES(mutex_);
  Space space_of(const DiskSpace& disk) const;
  Error shortage_of(const DiskSpace& disk, const std::string& user) const;
  void measure_space() RAFT_EXCLUDES(mutex_);

  KvEngine& engine_;
  const StorageThreadOptions options_;

  mutable util::Mutex mutex_;
  util::Condition work_;  ///< There may be a task for the thread.
  std::deque<Job> queue_ RAFT_GUARDED_BY(mutex_);
  bool stopping_ RAFT_GUARDED_BY(mutex_) = false;
  bool waits_ RAFT_GUARDED_BY(mutex_) = true;
  Error waits_because_ RAFT_GUARDED_BY(mutex_){Errc::storage_full, {}};
  Space measured_ RAFT_GUARDED_BY(mutex_);
  std::optional<Error> low_because_ RAFT_GUARDED_BY(mutex_);

  // Used by the thread only.
  std::optional<Error> final_error_;
  DiskSpace space_;
  std::vector<StoreSpace> stores_;
  Clock::time_point looked_at_space_;

  std::atomic<bool> waits_for_space_{false};
  std::atomic<bool> low_on_space_{false};
  std::atomic<bool> is_store_full_{false};
  std::atomic<std::uint64_t> least_free_bytes_{plenty_bytes};

  std::thread thread_;  ///< Last: it uses all of the above.
};

StorageThread::Impl::Impl(KvEngine& engine, std::string folder, StorageThreadOptions options)
    : engine_(engine),
      options_(std::move(options)),
      space_(std::move(folder), options_.reserve_bytes) {
  for (const std::string& store : options_.store_folders) {
    const bool has_reserve = are_on_different_disks(store, space_.folder());
    DiskSpace& disk = stores_.emplace_back(store, has_reserve ? options_.reserve_bytes : 0);
    // A store needs space to open, before any commit could ask for the reserve.
    if (has_reserve && disk.free_bytes() < options_.reserve_bytes) disk.give_up_reserve();
  }
  look_at_space(Clock::now());
  thread_ = std::thread([this] { run(); });
}

StorageThread::Impl::~Impl() {
  wait_no_more();
  {
    const util::MutexLock lock(mutex_);
    stopping_ = true;
  }
  work_.notify();
  thread_.join();
}

void StorageThread::Impl::wait_no_more() {
  {
    const util::MutexLock lock(mutex_);
    waits_ = false;
  }
  work_.notify();
}

void StorageThread::Impl::submit(KvBatch batch, bool sync, Done done) {
  bool is_first = false;
  {
    const util::MutexLock lock(mutex_);
    is_first = queue_.empty();
    queue_.push_back({std::move(batch), sync, std::move(done)});
  }
  if (is_first) work_.notify();
}

void StorageThread::Impl::run() {
  std::vector<Job> jobs;
  for (;;) {
    switch (next_task(jobs)) {
      case Task::write:
        write(jobs);
        jobs.clear();
        break;
      case Task::look_at_space:
        look_at_space(Clock::now());
        break;
      case Task::end:
        return;
    }
  }
}

StorageThread::Impl::Task StorageThread::Impl::next_task(std::vector<Job>& jobs) {
  const util::MutexLock lock(mutex_);
  // The space is checked also while nothing is written: other programs fill the disk too, and while
  // it is full no client may write, so no write would find out that there is space again.
  const Clock::time_point look_at = Clock::now() + look_at_space_every;
  for (;;) {
    for (std::size_t bytes = 0; !queue_.empty() && bytes <= options_.write_bytes;) {
      bytes += queue_.front().batch.bytes();
      jobs.push_back(std::move(queue_.front()));
      queue_.pop_front();
    }
    if (!jobs.empty()) return Task::write;
    if (stopping_) return Task::end;
    if (Clock::now() >= look_at) return Task::look_at_space;
    work_.wait_until(mutex_, look_at);
  }
}

void StorageThread::Impl::write(std::vector<Job>& jobs) {
  KvBatch batch;
  bool sync = false;
  for (Job& job : jobs) {
    batch.append(std::move(job.batch));
    sync = sync || job.sync;
  }

  const Clock::time_point begun = Clock::now();
  Written written{{}, {}, jobs.size()};
  if (final_error_) {
    written.result = *final_error_;
  } else if (!batch.empty() || sync) {
    written.result = write_when_there_is_space(batch, sync);
  }
  const Clock::time_point ended = Clock::now();
  written.took = ended - begun;
  if (!written.result) final_error_ = written.result.error();
  look_at_space(ended);
  for (Job& job : jobs) job.done(written);
}

// Returns storage_full only behind wait_no_more(). Later batches must fail then too, or the log
// would have a hole.
Result<void> StorageThread::Impl::write_when_there_is_space(const KvBatch& batch, bool sync) {
  Result<void> result = engine_.write(batch, sync);
  while (!result && result.code() == Errc::storage_full) {
    wait_because(result.error());
    // Deleting the reserve frees space at once.
    if (!space_.give_up_reserve() && !pause()) break;
    measure_space();
    looked_at_space_ = {};
    const Result<void> resumed = engine_.resume();
    if (resumed) {
      result = engine_.write(batch, sync);
    } else if (resumed.code() != Errc::storage_full) {
      result = resumed;
    }
  }
  waits_for_space_ = false;
  return result;
}

void StorageThread::Impl::wait_because(const Error& error) {
  const util::MutexLock lock(mutex_);
  waits_because_ = error;
  waits_for_space_ = true;
}

std::optional<Error> StorageThread::Impl::shortage() const {
  if (!waits_for_space_ && !low_on_space_) return std::nullopt;
  const util::MutexLock lock(mutex_);
  if (waits_for_space_) return waits_because_;
  return low_because_;
}

Space StorageThread::Impl::space() const {
  const util::MutexLock lock(mutex_);
  return measured_;
}

// False: no batch is to wait any more.
bool StorageThread::Impl::pause() {
  const util::MutexLock lock(mutex_);
  const Clock::time_point end = Clock::now() + options_.retry_after;
  while (waits_ && Clock::now() < end) work_.wait_until(mutex_, end);
  return waits_;
}

void StorageThread::Impl::look_at_space(Clock::time_point now) {
  if (looked_at_space_ != Clock::time_point{} && now - looked_at_space_ < look_at_space_every) {
    return;
  }
  looked_at_space_ = now;
  std::vector<DiskSpace*> disks{&space_};
  for (StoreSpace& store : stores_) {
    if (!store.has_changed_disk()) disks.push_back(&store);
  }
  // The thread does not know which disk is full. A disk with space gets its reserve back at once.
  if (is_store_full_.exchange(false)) {
    for (DiskSpace* const disk : disks) disk->give_up_reserve();
  }
  for (DiskSpace* const disk : disks) disk->restore_reserve();
  measure_space();
  engine_.set_space(space());
}

// A node meets a quota only by a write that fails, and then gives up its reserve. So most of the
// reserve is free, and it is kept for writes that free space.
Space StorageThread::Impl::space_of(const DiskSpace& disk) const {
  return disk.is_at_quota() ? Space{options_.reserve_bytes / 4 * 3, options_.reserve_bytes}
                            : Space{disk.free_bytes(), options_.low_bytes};
}

Error StorageThread::Impl::shortage_of(const DiskSpace& disk, const std::string& user) const {
  if (disk.is_at_quota()) {
    return {Errc::storage_full, "the disk of " + user + " refuses to allocate " +
                                    std::to_string((2 * options_.reserve_bytes) >> 20) +
                                    " MiB, as it does at a quota"};
  }
  return {Errc::storage_full, "less than " + std::to_string(options_.low_bytes >> 20) +
                                  " MiB are free on the disk of " + user};
}

void StorageThread::Impl::measure_space() {
  const Space of_log = space_of(space_);
  std::uint64_t least = of_log.free;
  std::optional<Error> low;
  if (of_log.is_short()) low = shortage_of(space_, "the log");
  for (const DiskSpace& store : stores_) {
    const Space of_store = space_of(store);
    least = std::min(least, of_store.free);
    if (!low && of_store.is_short()) low = shortage_of(store, store.folder());
  }
  const util::MutexLock lock(mutex_);
  measured_ = of_log;
  least_free_bytes_ = least;
  low_on_space_ = low.has_value();
  low_because_ = std::move(low);
}

StorageThread::StorageThread(KvEngine& engine, std::string folder, StorageThreadOptions options)
    : impl_(std::make_unique<Impl>(engine, std::move(folder), std::move(options))) {}

StorageThread::~StorageThread() = default;

void StorageThread::wait_no_more() { impl_->wait_no_more(); }

void StorageThread::submit(KvBatch batch, bool sync, Done done) {
  impl_->submit(std::move(batch), sync, std::move(done));
}

void StorageThread::store_is_full() { impl_->store_is_full(); }

std::optional<Error> StorageThread::shortage() const { return impl_->shortage(); }

Space StorageThread::space() const { return impl_->space(); }

std::uint64_t StorageThread::least_free_bytes() const { return impl_->least_free_bytes(); }

bool StorageThread::waits_for_space() const { return impl_->waits_for_space(); }

}  // namespace raft::storage
