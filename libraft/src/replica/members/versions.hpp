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
/// The same, limited by GroupOptions::hold_version.
ClusterVersion accepted_version(const GroupOptions& options);
/// The newest version that both cover.
ClusterVersion older_of(ClusterVersion a, ClusterVersion b);
/// The oldest version that covers both.
ClusterVersion newer_of(ClusterVersion a, ClusterVersion b);

/// Fails with newer_format, naming both versions, if a node whose newest version is `newest` cannot
/// take part in a cluster of version `cluster`.
Result<void> check_version(NodeId node, ClusterVersion newest, ClusterVersion cluster);
/// The same for a node of which only the hello is known, and so only the library's version.
Result<void> check_version(const Hello& hello, ClusterVersion cluster);

/// Asks each member for its versions, once per connection: a node that reconnects may run another
/// release. A member whose connection has version 1 cannot be asked, and runs version 1.
class Versions {
 public:
  Versions(NodeId id, InstanceId instance, const GroupOptions& options, Transport& transport,
           const std::set<NodeId>& connected);

  /// Asks the members that have not answered yet, or all with GroupOptions::probe_members. To be
  /// called now and then.
  /// Returns whether it has queued a request.
  bool ask(const Membership& membership, Instant now);
  void answer(NodeId to, const Health& health, bool is_full);
  void answered(NodeId from, const VersionReply& reply);
  /// Whether the message brings no news: it is a request, or a reply with the same versions and
  /// priority as the last one.
  bool is_routine(const ServiceMessage& message) const;
  /// The connection to the peer has ended, or was replaced.
  void forget(NodeId peer) { peers_.erase(peer); }

  /// The newest version that all members accept, learners too; never below the one in force.
  ClusterVersion agreed(const Membership& membership) const;
  std::vector<MemberVersion> of_members(const Membership& membership) const;
  /// GroupOptions::priority of a peer. Absent: it is not connected, or has not told it yet.
  std::optional<std::uint32_t> priority_of(NodeId peer) const;
  /// Returns this node's priority. Peers learn of a change with the next answer().
  std::uint32_t priority() const { return own_.priority; }
  void set_priority(std::uint32_t priority) { own_.priority = priority; }
  /// With GroupOptions::probe_members, the last answer of a member that is not silent.
  const VersionReply* probed(NodeId peer) const;
  /// See Status::version_waits_for.
  std::string waits_for(const Membership& membership) const;

 private:
  struct Peer {
    Instant ask_again_at{};
    std::optional<VersionReply> reply;
    std::uint64_t unanswered = 0;  ///< Requests since the last reply.
  };

  /// A member's hold_version. It outlasts the member's removal for a while, since a node that is
  /// replaced is removed first.
  struct KnownHold {
    ClusterVersion accepted;
    std::optional<Instant> removed_at{};
  };

  MemberVersion of(const Member& member) const;

  const NodeId id_;
  const GroupId group_;
  const bool probes_;
  VersionReply own_;
  Transport& transport_;
  const std::set<NodeId>& connected_;  ///< As the replica has been told.
  std::map<NodeId, Peer> peers_;       ///< Those that were asked on their present connection.
  std::map<NodeId, KnownHold> holds_;
};

}  // namespace raft::replica
