// Moves the machine forward: applies committed entries, restores from snapshots, and tries again
// when the machine has no disk space.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "replica/comparisons.hpp"
#include "replica/part.hpp"

namespace raft::replica {

class Applier : Part {
 public:
  Applier(const Part& part, Comparisons& comparisons) : Part(part), comparisons_(comparisons) {}

  void apply(std::vector<EntryPtr> entries);
  /// Goes on with the entries that wait, as far as the owner takes their replies.
  void apply_next();
  /// The snapshot takes the place of all that waits.
  void restore(const SnapshotInfo& file);
  void tick(Instant now);
  /// The replica has failed, or its state is damaged.
  void drop_entries() { to_apply_.clear(); }
  void stop_waiting_for_space();

  /// Entries wait, and the machine is free.
  bool has_work() const { return !is_applying_ && !to_apply_.empty(); }
  /// Why the machine cannot commit: it has no space.
  const std::optional<Error>& shortage() const { return shortage_; }

 private:
  void apply_run(std::vector<EntryPtr> entries);
  void commit_again();
  void applied(std::vector<EntryPtr> entries, Result<std::vector<Outcome>> outcomes);
  void machine_is_full(const Error& error, Duration pause, util::UniqueFunction<void()> again);
  void restore_from(const SnapshotInfo& file);
  void restored(const SnapshotInfo& file);

  Comparisons& comparisons_;
  std::deque<EntryPtr> to_apply_;
  bool is_applying_ = false;
  std::optional<Error> shortage_;
  std::vector<EntryPtr> unwritten_;         ///< Executed by the machine, but not committed.
  util::UniqueFunction<void()> try_again_;  ///< The machine's call, once there is space.
  Instant try_again_at_{};
  Duration restore_pause_{};
  std::uint64_t restores_ = 0;  ///< Calls of restore().
};

}  // namespace raft::replica
