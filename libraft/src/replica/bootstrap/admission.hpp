// Decides whether a node may be added to a group (Raft thesis, section 4.1). The group checks the
// new node, and the new node checks the group.
#pragma once

#include <string>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include "protocol/service.hpp"
#include "replica/bootstrap/start_context.hpp"

namespace raft::replica {

/// Returns the membership change that adds `member` as a learner. `introduction` is the answer from
/// the node at `member.address`, and supplies the instance id. Fails if that node has a different
/// id, belongs to another cluster, replies with an error, or does not support the cluster version.
Result<MembershipChange> change_to_add(Member member, const Introduction& introduction,
                                       ClusterId cluster, ClusterVersion version);

/// Returns the error to report if adding a member is cancelled before the node at `address` has
/// answered.
Error no_introduction(const std::string& address);

/// Checks whether a peer may add this node to the group. `by` is that peer's handshake message.
/// `replica` is null if this node has no replica of the group yet.
Result<void> admit(const StartContext& start, const Hello& by, const Replica* replica);

/// Passes a JoinRequest to the replica. A leader first dials the joining node, because an
/// unreachable voter would count in every majority and never answer.
void admit_joiner(const StartContext& start, ServiceMessage message, Reply reply, Replica& replica);

}  // namespace raft::replica
