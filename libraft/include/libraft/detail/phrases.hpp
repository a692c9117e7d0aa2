// The parts of error texts and log lines by which other code decides something, because no code
// tells the cases apart. The writer and the reader of each text share its constant.
#pragma once

namespace raft::detail::phrase {

/// After a node's name, in the `conflict` that refuses a second bootstrap. Peers send this text, so
/// it must stay as earlier releases word it.
inline constexpr const char* belongs_to_cluster = " already belongs to cluster ";
/// Follows a node's name in the `conflict` that refuses a membership change until that node has
/// restored its snapshot. Peers send this text too, so it must not change.
inline constexpr const char* is_restoring = "is restoring its state";
/// Begins what a request or a healing replica lacks.
inline constexpr const char* waiting_for = "waiting for ";
/// Begins the last step of a healing.
inline constexpr const char* restoring = "restoring ";
/// The whole detail of the `timed_out` that ends a cancelled operation.
inline constexpr const char* cancelled = "cancelled";
/// Before the folder, in each error of the log's engine.
inline constexpr const char* log_database = "log database ";
/// After a node's name, in the `conflict` that refuses to trust that node.
inline constexpr const char* gave_no_digest = " gave no digest";
/// After a follower's name, in the line that a leader logs.
inline constexpr const char* waits_for_fresh_snapshot = " waits for a fresh snapshot";
/// An exception of the user's code becomes "WHO threw: TEXT".
inline constexpr const char* state_machine = "the state machine";
inline constexpr const char* threw = " threw";
/// After a node's name, in a violation that the simulator reports.
inline constexpr const char* has_another_snapshot = " has another snapshot";
/// After the name of a file in which a simulated crash has left holes.
inline constexpr const char* has_zeros = "has zeros";

}  // namespace raft::detail::phrase
