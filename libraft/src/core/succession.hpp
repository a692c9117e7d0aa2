// Decides when a leader transfers leadership by itself, to which voter, and which targets it
// refuses.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include "core/progress.hpp"
#include "core/ready.hpp"

namespace raft::core {

/// Whether a disk or a state machine that takes `own` is slow beside one that takes `other`.
bool is_much_slower(Duration own, Duration other, Duration election_timeout);

/// What a leader knows of itself and its peers at one moment.
struct Outlook {
  const std::map<NodeId, Progress>& peers;
  const Membership& membership;
  Instant now;
  Duration election_timeout;
  Health own;
  std::optional<Instant> full_since;
  std::optional<Instant> writing_since;   ///< When the oldest unconfirmed write began.
  std::optional<Instant> applying_since;  ///< When the oldest unapplied entry was handed out.
  NodeId unwilling;  ///< The target of the last transfer, if it did not take over.
  std::span<const NodeId> avoided;
  bool hand_over_when_slow = true;
};

/// Returns the voter that would serve best, or 0 if no voter answers and can lead.
NodeId best_successor(const Outlook& outlook);
/// Why leadership must not go to this peer.
std::optional<Error> objection_to(NodeId target, const Outlook& outlook);

/// A leader with a bad disk or state machine still sends heartbeats, so its followers elect no
/// other (hashicorp/raft #503). It hands over by itself, but only where others are better off: if
/// all are slow, as on a shared disk, a change would only cost time.
class Succession {
 public:
  struct Advice {
    std::optional<Handover> handover{};
    bool tests_disks = false;  ///< The leader should append an entry to test the peers' disks.
  };

  /// The leader calls this at each tick, unless it is already transferring leadership.
  Advice advise(const Outlook& outlook);

 private:
  std::optional<Trouble> lasting_slowness(const Outlook& outlook);

  Duration slow_for_{0};  ///< Grows while this leader is slow, and shrinks while it is not.
  Instant advised_at_{};
  /// Each recent handover doubles the time for which slowness must last. Otherwise a load that
  /// slows down any leader would send leadership round and round.
  int doublings_ = 0;
  Instant doubled_at_{};
};

}  // namespace raft::core
