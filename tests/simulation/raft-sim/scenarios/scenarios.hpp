// The scripted scenarios. A scenario does nothing if it needs more nodes or other options than the
// cluster has. Codes such as V22 name the invariants in docs/internals/invariants.md.
#pragma once

#include "scenarios/stage.hpp"

namespace raft::sim::scenarios {

/// Ends a raft-sim run (see Epilogue). Checks the idle cluster and runs about a third of the
/// scenarios, followed by one that leaves the cluster unusable. Finally runs the maintenance tests
/// on a new cluster.
void play_some(Cluster& cluster);

// at_rest.cpp
void rests(Stage& stage);  ///< A7, D14, V23: checks an idle cluster's status, files and activity.

// requests.cpp: these check the result of each call (V22) and the reported status (A7).
void writes(Stage& stage);
void streams(Stage& stage);
void reads(Stage& stage);
void repeats(Stage& stage);
void follows_log(Stage& stage);
void compares(Stage& stage);

// members.cpp: these check the result of each call (V22) and the reported status (A7).
void changes_members(Stage& stage);
void transfers(Stage& stage);
void fills_disks(Stage& stage);
void outgrows_disks(Stage& stage);  ///< V29: writes resume after the log has filled the disks.
void raises_priority(Stage& stage);

// absences.cpp: these check the result of each call (V22) and the reported status (A7).
void stops_leader(Stage& stage);
void loses_leader(Stage& stage);
void breaks_links(Stage& stage);
void pauses(Stage& stage);
void restarts_group(Stage& stage);
void catches_up(Stage& stage);

// A wiped node tries to rejoin when only some groups have removed its old replica. In those groups,
// the node must become a voter (V4). In the others, the leader must ignore the node (M11).
void returns_too_early(Stage& stage);

// leaders.cpp
void isolates_one(Stage& stage);  ///< V7: an isolated node unseats no leader.
void cuts_leader(Stage& stage);   ///< V8, V20: a leader without a majority is replaced.
void stalls_disks(Stage& stage);  ///< V11: a stall of all disks causes no leader change.
void fills_leader(Stage& stage);  ///< V12: a leader with a full disk transfers its leadership.

// lasting.cpp
/// V14: writes continue if the leader's state machine hangs or lags.
void stalls_leader(Stage& stage);
/// V16: writes continue if the state machines of a minority of the nodes stall.
void stalls_followers(Stage& stage);
/// V26: a leader with a slow disk or state machine transfers its leadership.
void slows_leader(Stage& stage);
/// V27: the leader does not change if all state machines hang.
void stalls_everyone(Stage& stage);
void slows_links(Stage& stage);  ///< V17: a large command on slow links deposes no leader.
/// V18: a leader steps down if its followers stop their replicas.
void deserts_leader(Stage& stage);
void rots_log(Stage& stage);  ///< V28: a follower catches up despite a corrupt leader log.

// damage.cpp
/// V15: a write that frees disk space still succeeds while all disks are low on space and the
/// leader's state is damaged.
void damages_leader(Stage& stage);
void stalls_source(Stage& stage);       ///< H6: a replica heals although a member hangs.
void leaves_one_learner(Stage& stage);  ///< H7: damaged voters are repaired from a learner.
/// H3, H5, H8: a corrupt state that spreads by snapshot never wins a state comparison.
void copies_wrong_state(Stage& stage);
/// H4: a replica whose state was found to be corrupt serves no reads, even after a restart.
void restarts_wrong_state(Stage& stage);

// contradictions.cpp
// O2: forges a message that conflicts with its recipient's state, such as one from a second leader
// in the same term. The member that may have lost data must stop. Leaves the cluster unusable.
void contradicts(Stage& stage);

// mistakes.cpp
/// O3: injects disk errors at startup. Also runs the scenarios in starts.cpp.
void makes_mistakes(Stage& stage);

// starts.cpp
// O3 to O5: nodes start with random options, and their disks are wiped or replaced with old ones.
// These nodes run in a separate World; `world` only supplies the seed and receives any violation.
void draws_first_starts(World& world);

}  // namespace raft::sim::scenarios
