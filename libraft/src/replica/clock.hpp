// The clock of a replica, which notices when the process was suspended.
#pragma once

#include <optional>

#include <libraft/types.hpp>
#include "core/core.hpp"
#include "replica/ports.hpp"

namespace raft::replica {

class ReplicaClock {
 public:
  ReplicaClock(Driver& driver, core::Core& core, const Timing& timing)
      : driver_(driver), core_(core), usual_gap_(timing.tick + timing.heartbeat) {}

  /// Returns the current time, and detects whether the process was suspended. An awake group calls
  /// this at least once per tick, so a longer gap indicates a suspension. The gap is reported to
  /// the core, which would otherwise conclude that its peers have been silent.
  Instant now();
  /// Returns the most recent time that now() returned while the clock was not paused.
  Instant last_reading() const { return last_reading_; }
  /// Returns the current time without detecting a suspension, and so without changing the core.
  Instant peek() const { return driver_.now(); }

  /// Stops detecting suspensions, because a sleeping replica gets few ticks.
  void pause(Instant since) { paused_since_ = since; }
  /// Ends the pause, and returns the current time. The caller reports the gap to the core.
  Instant resume();
  const std::optional<Instant>& paused_since() const { return paused_since_; }

 private:
  Driver& driver_;
  core::Core& core_;
  const Duration usual_gap_;
  Instant last_reading_ = core_.now();
  std::optional<Instant> paused_since_;
};

}  // namespace raft::replica
