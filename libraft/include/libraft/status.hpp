// The state of a group at one moment.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include <libraft/types.hpp>

namespace raft {

enum class RoleNow : std::uint8_t { follower, pre_candidate, candidate, leader };

/// "follower", "pre-candidate", ...
const char* to_string(RoleNow);

/// Counts by upper bound, four buckets per power of two; values in any one unit.
class Histogram {
 public:
  void record(std::uint64_t value);
  std::uint64_t count() const { return count_; }
  std::uint64_t sum() const { return sum_; }
  /// How many recorded values are at most `bound` (rounded up to a bucket's bound).
  std::uint64_t at_most(std::uint64_t bound) const;

 private:
  std::array<std::uint64_t, 160> buckets_{};
  std::uint64_t count_ = 0;
  std::uint64_t sum_ = 0;
};

/// Whether a member keeps up, as it told last.
struct MemberHealth {
  Index applied{};
  /// How long its writes of the log have taken lately, or the present one takes. 0: it has written
  /// nothing lately.
  Duration sync_time{0};
  /// The same for committed entries, from their turn until the state machine has applied them. On
  /// a leader, the first seconds of a read or a capture do not count.
  Duration apply_delay{0};
  bool is_short = false;      ///< It has a Status::shortage.
  bool is_restoring = false;  ///< From a snapshot; it serves nothing meanwhile.
  bool is_healing = false;    ///< It has no usable state, and waits for a snapshot.
  /// Its disk or its state machine takes a fifth of the election timeout or more, and four times as
  /// long as that of a majority.
  bool is_slow = false;
};

/// How far the leader has brought another member.
struct Replication {
  Index match{};  ///< Known to be on its disk.
  Duration since_contact{0};
  Duration round_trip{0};  ///< Smoothed, of heartbeats only: appends wait for the peer's disk.
  bool receiving_snapshot = false;
  std::uint64_t snapshot_bytes_sent = 0;
  std::uint64_t snapshot_bytes_total = 0;
  bool snapshot_failed = false;  ///< It needs a snapshot, and the last attempt to send one failed.
  /// The leader does not count on it: its connection broke, or it has not answered in this group
  /// for an election timeout.
  bool is_overdue = false;

  /// Whether it has acknowledged entries to this leader. Until then `match` and `since_contact`
  /// say nothing.
  bool has_answered() const { return match != Index{}; }
};

/// The worst that a node knows of a member. Each value is worse than those before it.
enum class MemberState : std::uint8_t {
  unknown,  ///< It is connected, but has not told its health.
  ok,
  slow,          ///< See MemberHealth::is_slow.
  storage_full,  ///< It has a Status::shortage.
  restoring,
  healing,
  /// It is not connected, or has not answered for about three seconds. A follower notices the
  /// latter only with GroupOptions::probe_members.
  silent,
};

/// The name of the value, as in the source.
const char* to_string(MemberState);

/// A member, as this node knows it.
struct MemberStatus {
  NodeId id{};
  MemberState state = MemberState::unknown;
  /// Of this node itself; of all members on the leader, and elsewhere with probe_members.
  std::optional<MemberHealth> health{};
  /// What its program can run. Absent while it is not connected.
  std::optional<ClusterVersion> newest{};
  std::optional<ClusterVersion> accepted{};  ///< The same, limited by its hold_version.
  std::optional<Replication> replication{};  ///< On the leader, for the other members.
};

/// The result of comparing the replicas' states at one index, as one node sees it.
struct StateComparison {
  enum class Verdict : std::uint8_t {
    equal,     ///< A majority of the voters has one digest, and no member has another.
    outvoted,  ///< A majority has one digest, and the members in `differing` have another.
    /// Digests differ, and it cannot be told which is right: no replica is overwritten. Later
    /// comparisons keep this verdict until one settles it: see Group::async_trust_state().
    split,
    incomplete,  ///< Digests do not differ, but fewer than a majority gave one.
  };

  Index index{};
  Verdict verdict = Verdict::incomplete;
  /// Members with another digest than the majority's; if `split`, all that gave one.
  std::vector<NodeId> differing{};
  std::vector<NodeId> absent{};  ///< Members that gave none: down, far behind, or damaged.
  std::uint64_t bytes = 0;       ///< That this node has hashed.
  Duration age{0};               ///< Since it ended.
  /// Members whose state came from another member's snapshot, and that no comparison has confirmed
  /// since. Their digests outvote no other member.
  std::vector<NodeId> copies{};
};

/// "equal", "outvoted", "split", "incomplete".
const char* to_string(StateComparison::Verdict);

struct Counters {
  std::uint64_t elections_started = 0;
  std::uint64_t elections_won = 0;
  std::uint64_t snapshots_taken = 0;
  std::uint64_t snapshots_sent = 0;  ///< Completely.
  std::uint64_t snapshots_installed = 0;
  std::uint64_t absurd_terms = 0;  ///< Messages ignored for a term 2^32 or more above this node's.
  std::uint64_t lease_reads = 0;   ///< Granted as the leader without a read round.
  std::array<std::uint64_t, errc_count> proposals{};  ///< By Errc; [0] counts the applied ones.
  Histogram propose_to_applied_us{};
  Histogram apply_us{};  ///< One run of entries.
  Histogram sync_us{};   ///< One write of the log, synced.
  Histogram batch_entries{};
  std::uint64_t comparisons = 0;  ///< That have ended.
  std::uint64_t healings = 0;     ///< That have replaced this replica's state.
};

struct Status {
  NodeId id{};
  GroupId group{};
  RoleNow role = RoleNow::follower;
  Term term{};
  NodeId leader{};         ///< 0 while unknown.
  Duration leader_for{0};  ///< Since this node learned who leads.
  /// From the last contact with the former leader until this node learned of the present one; 0 if
  /// it knows of no former one.
  Duration elected_in{0};
  /// Voters connected with this node, itself included. In a joint membership: of the half in which
  /// most are missing. A connected node counts even if it does not run this group.
  std::size_t voters_reached = 0;
  std::size_t voters_needed = 0;  ///< With fewer no leader can be elected.
  Index commit{};
  Index applied{};
  Index first_index{};  ///< Of the oldest entry still in the log.
  Index last_index{};
  /// In force; never null, empty until this node has received one.
  LoggedMembership membership{{}, std::make_shared<const Membership>()};
  bool is_member = false;  ///< Named by the membership in force.
  bool is_removed = false;
  /// Why this node does not take part yet: what it waits for; empty once it does.
  std::string waiting_for{};
  /// Disk space or descriptors are short, for the log or the state machine, or soon will be.
  std::optional<Error> shortage{};
  std::optional<Error> failure{};
  std::size_t pending_proposals = 0;  ///< And changes of the membership.
  std::size_t pending_reads = 0;
  Duration since_leader_contact{0};  ///< On a follower.
  /// Those of `membership`, by ascending id.
  std::vector<MemberStatus> members{};
  std::uint64_t receiving_bytes = 0;  ///< Of a snapshot on its way to this node.
  std::uint64_t receiving_bytes_total = 0;
  Counters counters{};
  ClusterVersion version{};  ///< The newest that this node knows to be committed.
  /// The members that keep the cluster below the newest version of this node, each with the reason:
  /// "node 2 runs version 1 (libraft 3); node 3 is not connected". Empty: there is none.
  std::string version_waits_for{};
  /// For how long, by the log's clock, the client that is remembered longest has been silent.
  Duration oldest_session{0};
  std::optional<StateComparison> comparison{};  ///< The last one; after a restart only a `split`.
  /// While the replica heals: what is wrong with its state, and what it waits for.
  std::optional<Error> damage{};
  /// The group is idle, and its timers and the times since contacts stand still.
  bool is_asleep = false;
  /// Of the entry at `last_index`. Of two logs, that with the higher one is the more up to date.
  Term last_term{};
  /// Why this node could not write its last snapshot. Absent again once one succeeds. A durable
  /// machine writes snapshots only for peers, so there it is also absent while no peer needs one.
  std::optional<Error> snapshot_failure{};
  /// Why a change of members or a promotion waits for links between nodes, for example "node 4
  /// stays a learner until it reaches a majority of the voters". Empty: this node knows of no such
  /// wait. Only the leader and the learner itself know why a promotion waits.
  std::string change_waits_for{};
  /// The end of `damage`'s text: what the healing does or waits for.
  std::string healing_step{};
  /// `waiting_for` is that a member adds this node, which asks no member for that.
  bool waits_to_be_added = false;
  /// This node runs on a copy of its data directory, and has not caught up with a leader yet.
  bool is_copied = false;
  /// No leader is elected because these voters run on copies of their data directories, and another
  /// voter is away. why_no_leader() says what to do.
  std::vector<NodeId> waits_for_copies{};

  /// The entry of `members`. For a node that is no member, an entry of which nothing is known.
  MemberStatus member(NodeId node) const {
    for (const MemberStatus& known : members) {
      if (known.id == node) return known;
    }
    return {node};
  }
};

/// For a person: whether an election is under way or the majority is lost.
std::string why_no_leader(const Status& status);

/// The identity of a node, from its data directory.
struct NodeIdentity {
  NodeId id{};
  InstanceId instance{};
  ClusterId cluster{};  ///< 0 until founded or joined.
  BootNumber boot{};
  /// Joining a cluster, or waiting to be added. Continues by itself after a restart.
  bool joining = false;
  std::string address{};  ///< The address for other nodes, as Node::address().
};

/// The node's connections to others. Counts are of this process.
struct TransportStatus {
  struct Peer {
    NodeId id{};
    std::string address{};
    bool connected = false;
    std::string last_error{};  ///< Why the last attempt or connection failed; empty: none has.
    /// The peer has connected, but this node cannot dial it, and so cannot fetch its snapshots.
    bool dial_fails = false;
    bool is_of_other_cluster = false;  ///< The last handshake failed for that reason.
  };
  struct Certificate {
    std::int64_t expires_at = 0;  ///< In seconds of Unix time.
    std::string authority{};      ///< The subject of a CA's certificate. Empty: the node's own.
  };
  std::vector<Peer> peers{};
  /// In the handshake, for the certificate, cluster, node, instance or version.
  std::uint64_t connections_refused = 0;
  std::uint64_t frames_rejected = 0;  ///< Bad magic, checksum, length or content.
  std::uint64_t bytes_sent = 0;
  std::uint64_t bytes_received = 0;
  /// With TLS: of this node's loaded certificate and its CAs, the one that expires first.
  std::optional<Certificate> certificate{};
};

/// The warning that follows a certificate's name, such as " expires in 9 days". Empty: it is valid
/// for more than 30 days.
inline std::string expiry_warning(std::int64_t seconds_left) {
  constexpr std::int64_t day = std::int64_t{24} * 60 * 60;
  if (seconds_left > 30 * day) return {};
  if (seconds_left <= 0) return " has expired";
  if (seconds_left < 2 * day) return " expires within two days";
  return " expires in " + std::to_string(seconds_left / day) + " days";
}

}  // namespace raft
