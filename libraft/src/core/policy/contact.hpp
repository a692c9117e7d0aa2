// Distinguishes a slow link from a dead peer. Safety does not depend on it: nothing here grants or
// extends a lease, or confirms a read.
//
// Heartbeats share a connection with large entries and with other groups, and may be queued behind
// them for seconds. While bytes keep arriving from a peer, timeouts therefore use the peer's send
// timestamps instead of arrival times. For example, if its last message for this group was sent at
// 10 s, and its last message for any group at 12 s, it has been silent in this group for 2 s. A
// replica that stops while the peer's other groups keep sending is thus still detected promptly.
#pragma once

#include <optional>
#include <vector>

#include <libraft/types.hpp>
#include "protocol/message.hpp"

namespace raft::core {

/// Bytes of a node arrived at `at`, and all that it sent before its clock showed `clock` is here.
struct Arrival {
  Duration clock;
  Instant at;
};

/// Returns the deadline for a peer's first reply in a new term or on a new connection. Until then,
/// any bytes from the peer's node count as contact. This grace period is needed because the peer
/// cannot report a slow link until the leader's first message has reached it.
Instant first_answer_due(Instant now, Duration election_timeout);
/// Returns that deadline after an idle group wakes up. It is nearer, to limit the wait for a
/// replica that has stopped. For example, a follower that shuts down wakes the leader, but never
/// answers it.
Instant first_answer_due_after_sleep(Instant now, Duration election_timeout);

/// When a leader last heard from one peer, and last wrote to it.
class PeerContact {
 public:
  explicit PeerContact(Instant now) : last_heard_(now) {}

  void connected(Instant answer_due);
  void lost();
  void await_first_answer(Instant due) { first_answer_due_ = due; }
  void append_sent(Instant now) { last_sent_ = now; }
  void heartbeat_sent(Instant now);
  /// An answer of the present session has come, with the peer's `clock`. `waking_until` is that of
  /// the Leader, here and below.
  void answered(Duration clock, Instant waking_until, Instant now);
  /// Measures the round trip.
  void heartbeat_answered(Instant now);
  void is_sending(Arrival arrival, Instant waking_until, Instant now, Duration election_timeout);
  void stood_still(Duration duration);

  /// Its connection broke, or it has not answered for `timeout`.
  bool is_silent(Instant now, Duration timeout) const {
    return is_lost_ || now - last_heard_ >= timeout;
  }
  /// Whether the peer counts for check-quorum.
  bool is_in_contact(Instant now, Duration election_timeout) const;
  bool is_heartbeat_due(Instant now, Duration heartbeat) const;
  /// Whether a heartbeat must precede a probing append with these entries, which may be slow to
  /// arrive. From the heartbeat the peer learns the leader's id and the replication session. It
  /// needs both to report that it is still receiving the append.
  bool needs_announcement(const std::vector<EntryPtr>& entries) const;

  bool is_lost() const { return is_lost_; }
  Instant last_heard() const { return last_heard_; }
  Instant last_sent() const { return last_sent_; }
  Instant first_answer_due() const { return first_answer_due_; }
  Instant bytes_arrived() const { return bytes_arrived_; }
  Duration round_trip() const { return round_trip_; }

 private:
  void forget_session();

  bool is_lost_ = false;        ///< Its connection broke, and there is no new one.
  Instant last_heard_;          ///< The last answer within this session, or its beginning.
  Duration heard_clock_{0};     ///< Its own, at its last answer in this session; 0: not known.
  Instant first_answer_due_{};  ///< Until then, or its answer, any bytes of its node are contact.
  Instant bytes_arrived_{};     ///< The last of those.
  Instant last_sent_{};         ///< The last append or heartbeat.
  std::optional<Instant> heartbeat_sent_;  ///< Of the one whose answer is timed.
  Duration round_trip_{0};                 ///< Smoothed.
};

/// When a follower last heard from its leader, and last answered it.
class LeaderContact {
 public:
  explicit LeaderContact(Instant last_heard) : last_heard_(last_heard) {}

  /// A message of the leader has come, with the leader's `clock`.
  void heard(PeerSession session, Duration clock, Instant now);
  void set_lost(bool is_lost) { is_lost_ = is_lost; }
  /// Forgets the leader's clock, which may be that of another boot now.
  void connected() { clock_ = {}; }
  /// Until `due`, any bytes of the leader's node are contact.
  void await_next_message(Instant due) { next_due_ = due; }
  /// Returns by how much last_heard() has advanced.
  Duration is_sending(Arrival arrival, Instant now, Duration election_timeout);
  /// Returns whether to answer a heartbeat that the link may be holding up, and records the answer.
  bool answer_if_due(Instant now, Duration heartbeat);
  void stood_still(Duration duration);

  /// The leader's connection broke, and no leader was heard of since.
  bool is_lost() const { return is_lost_; }
  Instant last_heard() const { return last_heard_; }
  /// The session of the leader's last message.
  PeerSession session() const { return session_; }

 private:
  bool is_lost_ = false;
  Instant last_heard_;
  PeerSession session_;
  Duration clock_{0};  ///< The leader's, in its last message; 0: not known.
  Instant answered_{};
  Instant next_due_{};
};

}  // namespace raft::core
