// Queues committed entries and passes them to the state machine.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "core/log.hpp"
#include "core/policy/pace.hpp"
#include "core/ready.hpp"

namespace raft::core {

/// Hands committed entries to the state machine, and tracks which of them have been applied.
/// Methods that also exist in Core are documented in core.hpp.
class ApplyQueue {
 public:
  ApplyQueue(Index applied, std::size_t bytes_max)
      : bytes_max_(bytes_max), applied_(applied), handed_out_(applied) {}

  void hand_out_entries(const Log& log, const HardState& hard, Instant now, Ready& ready);
  void fetched(const LogFetch& fetch, std::vector<EntryPtr> entries, Instant now, Ready& ready);
  void applied(Index upto, Instant now, Duration election_timeout);
  void lose_machine(Ready& ready);
  /// Prepares for restoring a snapshot whose last index is `upto`. Drops the queued entries, and
  /// passes no more to the state machine until applied() is called with that index.
  void await_restore(Index upto, Ready& ready);
  void excuse_machine(Instant now) {
    for (Unapplied& entry : unapplied_) entry.since = now;
  }
  void stood_still(Duration duration) {
    for (Unapplied& entry : unapplied_) entry.since += duration;
  }

  Index applied_index() const { return applied_; }
  Index handed_out() const { return handed_out_; }
  bool is_restoring() const { return restoring_.has_value(); }
  /// The machine is lost, and no restore is under way.
  bool lacks_machine() const { return restoring_ == no_restore_yet; }
  /// When the machine was given the oldest entry that it has not applied.
  std::optional<Instant> applying_since() const {
    return unapplied_.empty() ? std::nullopt : std::optional(unapplied_.front().since);
  }
  const Pace& pace() const { return pace_; }

 private:
  static constexpr Index no_restore_yet{~std::uint64_t{0}};

  struct Unapplied {
    Index index;
    std::size_t bytes;
    Instant since;
  };

  void hand_out(EntryPtr entry, Instant now, Ready& ready);

  std::size_t bytes_max_;
  Index applied_;                    ///< The last entry that the state machine has applied.
  Index handed_out_;                 ///< The last entry that the state machine was given.
  std::deque<Unapplied> unapplied_;  ///< The entries after `applied_`, up to `handed_out_`.
  std::size_t unapplied_bytes_ = 0;
  bool fetching_to_apply_ = false;  ///< The driver is reading the next entries from disk.
  /// The last index of a snapshot that must be restored before more entries are applied.
  std::optional<Index> restoring_;
  Pace pace_;
};

}  // namespace raft::core
