// Phrases that code searches for in error texts and log lines, where no error code distinguishes
// the cases. The code that writes a phrase and the code that searches for it share one constant.
#pragma once

namespace raft::detail::phrase {

/// Follows a node's name in the `conflict` error that refuses a second bootstrap. Peers send this
/// text to each other, so it must keep the wording of earlier releases.
inline constexpr const char* belongs_to_cluster = " already belongs to cluster ";
/// Follows a node's name in the `conflict` that refuses a membership change until that node has
/// restored its snapshot. Peers send this text too, so it must not change.
inline constexpr const char* is_restoring = "is restoring its state";
/// Begins the `conflict` that refuses a membership change until a new voter could be elected.
/// Peers send this text too.
inline constexpr const char* no_successor = "no new voter could succeed the leader";
/// The reason of a handshake's refusal, in TransportStatus::Peer::last_error.
inline constexpr const char* wrong_cluster = "wrong cluster";
/// That refusal's detail is "this is cluster ID, not ID", or ends with "none" if the refused node
/// has no cluster. Peers send this text, so it must not change.
inline constexpr const char* this_is_cluster = "this is cluster ";
inline constexpr const char* no_cluster = "none";
/// Precedes the node's address in Status::waiting_for while the node waits to be added.
inline constexpr const char* to_reach_it_at = " to reach it at ";
/// Precedes the reason why a request or a repair is stalled, as in "waiting for other nodes".
inline constexpr const char* waiting_for = "waiting for ";
/// Appears in Status::damage while a healing replica restores a peer's snapshot.
inline constexpr const char* restoring = "restoring ";
/// The complete Error::detail of a cancelled operation that fails with `timed_out`.
inline constexpr const char* cancelled = "cancelled";
/// Precedes the folder's path in each error from the log's database.
inline constexpr const char* log_database = "log database ";
/// Follows a node's name in the `conflict` error of a request to trust that node's state.
inline constexpr const char* gave_no_digest = " gave no digest";
/// Appears after a follower's name in the leader's log line about a delayed snapshot.
inline constexpr const char* waits_for_fresh_snapshot = " waits for a fresh snapshot";
/// An exception from user code is reported as, for example, "the state machine threw: TEXT".
inline constexpr const char* state_machine = "the state machine";
inline constexpr const char* threw = " threw";
/// Follows a node's name when the simulator reports that the snapshots of two nodes differ.
inline constexpr const char* has_another_snapshot = " has another snapshot";
/// Follows the name of a file in which a simulated crash has left holes.
inline constexpr const char* has_zeros = "has zeros";

}  // namespace raft::detail::phrase
