// On a leader, logs an empty entry when the state machine's deadline is due. Each replica then
// tells its machine the time of that entry: see StateMachine::next_deadline().
#pragma once

#include "replica/context.hpp"

namespace raft::replica {

class Deadlines {
 public:
  explicit Deadlines(Context& context) : context_(context) {}

  /// Call this with each tick, and before a read begins.
  void look(Instant now);
  /// Whether the deadline is so near that the group must not sleep.
  bool is_near(Instant now) const;

 private:
  void warn_of_unreachable_version();
  bool is_due(LogTime deadline, Instant now) const;
  bool may_log(LogTime deadline, Instant now);

  Context& context_;
  core::Core& core_ = context_.core;
  Instant looked_at_ = core_.now();

  /// The last entry that this node has logged for a deadline.
  struct Logged {
    EntryId entry{};
    std::optional<LogTime> deadline{};  ///< Absent: nothing was due at some time since.
    Instant at{};
    std::uint64_t repeats = 0;  ///< How many entries before it had the same deadline.
  };
  Logged logged_;
  bool has_warned_ = false;
  bool has_warned_of_version_ = false;
};

}  // namespace raft::replica
