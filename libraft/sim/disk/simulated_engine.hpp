// A KvEngine in memory with the crash rules of a write-ahead log.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "core/random.hpp"
#include "sim/disk/disk_faults.hpp"
#include "storage/kv_engine.hpp"

namespace raft::sim {

/// Batches are atomic and ordered: after a power cut all synced ones are there, and any number of
/// the following ones without a gap. Deterministic and single-threaded; scan() must not be
/// interrupted by a write.
class SimulatedEngine final : public storage::KvEngine {
 public:
  /// The faults must outlive the engine.
  explicit SimulatedEngine(DiskFaults& faults) : faults_(faults) {}

  Result<void> write(const storage::KvBatch& batch, bool sync) override;
  Result<std::optional<Bytes>> get(BytesView key) const override;
  Result<void> scan(const storage::KeyRange& range, const Visit& visit) const override;
  Result<void> resume() override;

  /// Carries out a power cut: keeps a random number of the un-synced batches. Returns how many are
  /// lost.
  std::size_t recover(core::Random& random);
  /// The same with a number of the caller's choice, at most unsynced().
  void recover_keeping(std::size_t batches);
  /// Whether later syncs succeed without effect after a failed one. No engine that we use does
  /// that; it exposes code that continues after an error.
  bool do_syncs_lie() const { return syncs_lie_; }
  /// Batches that a power cut may take.
  std::size_t unsynced() const { return unsynced_.size(); }

  /// Of all keys and values.
  std::uint64_t bytes() const;

  /// A copy of the synced data.
  using Backup = std::map<Bytes, Bytes, std::less<>>;
  const Backup& backup() const { return durable_; }
  void restore(const Backup& backup);

  /// Damages stored data, synced or not: bit rot, a write that went to the wrong place (`value`) or
  /// to nowhere (absent).
  void damage(BytesView key, std::optional<Bytes> value);
  /// Whether the key has a value that can rot.
  bool holds(BytesView key) const {
    const auto found = visible_.find(key);
    return found != visible_.end() && !found->second.empty();
  }
  /// Flips one bit of the value; `bit` counts from its front and wraps round.
  void rot(BytesView key, std::size_t bit);

 private:
  using Map = Backup;

  static void apply(const storage::KvBatch& batch, Map& map);
  Result<void> fail(const Error& error);

  DiskFaults& faults_;
  Map visible_;
  Map durable_;                             ///< Without the batches that follow.
  std::vector<storage::KvBatch> unsynced_;  ///< In the order of their writes.
  std::optional<Error> final_error_;
  bool syncs_lie_ = false;
  bool must_resume_ = false;  ///< A write found no space.
};

}  // namespace raft::sim
