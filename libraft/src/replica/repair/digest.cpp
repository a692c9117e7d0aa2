#include "replica/repair/digest.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "protocol/features.hpp"

namespace raft::replica {
namespace {

/// Small slices keep a low limit even. Without a limit, larger ones need fewer jobs.
constexpr std::size_t limited_slice_bytes = std::size_t{64} << 10;
constexpr std::size_t unlimited_slice_bytes = std::size_t{256} << 10;
/// After a delay, hashing may exceed its pace to make up for at most this much lost time.
constexpr Duration digest_credit_max = std::chrono::milliseconds(20);
/// Without a limit, hashing works for one part in so many of the time.
constexpr int time_parts = 4;
/// It rests less on a busy machine or a slow disk, because a comparison that lasts holds back the
/// compaction of the log.
constexpr std::size_t unlimited_bytes_per_second_min = std::size_t{16} << 20;

/// The hash is FNV-1a rather than a CRC, because the state may hold records that end with their own
/// CRC. Running the same CRC over such a record gives a result that is independent of its content.
class Fnv final : public Hash {
 public:
  void add(BytesView bytes) override {
    std::uint64_t hash = hash_;
    for (const char byte : bytes) hash = (hash ^ static_cast<std::uint8_t>(byte)) * 0x100000001b3;
    hash_ = hash;
  }
  Result<std::uint64_t> finish() override { return hash_; }

 private:
  std::uint64_t hash_ = 0xcbf29ce484222325;
};

/// The version at the capture's index is the same on all replicas, whatever release they run.
std::unique_ptr<Hash> hash_for(const Capture& capture, Driver& driver) {
  std::unique_ptr<Hash> quick;
  if (has(capture.meta.membership.membership->version, Feature::quick_digests))
    quick = driver.quick_hash();
  return quick ? std::move(quick) : std::make_unique<Fnv>();
}

Duration time_at(std::size_t bytes_per_second, std::size_t bytes) {
  return std::chrono::microseconds(bytes * 1'000'000 / bytes_per_second);
}

}  // namespace

struct Digest::Work {
  Worker& worker;
  Driver& driver;
  const std::size_t bytes_per_second;

  // While a worker's job runs, only that job may use these four.
  std::unique_ptr<Hash> hash;
  std::optional<Capture> capture{};
  /// The number of bytes that the last job hashed, or 0 if it reached the end of the state.
  Result<std::size_t> hashed{std::size_t{0}};
  Duration took{};  ///< Of the last job, including its waits for the disk.

  bool is_running = false;
  Instant due{};
  std::uint64_t bytes = 0;
  std::optional<Result<std::uint64_t>> result{};

  void hash_slice(Capture& from) {
    const Instant begun = driver.now();
    const std::size_t bytes_max =
        bytes_per_second == 0 ? unlimited_slice_bytes : limited_slice_bytes;
    const Result<Bytes> slice =
        from.records.empty() ? from.read(bytes_max) : std::exchange(from.records, {});
    hashed = slice ? Result<std::size_t>(slice->size()) : slice.error();
    if (slice) hash->add(*slice);
    if (!slice || slice->empty()) capture.reset();
    took = driver.now() - begun;
  }

  /// The time from the start of the last slice to that of the next one.
  Duration period() const {
    if (bytes_per_second != 0) return time_at(bytes_per_second, *hashed);
    return std::min(time_parts * took, time_at(unlimited_bytes_per_second_min, *hashed));
  }

  void slice_hashed() {
    is_running = false;
    if (result) return;
    if (!hashed) {
      result = hashed.error();
    } else if (*hashed == 0) {
      result = hash->finish();
    } else {
      bytes += *hashed;
      due = std::max(due, driver.now() - digest_credit_max) + period();
    }
  }
};

Digest::Digest(Capture capture, std::size_t bytes_per_second, Worker& worker, Driver& driver)
    : work_(std::make_shared<Work>(
          Work{worker, driver, bytes_per_second, hash_for(capture, driver), std::move(capture)})) {}

void Digest::cancel() {
  if (!work_->result) work_->result = Errc::stopped;
  resume();
}

void Digest::resume() { resume(work_); }

void Digest::resume(const std::shared_ptr<Work>& work) {
  if (work->is_running || !work->capture) return;
  const bool is_cancelled = work->result.has_value();
  if (!is_cancelled && work->driver.now() < work->due) return;
  work->is_running = true;
  work->worker.run(
      [work, is_cancelled] {
        if (is_cancelled) work->capture.reset();
        if (work->capture) work->hash_slice(*work->capture);
      },
      [work] {
        work->slice_hashed();
        resume(work);
      });
}

const std::optional<Result<std::uint64_t>>& Digest::result() const { return work_->result; }

std::uint64_t Digest::bytes() const { return work_->bytes; }

}  // namespace raft::replica
