// All messages between the cores of one group.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <libraft/membership.hpp>
#include <libraft/types.hpp>
#include "protocol/entry.hpp"

namespace raft {

/// Numbers a session: the time between a leader and one peer without a broken connection. Replies
/// repeat it, so that replies from an earlier connection or life of the peer are ignored.
struct PeerSession {
  std::uint64_t value = 0;

  auto operator<=>(const PeerSession&) const = default;
};

/// Numbers a leader's confirmation rounds (thesis 6.4); they increase within its term.
struct ReadRound {
  std::uint64_t value = 0;

  auto operator<=>(const ReadRound&) const = default;
};

/// What every message of a leader to a peer carries besides its purpose.
struct LeaderMark {
  PeerSession session;
  ReadRound round;                ///< The newest begun.
  Index commit;                   ///< Never above what the receiver has, or gets with this message.
  Duration lease_asked{0};        ///< The election timeout to be promised; 0: none.
  std::optional<LogTime> time{};  ///< By the leader's clock, now.
  bool has_caught_up = false;     ///< The receiver is no longer a copy. Since version 5.

  bool operator==(const LeaderMark&) const = default;
};

/// How well a replica keeps up; see MemberHealth.
struct Health {
  enum class State : std::uint8_t { unknown, serving, restoring, healing };

  State state = State::unknown;
  Index applied{};
  Duration sync_time{0};
  Duration apply_delay{0};
  bool declines = false;  ///< To lead: it is stopping, or reaches no majority. Since version 5.
  /// Its data directory is a copy that has not caught up with a leader yet. Since version 5.
  bool is_copied = false;

  /// A member that has reported nothing is taken to have one.
  bool has_machine() const { return state <= State::serving; }
  bool can_lead() const { return has_machine() && !declines; }
  bool operator==(const Health&) const = default;
};

/// Repeats session and round of the LeaderMark that it answers.
struct PeerMark {
  PeerSession session;
  ReadRound round;
  Index commit;          ///< Of the replying node.
  bool is_full = false;  ///< Its disk is full, or nearly so.
  Health health{};

  bool operator==(const PeerMark&) const = default;
};

struct PreVoteRequest {
  Term campaign;  ///< The term that the sender would campaign for; its own stays as it is.
  EntryId last;
  InstanceId voter{};  ///< Of the receiver, as the sender's membership names it.

  bool operator==(const PreVoteRequest&) const = default;
};

struct PreVoteReply {
  Term campaign;
  bool granted = false;
  bool is_copied = false;  ///< See Health::is_copied.

  bool operator==(const PreVoteReply&) const = default;
};

struct VoteRequest {
  EntryId last;
  bool forced =
      false;  ///< The leader asked for this election (thesis 3.10): stickiness does not apply.
  InstanceId voter{};  ///< Of the receiver, as the sender's membership names it.

  bool operator==(const VoteRequest&) const = default;
};

/// What a voter takes for the log's present time.
struct TimeEstimate {
  enum class Source : std::uint8_t {
    none,
    dated,      ///< The voter has restarted, and measures the gap by its date.
    monotonic,  ///< The voter has run since it heard the leader.
  };

  Source source = Source::none;
  LogTime time{};

  bool operator==(const TimeEstimate&) const = default;
};

struct VoteReply {
  bool granted = false;
  TimeEstimate estimate{};  ///< For the term of the candidate's last entry.
  bool is_copied = false;   ///< See Health::is_copied.

  bool operator==(const VoteReply&) const = default;
};

struct AppendRequest {
  LeaderMark mark;
  EntryId prev;                   ///< The entry before the first of `entries`.
  std::vector<EntryPtr> entries;  ///< Contiguous from prev.index + 1, terms not falling.
};

struct AppendAccepted {
  PeerMark mark;
  Index match;  ///< The sender's log equals the leader's up to here, on disk.

  bool operator==(const AppendAccepted&) const = default;
};

struct AppendRejected {
  PeerMark mark;
  Index rejected;  ///< prev.index of the request.
  EntryId hint;    ///< The last entry of the sender that may match: all above can be skipped.

  bool operator==(const AppendRejected&) const = default;
};

struct Heartbeat {
  LeaderMark mark;

  bool operator==(const Heartbeat&) const = default;
};

struct HeartbeatReply {
  PeerMark mark;

  bool operator==(const HeartbeatReply&) const = default;
};

/// The state of a machine at one place in the log, and the membership in force there.
struct SnapshotMeta {
  EntryId last;  ///< The last entry that the snapshot covers.
  LogTime time;  ///< Of that entry.
  LoggedMembership membership;
  /// Only in a backup: see DatedTime::founding_date(); 0: not known. Since version 4.
  Duration founding_date{0};
};

/// A snapshot file as a whole.
struct SnapshotInfo {
  SnapshotMeta meta;
  std::uint64_t bytes = 0;
  std::uint32_t crc = 0;  ///< CRC32C of all bytes.
};

struct SnapshotOffer {
  LeaderMark mark;
  SnapshotInfo snapshot;
};

/// The receiver gave the transfer up; the leader may offer again.
struct SnapshotDeclined {
  PeerMark mark;
  Index last;  ///< Of the snapshot offered.

  bool operator==(const SnapshotDeclined&) const = default;
};

/// Campaign now (thesis 3.10).
struct TimeoutNow {
  bool operator==(const TimeoutNow&) const = default;
};

/// To a node that the committed membership set at `membership` does not name.
struct Removed {
  Index membership;

  bool operator==(const Removed&) const = default;
};

using MessageBody =
    std::variant<PreVoteRequest, PreVoteReply, VoteRequest, VoteReply, AppendRequest,
                 AppendAccepted, AppendRejected, Heartbeat, HeartbeatReply, SnapshotOffer,
                 SnapshotDeclined, TimeoutNow, Removed>;

struct Message {
  NodeId from;
  NodeId to;
  Term term;  ///< The sender's current term.
  MessageBody body;
  Duration clock{0};  ///< The sender's, when the message left; 0: not known.
};

/// The name of the body's type: "append request".
const char* name_of(const MessageBody&);
/// Says that an election waits for these copied voters, and what to do. Empty if there is none.
std::string describe_wait_for_copies(const std::vector<NodeId>& copies);
/// One line for logs, scripts and traces.
std::string describe(const Message&);

}  // namespace raft
