// The phase of one run of a group, and the ports that follow it. Production and the simulator stop
// and drain a group by this code alone.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "replica/ports.hpp"

namespace raft::replica::lifecycle {

/// Phases follow each other in the order of the list. The first three may be left out.
class GroupPhase {
 public:
  enum class Phase : std::uint8_t {
    opening,  ///< There is no replica yet.
    running,
    winding_down,  ///< New requests are refused, and pending ones go on.
    draining,      ///< The host has let the group go; its writes and jobs end without effect.
    closed,        ///< Nothing uses the group's machine and files any more.
  };

  Phase get() const;
  bool is_stopping() const { return entered_ >= Phase::winding_down; }
  /// The time at which a stopping group gives up its pending requests, if its node keeps running.
  const std::optional<Instant>& deadline() const { return deadline_; }

  /// Does nothing if the group has reached that phase already. Draining ends by itself.
  void enter(Phase next);
  /// Winds down, with the earliest deadline that was given.
  void stop_by(Instant deadline);

  void work_begun() { ++unfinished_; }
  /// Whether the write or job is still to be confirmed.
  bool work_ended();

 private:
  Phase entered_ = Phase::opening;
  std::optional<Instant> deadline_;
  std::ptrdiff_t unfinished_ = 0;  ///< A write may end before it is counted.
};

/// Counts a group's writes and jobs, and confirms none once it drains.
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
