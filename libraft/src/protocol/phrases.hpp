// The texts by which nodes tell each other the cause of a refusal. The wire format has no field for
// a cause, and nodes of every release search for these texts, so they must not change.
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

/// The error in a peer's reply, with its cause.
Error error_in(const ServiceReply& reply);

/// Whether both sides of a refused handshake have a cluster, and these differ.
bool is_between_clusters(const Refused& refusal);

}  // namespace raft
