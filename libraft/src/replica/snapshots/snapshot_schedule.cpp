// Decides when a snapshot is due.
#include <algorithm>

#include "core/random.hpp"
#include "replica/snapshots/snapshots.hpp"

namespace raft::replica {
namespace {

/// The part of a snapshot's size by which the limits of the log grow.
std::uint64_t counted_bytes(const Retention& retention, std::uint64_t snapshot_bytes) {
  return snapshot_bytes * retention.snapshot_log_percent / 100;
}

/// Small operations rewrite a state of large values once their log has this fraction of its size.
constexpr std::uint64_t large_state_divisor = 4;

/// 0: the limit on entries does not grow with the state.
std::size_t bytes_per_entry(const Retention& retention) {
  // The ratio of the two default limits, so that both grow alike.
  constexpr std::size_t usual = 128;
  return retention.snapshot_bytes_per_entry.value_or(retention.snapshot_log_entries ? 0 : usual);
}

/// The number of entries that a snapshot of this size allows. Absent: the limit does not grow.
std::optional<std::uint64_t> grown_entries(const Retention& retention,
                                           std::uint64_t snapshot_bytes) {
  if (bytes_per_entry(retention) == 0) return std::nullopt;
  return counted_bytes(retention, snapshot_bytes) / bytes_per_entry(retention);
}

}  // namespace

std::uint64_t log_bytes_max(const Retention& retention, std::uint64_t snapshot_bytes) {
  return std::max<std::uint64_t>(retention.snapshot_log_bytes,
                                 counted_bytes(retention, snapshot_bytes));
}

std::uint64_t log_entries_max(const Retention& retention, std::uint64_t snapshot_bytes) {
  return std::max(retention.snapshot_log_entries.value_or(500'000),
                  grown_entries(retention, snapshot_bytes).value_or(0));
}

void Snapshots::applied(const Entry& entry) {
  compaction_.applied(entry);
  const Retention& retention = context_.options.retention;
  const Command* const command = entry.command();
  if (retention.count_operations == nullptr || command == nullptr) return;
  const std::size_t count = retention.count_operations(command->bytes);
  const std::size_t bytes = command->bytes.size();
  operations_ += count;
  if (count != 0 && bytes / count >= bytes_per_entry(retention) / large_state_divisor)
    large_bytes_ += bytes;
}

Index Snapshots::take_if_due(const LogSizes& sizes, bool is_asked_for) {
  if (context_.machine.is_durable()) {
    if (sender_.is_idle() && !writing_) remove_old_files();
    return context_.machine.durable_index();
  }
  if (is_asked_for || (may_start() && is_due(sizes))) start();
  return newest_ ? newest_->meta.last.index : Index{};
}

/// All logs reach their limit at the same entry. If all nodes wrote then, no majority would be
/// quick. So each one draws a limit of its own for each snapshot, up to half as high again.
bool Snapshots::is_due(const LogSizes& sizes) const {
  const Index last = newest_ ? newest_->meta.last.index : Index{};
  if (core_.applied_index() <= last) return false;
  const double share =
      1 +
      static_cast<double>(core::Random(core_.options().seed ^ last.value).between(0, 512)) / 1024;
  const auto exceeds = [&](std::uint64_t amount, std::uint64_t limit) {
    return static_cast<double>(amount) > share * static_cast<double>(limit);
  };
  const Retention& retention = context_.options.retention;
  const std::uint64_t bytes = sizes.bytes_since(last);
  const std::optional<std::uint64_t> operations_max = grown_entries(retention, newest_bytes());
  // A state of small values needs a short log to start quickly. Large ones are dear to rewrite.
  const std::uint64_t of_large_values =
      counted_bytes(retention, std::min(large_bytes_, newest_bytes()));
  const std::uint64_t bytes_min =
      std::max<std::uint64_t>(retention.snapshot_log_bytes, of_large_values / large_state_divisor);
  return exceeds(bytes, log_bytes_max(retention, newest_bytes())) ||
         exceeds(distance(last, core_.applied_index()),
                 log_entries_max(retention, newest_bytes())) ||
         (operations_max && exceeds(operations_, *operations_max) && exceeds(bytes, bytes_min));
}

std::uint64_t Snapshots::log_bytes() const {
  return compaction_.bytes_since(newest_ ? newest_->meta.last.index : Index{});
}

Duration Snapshots::time_to_replay() const {
  // A start reads the log twice, and decodes it.
  constexpr std::uint64_t bytes_per_second = std::uint64_t{256} << 20;
  if (log_bytes() == 0) return {};
  return applied_for_ + std::chrono::microseconds(log_bytes() * 1'000'000 / bytes_per_second);
}

/// Assumes a disk of twice the usual pace, unless the last snapshot fell far behind that pace.
Duration Snapshots::time_to_take() const {
  const Duration paced = context_.ports.storage.time_to_write(newest_bytes());
  return last_took_ > 2 * paced ? last_took_ : paced / 2;
}

}  // namespace raft::replica
