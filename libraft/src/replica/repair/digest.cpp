#include "replica/repair/digest.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace raft::replica {
namespace {

constexpr std::size_t digest_slice_bytes = std::size_t{64} << 10;
/// After a delay, hashing may exceed the rate limit to make up for at most this much lost time.
constexpr Duration digest_credit_max = std::chrono::milliseconds(20);

/// The hash is FNV-1a rather than a CRC, because the state may hold records that end with their own
/// CRC. Running the same CRC over such a record gives a result that is independent of its content.
constexpr std::uint64_t fnv_basis = 0xcbf29ce484222325;
std::uint64_t fnv(std::uint64_t hash, BytesView bytes) {
  for (const char byte : bytes) hash = (hash ^ static_cast<std::uint8_t>(byte)) * 0x100000001b3;
  return hash;
}

}  // namespace

struct Digest::Work {
  Worker& worker;
  Driver& driver;
  const std::size_t bytes_per_second;

  // While a worker's job runs, only that job may use `capture`, `hash` and `hashed`.
  std::optional<Capture> capture{};
  std::uint64_t hash = fnv_basis;
  /// The number of bytes that the last job hashed, or 0 if it reached the end of the state.
  Result<std::size_t> hashed{std::size_t{0}};

  bool is_running = false;
  Instant due{};
  std::uint64_t bytes = 0;
  std::optional<Result<std::uint64_t>> result{};

  void hash_slice(Capture& from) {
    const Result<Bytes> slice =
        from.records.empty() ? from.read(digest_slice_bytes) : std::exchange(from.records, {});
    hashed = slice ? Result<std::size_t>(slice->size()) : slice.error();
    if (slice) hash = fnv(hash, *slice);
    if (!slice || slice->empty()) capture.reset();
  }

  void slice_hashed() {
    is_running = false;
    if (result) return;
    if (!hashed) {
      result = hashed.error();
    } else if (*hashed == 0) {
      result = hash;
    } else {
      bytes += *hashed;
      const std::chrono::microseconds took(*hashed * 1'000'000 / bytes_per_second);
      due = std::max(due, driver.now() - digest_credit_max) + took;
    }
  }
};

Digest::Digest(Capture capture, std::size_t bytes_per_second, Worker& worker, Driver& driver)
    : work_(std::make_shared<Work>(Work{worker, driver, bytes_per_second, std::move(capture)})) {}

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
