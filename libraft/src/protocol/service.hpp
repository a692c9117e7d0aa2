// Messages between replicas besides those of Raft itself: requests that a follower forwards to the
// leader, joining, and the bytes of snapshots.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include <libraft/types.hpp>
#include "protocol/entry.hpp"
#include "protocol/hello.hpp"
#include "protocol/message.hpp"

namespace raft {

/// Numbers a node's requests to others within one of its lives.
struct RequestId {
  BootNumber boot;
  std::uint64_t number = 0;

  auto operator<=>(const RequestId&) const = default;
};

/// The deadline of a forwarded request, by the clock of the leader of `term`.
struct Expiry {
  Term term;  ///< 0: there is none.
  Duration at{0};

  bool operator==(const Expiry&) const = default;
};

/// Forwarded by a follower. The receiver never forwards it again.
struct ProposeRequest {
  RequestId id;
  Command command;
  std::uint32_t machine_version = 1;  ///< That the command needs.
  Expiry expiry{};
  bool frees_space = false;
  /// Once a leader has refused a command, it refuses the later ones of that chain. 0: it is in
  /// none.
  std::uint64_t chain = 0;

  bool operator==(const ProposeRequest&) const = default;
};

struct ProposeReply {
  RequestId id;
  std::uint8_t error = 0;  ///< An Errc; 0: applied.
  EntryId entry;           ///< 0 without an error: it may be applied, but its reply cannot be sent.
  Bytes reply;
  Cause cause = Cause::none;  ///< Of the error. Since version 5.

  bool operator==(const ProposeReply&) const = default;
};

/// A follower asks the leader for a read index, once for all reads of a turn.
struct ReadRequest {
  RequestId id;
  bool lease = false;  ///< May be answered by the lease.

  bool operator==(const ReadRequest&) const = default;
};

struct ReadReply {
  RequestId id;
  std::uint8_t error = 0;  ///< An Errc; 0: granted.
  Index index;

  bool operator==(const ReadReply&) const = default;
};

struct ChangeRequest {
  RequestId id;
  MembershipChange change;
  Expiry expiry{};

  bool operator==(const ChangeRequest&) const = default;
};

struct TransferRequest {
  RequestId id;
  NodeId target;
  Expiry expiry{};

  bool operator==(const TransferRequest&) const = default;
};

/// Answers a ChangeRequest, TransferRequest, JoinRequest, FoundingRequest or AdmissionRequest.
struct ServiceReply {
  RequestId id;
  std::uint8_t error = 0;  ///< An Errc; 0: done.
  std::string detail;
  NodeId leader;               ///< With not_leader: the leader, if known.
  std::string leader_address;  ///< With not_leader: its address.
  ClusterId cluster;           ///< On success of a join.
  ClusterVersion accepted{};   ///< For a founder: the newest to begin with.
  Term term{};                 ///< For a founder: the sender's, kept of an erased group.
  Cause cause = Cause::none;   ///< Of the error. Since version 5.

  void refuse(const Error& why) {
    error = static_cast<std::uint8_t>(why.code);
    detail = why.detail;
    cause = why.cause;
  }
  /// Precondition: `error` is not 0.
  Error refusal() const { return {static_cast<Errc>(error), detail, cause}; }
  bool operator==(const ServiceReply&) const = default;
};

/// Asks to be added as a learner that is promoted once it has caught up. Sent on an `introduce`
/// connection, to any member.
struct JoinRequest {
  RequestId id;
  Member member;
  ClusterVersion newest{};  ///< That the joining node can run.

  bool operator==(const JoinRequest&) const = default;
};

/// Asks whether a cluster can be founded of these members, both nodes among them. Sent on an
/// `introduce` connection, to each of them.
struct FoundingRequest {
  RequestId id;
  InstanceId instance;          ///< Of the node that asks.
  std::vector<Member> members;  ///< By ascending id, without instances.

  bool operator==(const FoundingRequest&) const = default;
};

/// Asks whether a member may add the receiver to the group. Sent on an `introduce` connection.
struct AdmissionRequest {
  RequestId id;
  Hello asker{};  ///< Not sent: the receiver takes it from the connection.

  bool operator==(const AdmissionRequest&) const = default;
};

/// The address of a node since its start number `boot`. An address is a hint, not an identity.
struct Place {
  NodeId node;
  InstanceId instance;
  BootNumber boot;
  std::string address;

  bool operator==(const Place&) const = default;
};

/// Tells a peer new addresses of other nodes, which the membership does not name yet.
struct PlacesKnown {
  std::vector<Place> places;

  bool operator==(const PlacesKnown&) const = default;
};

/// Which node answered at an address and, if it was asked something, its reply.
struct Introduction {
  Hello peer;
  std::optional<ServiceReply> reply;
};

/// Which snapshot transfer is meant: one offer of one leader.
struct TransferId {
  Term term;
  PeerSession session;
  Index last;

  auto operator<=>(const TransferId&) const = default;
};

/// The receiver asks for bytes, several requests ahead.
struct ChunkRequest {
  TransferId transfer;
  std::uint64_t offset = 0;
  std::uint32_t bytes_max = 0;

  bool operator==(const ChunkRequest&) const = default;
};

/// Bytes at an offset; empty when the sender no longer holds that snapshot.
struct Chunk {
  TransferId transfer;
  std::uint64_t offset = 0;
  Bytes bytes;

  bool operator==(const Chunk&) const = default;
};

/// Asks a member which versions it can run in this group.
struct VersionRequest {
  bool operator==(const VersionRequest&) const = default;
};

/// Holds for as long as the connection that it came on.
struct VersionReply {
  InstanceId instance;      ///< Of the sender.
  ClusterVersion newest;    ///< That its program can run.
  ClusterVersion accepted;  ///< The newest to which the cluster may be raised.
  std::uint32_t priority = 1;
  Health health{};
  bool is_full = false;

  bool operator==(const VersionReply&) const = default;
};

/// Asks the leader for a Compare entry above `after`. Has no answer.
struct CompareRequest {
  Index after;
  NodeId trusted{};  ///< See Compare.

  bool operator==(const CompareRequest&) const = default;
};

/// Asks a member for the digest of its state at a Compare entry.
struct DigestRequest {
  Index index;

  bool operator==(const DigestRequest&) const = default;
};

/// Not sent before the sender has applied the entry.
struct DigestReply {
  enum class State : std::uint8_t {
    hashing = 1,  ///< `value` is the number of bytes so far.
    known,        ///< `value` is the digest.
    absent,   ///< The sender has passed the entry without one; or `value` is 1, and it is stuck.
    healing,  ///< The sender has no state.
  };

  Index index;
  InstanceId instance;  ///< Of the sender.
  State state = State::absent;
  std::uint64_t value = 0;
  bool is_copy = false;   ///< The state is from a peer, and not confirmed yet.
  bool is_split = false;  ///< The sender knows of a split that is not settled.
  /// The sender has ended this comparison without the trusted member's digest.
  bool is_void = false;

  bool operator==(const DigestReply&) const = default;
};

/// A damaged replica asks a member for a snapshot that reaches `minimum`.
struct HealRequest {
  Index minimum;
  Index confirmed_after;  ///< A comparison above this index must have confirmed the member's state.

  bool operator==(const HealRequest&) const = default;
};

/// With neither a refusal nor a snapshot, one is being prepared. Its bytes are fetched with a
/// TransferId of term 0.
struct HealReply {
  std::string refusal;
  std::optional<SnapshotInfo> snapshot;

  bool operator==(const HealReply& other) const {
    const auto key = [](const HealReply& of) {
      const SnapshotInfo file = of.snapshot.value_or(SnapshotInfo{});
      return std::tuple(of.refusal, file.meta.last, file.bytes, file.crc);
    };
    return key(*this) == key(other);
  }
};

/// Between two nodes. It stands in for the heartbeats of groups that sleep, and tells a peer that
/// none of them is held up behind other messages.
struct NodeHeartbeat {
  Duration clock{0};  ///< The sender's, as in Message.

  bool operator==(const NodeHeartbeat&) const = default;
};

/// The leader of `term` stops its heartbeats; all entries up to `last` are committed.
struct SleepRequest {
  Term term;
  Index last;

  bool operator==(const SleepRequest&) const = default;
};

/// The sender does not sleep, so the receiver must not either.
struct WakeRequest {
  bool operator==(const WakeRequest&) const = default;
};

using ServiceBody =
    std::variant<ProposeRequest, ProposeReply, ChangeRequest, TransferRequest, ServiceReply,
                 JoinRequest, ChunkRequest, Chunk, ReadRequest, ReadReply, FoundingRequest,
                 PlacesKnown, VersionRequest, VersionReply, CompareRequest, DigestRequest,
                 DigestReply, HealRequest, HealReply, AdmissionRequest, NodeHeartbeat, SleepRequest,
                 WakeRequest>;

struct ServiceMessage {
  NodeId from;
  NodeId to;
  ServiceBody body;

  bool operator==(const ServiceMessage&) const = default;
};

const char* name_of(const ServiceBody&);

}  // namespace raft
