// What a node reports about its disk and its state machine, and what a leader keeps of a report.
// Safety does not depend on it, except on the flag Health::is_copied, which it only carries.
#pragma once

#include <optional>

#include <libraft/types.hpp>
#include "protocol/message.hpp"

namespace raft::core {

class ApplyQueue;
class WriteQueue;

/// Whether this report leaves open that its node declines to lead. A node that restores a snapshot,
/// heals, or has applied nothing since its start may not have judged its links yet, and in wire
/// version 4 it cannot say the result.
inline bool hides_decline(const Health& health) {
  return !health.declines && (!health.has_machine() || (health.state == Health::State::serving &&
                                                        health.applied == Index{}));
}

/// Makes this node's report from what the driver has said and from the pace of the two queues.
class OwnHealth {
 public:
  void disk_is_full(bool is_full, Instant now);
  void decline(bool declines) { declines_ = declines; }

  Health report(const WriteQueue& writes, const ApplyQueue& applies, bool is_copied, Instant now,
                Duration election_timeout) const;
  bool is_full() const { return full_since_.has_value(); }
  std::optional<Instant> full_since() const { return full_since_; }
  bool declines() const { return declines_; }

 private:
  std::optional<Instant> full_since_;  ///< The disk has no space for more, or soon will not.
  bool declines_ = false;              ///< See Core::decline_leadership().
};

/// What a peer has told its leader about itself.
struct PeerReport {
  /// Takes the report from an answer of the peer.
  void update(const PeerMark& mark);

  Health health;              ///< The last report.
  bool is_full = false;       ///< The peer's disk was full at its last report.
  bool has_declined = false;  ///< In its last conclusive report: see hides_decline().
  Index commit;               ///< The highest commit index that the peer has reported.
};

}  // namespace raft::core
