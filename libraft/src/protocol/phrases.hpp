// Wire version 4 has no field for the cause of a refusal, so its nodes search for these texts. They
// must not change while this release speaks that version.
#pragma once

#include <libraft/error.hpp>

namespace raft {

struct Refused;
struct ServiceReply;

namespace phrase {

/// Cause::cluster_exists. Follows a node's name.
inline constexpr const char* belongs_to_cluster = " already belongs to cluster ";
/// Cause::member_restoring. Follows a node's name.
inline constexpr const char* is_restoring = "is restoring its state";
/// Cause::no_successor. Begins the text.
inline constexpr const char* no_successor = "no new voter could succeed the leader";
/// Cause::not_reached. Follows the name of the joining node.
inline constexpr const char* not_reached = " cannot be reached at the address that it advertises, ";
/// The detail of Refusal::wrong_cluster is "this is cluster ID, not ID", or ends with "none" if the
/// refused node has no cluster.
inline constexpr const char* this_is_cluster = "this is cluster ";
inline constexpr const char* no_cluster = "none";

}  // namespace phrase

/// The cause that the text of a peer of version 4 names.
Cause cause_in_text(const ServiceReply& reply);
Cause cause_in_text(const Refused& refusal);

}  // namespace raft
