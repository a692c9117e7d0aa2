// Decides whether a node that has answered at its address may be added as a member.
#pragma once

#include <string>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include "protocol/service.hpp"

namespace raft::replica {

/// Checks that the right node has answered, belongs to no other cluster and can run its version.
/// Returns the change that adds the node as a learner, with the instance that it has named.
Result<MembershipChange> change_to_add(Member member, const Introduction& introduction,
                                       ClusterId cluster, ClusterVersion version);

/// The error of a caller that has stopped waiting for the node's answer.
Error no_introduction(const std::string& address);

}  // namespace raft::replica
