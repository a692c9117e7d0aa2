// Decides whether a node may be added to a group (thesis 4.1). Both sides check each other.
#pragma once

#include <string>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include "protocol/service.hpp"
#include "replica/bootstrap/start_context.hpp"

namespace raft::replica {

/// Checks that the expected node has answered, belongs to no other cluster, and supports the
/// cluster version. Returns the change that adds it as a learner, with the instance id from its
/// answer.
Result<MembershipChange> change_to_add(Member member, const Introduction& introduction,
                                       ClusterId cluster, ClusterVersion version);

/// Returns the error for an addition that is cancelled before the new node has answered.
Error no_introduction(const std::string& address);

/// Checks whether the node `by` may add this node. `replica` is null until there is one.
Result<void> admit(const StartContext& start, const Hello& by, const Replica* replica);

/// Passes a JoinRequest to the replica. A leader first dials the joining node, because an
/// unreachable voter would count in every majority and never answer.
void admit_joiner(const StartContext& start, ServiceMessage message, Reply reply, Replica& replica);

}  // namespace raft::replica
