// Parts of the texts that the simulator looks for in log lines and in its own reports, so that it
// can explain them. The code that writes a phrase and the code that finds it share one constant.
#pragma once

namespace raft::phrase {

/// Follows a follower's name in the leader's log line about a delayed snapshot.
inline constexpr const char* waits_for_fresh_snapshot = " waits for a fresh snapshot";
/// An exception from user code is reported as, for example, "the state machine threw: TEXT".
inline constexpr const char* state_machine = "the state machine";
inline constexpr const char* threw = " threw";
/// Follows a node's name when the simulator reports that the snapshots of two nodes differ.
inline constexpr const char* has_another_snapshot = " has another snapshot";
/// Follows the name of a file in which a simulated crash has left holes.
inline constexpr const char* has_zeros = "has zeros";

}  // namespace raft::phrase
