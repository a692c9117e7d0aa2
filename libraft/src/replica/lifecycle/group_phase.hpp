// Tracks a group's phase from start to stop, and counts its unfinished writes and jobs. Production
// and the simulator both use this code to stop and drain a group.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "replica/ports.hpp"

namespace raft::replica::lifecycle {

/// A group passes through the phases in the listed order. It may skip any of the first three.
class GroupPhase {
 public:
  enum class Phase : std::uint8_t {
    opening,  ///< There is no replica yet.
    running,
    winding_down,  ///< New requests are refused; pending requests continue.
    draining,      ///< Detached from the host; results of writes and jobs are dropped.
    closed,        ///< The group's state machine and files are no longer in use.
  };

  Phase get() const;
  bool is_stopping() const { return entered_ >= Phase::winding_down; }
  /// The time at which a stopping group fails its pending requests. It applies if the group is
  /// stopped while its node keeps running.
  const std::optional<Instant>& deadline() const { return deadline_; }

  /// Does nothing if the group has already reached `next`. The phase changes from `draining` to
  /// `closed` automatically, when the last write or job ends.
  void enter(Phase next);
  /// Enters `winding_down`. If this is called several times, the earliest deadline applies.
  void stop_by(Instant deadline);

  void work_begun() { ++unfinished_; }
  /// Counts a write or job as finished. Returns whether its completion callback should still run.
  bool work_ended();

 private:
  Phase entered_ = Phase::opening;
  std::optional<Instant> deadline_;
  /// The number of writes and jobs in progress. It is signed, because a write may end before
  /// work_begun() has counted it.
  std::ptrdiff_t unfinished_ = 0;
};

/// Wraps a group's storage and worker to count the writes and jobs in progress. Once the group is
/// draining, their completion callbacks are dropped.
class PhasedPorts final : public Storage, public Worker {
 public:
  PhasedPorts(GroupPhase& phase, Storage& storage, Worker& worker)
      : phase_(phase), storage_(storage), worker_(worker) {}

  void write(const PersistWork& work, Done done) override;
  void compact(const SnapshotMeta& base, Done done) override;
  Result<std::vector<EntryPtr>> read(Index first, Index last,
                                     std::size_t bytes_max) const override {
    return storage_.read(first, last, bytes_max);
  }
  std::optional<Error> shortage() const override { return storage_.shortage(); }
  bool waits_for_space() const override { return storage_.waits_for_space(); }
  storage::Space space() const override { return storage_.space(); }
  Duration time_to_write(std::uint64_t bytes) const override {
    return storage_.time_to_write(bytes);
  }
  void store_is_full() override { storage_.store_is_full(); }
  void run(util::UniqueFunction<void()> job, util::UniqueFunction<void()> done) override;

 private:
  template <class Start, class Completion>
  void count(Start start, Completion done);

  GroupPhase& phase_;
  Storage& storage_;
  Worker& worker_;
};

}  // namespace raft::replica::lifecycle
