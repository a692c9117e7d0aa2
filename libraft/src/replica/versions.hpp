// Tracks which versions the members of a group can run, and so how far the leader may raise the
// cluster version.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include "protocol/service.hpp"
#include "protocol/transport.hpp"

namespace raft::replica {

/// The newest version that a node with these options can run.
ClusterVersion newest_version(const GroupOptions& options);
/// Returns newest_version(), limited by GroupOptions::hold_version.
ClusterVersion accepted_version(const GroupOptions& options);
/// Returns the minimum of the library versions, and the minimum of the state machine versions.
/// If the resulting library version is 1, the state machine version is 1 too, because that library
/// version does not support versioning (Feature::versions).
ClusterVersion older_of(ClusterVersion a, ClusterVersion b);
/// Returns the maximum of the library versions, and the maximum of the state machine versions.
ClusterVersion newer_of(ClusterVersion a, ClusterVersion b);

/// Checks that `node`, which supports versions up to `newest`, can run in a cluster of version
/// `cluster`. If not, fails with newer_format and a message that includes both versions.
Result<void> check_version(NodeId node, ClusterVersion newest, ClusterVersion cluster);
/// Like the overload above, but checks only the library version, which is the only version in a
/// Hello.
Result<void> check_version(const Hello& hello, ClusterVersion cluster);

/// Tracks the versions that each member supports. A member is asked once per connection, because it
/// may run a different release after reconnecting.
class Versions {
 public:
  Versions(NodeId id, InstanceId instance, const GroupOptions& options, Transport& transport,
           const std::set<NodeId>& connected);

  /// Sends a VersionRequest to each member that has not answered yet, or to all members if
  /// GroupOptions::probe_members is set. Returns whether it has sent any. Call it periodically.
  bool ask(const Membership& membership, Instant now);
  void answer(NodeId to, const Health& health, bool is_full);
  void answered(NodeId from, const VersionReply& reply);
  /// Whether the message is a VersionRequest, or a VersionReply that repeats the versions and
  /// priority of the peer's previous reply. Neither carries new information.
  bool is_routine(const ServiceMessage& message) const;
  /// Call this when the connection to the peer has closed or was replaced.
  void forget(NodeId peer) { peers_.erase(peer); }

  /// Returns the newest version that all members, including learners, accept. The result is never
  /// below the current cluster version.
  ClusterVersion agreed(const Membership& membership) const;
  /// Returns all members, with only their ids and versions filled in.
  std::vector<MemberStatus> of_members(const Membership& membership) const;
  /// Whether the peer has left several probes in a row unanswered.
  bool is_silent(NodeId peer) const;
  /// Returns a peer's priority, or nullopt if the peer is not connected or has not reported it yet.
  std::optional<std::uint32_t> priority_of(NodeId peer) const;
  /// Returns this node's priority. Peers learn of a change with the next answer().
  std::uint32_t priority() const { return own_.priority; }
  void set_priority(std::uint32_t priority) { own_.priority = priority; }
  /// Returns the peer's last reply. Returns null if GroupOptions::probe_members is off, or if the
  /// peer does not answer.
  const VersionReply* probed(NodeId peer) const;
  /// Lists the members that keep the cluster below this node's newest version, each with the
  /// reason. The text is reported as Status::version_waits_for.
  std::string waits_for(const Membership& membership) const;

 private:
  struct Peer {
    Instant ask_again_at{};
    std::optional<VersionReply> reply;
    /// The number of VersionRequests sent to the peer since its last reply.
    std::uint64_t unanswered = 0;
  };

  /// The cap that a member puts on the cluster version (GroupOptions::hold_version). The cap stays
  /// for a while after the member's removal, so that the version does not rise while an operator
  /// replaces the node.
  struct KnownHold {
    ClusterVersion accepted;
    std::optional<Instant> removed_at{};
  };

  MemberStatus of(const Member& member) const;

  const NodeId id_;
  const GroupId group_;
  const bool probes_;
  VersionReply own_;
  Transport& transport_;
  const std::set<NodeId>& connected_;  ///< The connected peers, as reported to the replica.
  /// The peers that were sent a VersionRequest since they last connected.
  std::map<NodeId, Peer> peers_;
  std::map<NodeId, KnownHold> holds_;
};

}  // namespace raft::replica
