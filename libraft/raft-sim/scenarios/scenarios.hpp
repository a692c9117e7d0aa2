// The scenarios. One that the cluster is too small for, or lacks the options for, does nothing.
#pragma once

#include "scenarios/stage.hpp"

namespace raft::sim::scenarios {

/// The Epilogue of raft-sim: checks the cluster at rest, plays about a third of the scenarios, and
/// then one of those after which the cluster is of no use. Maintenance on a new cluster follows.
void play_some(Cluster& cluster);

// at_rest.cpp
void rests(Stage& stage);  ///< A7, D14, V23: an idle cluster is tidy, quiet, and says so.

// requests.cpp; all are V22 and A7
void writes(Stage& stage);
void streams(Stage& stage);
void reads(Stage& stage);
void repeats(Stage& stage);
void follows_log(Stage& stage);
void compares(Stage& stage);

// members.cpp; all are V22 and A7
void changes_members(Stage& stage);
void transfers(Stage& stage);
void fills_disks(Stage& stage);
void outgrows_disks(Stage& stage);  ///< V29: disks that are full of log take writes again.
void raises_priority(Stage& stage);

// absences.cpp; all are V22 and A7
void stops_leader(Stage& stage);
void loses_leader(Stage& stage);
void breaks_links(Stage& stage);
void pauses(Stage& stage);
void restarts_group(Stage& stage);
void catches_up(Stage& stage);

// replacement.cpp
/// V4, refusal: a wiped node joins before its last group has removed it.
void returns_too_early(Stage& stage);

// leaders.cpp
void isolates_one(Stage& stage);  ///< V7: an isolated node unseats no leader.
void cuts_leader(Stage& stage);   ///< V8, V20: a leader without a majority is replaced.
void stalls_disks(Stage& stage);  ///< V11: disks that stall together unseat no leader.
void fills_leader(Stage& stage);  ///< V12: a leader with a full disk hands over.

// lasting.cpp
void stalls_leader(Stage& stage);     ///< V14: a machine that hangs or lags stops no writes.
void stalls_followers(Stage& stage);  ///< V16: nor do those of a minority.
void slows_leader(Stage& stage);      ///< V26: a leader with a slow disk or machine hands over.
void stalls_everyone(Stage& stage);   ///< V27: but not if all machines hang.
void slows_links(Stage& stage);       ///< V17: a large command on slow links deposes no leader.
void deserts_leader(Stage& stage);    ///< V18: a leader whose followers stop the group steps down.
void rots_log(Stage& stage);  ///< V28: a follower catches up although the leader's log rots.

// damage.cpp
void damages_leader(Stage& stage);        ///< V15: it stops no writes, even on short disks.
void stalls_source(Stage& stage);         ///< H6: a replica heals although a member hangs.
void leaves_one_learner(Stage& stage);    ///< H7: the voters heal from a learner.
void copies_wrong_state(Stage& stage);    ///< H3, H5, H8: a wrong state and its copy do not win.
void restarts_wrong_state(Stage& stage);  ///< H4: a restart does not undo a verdict.

// contradictions.cpp
/// O2: a replica that a member contradicts stops. The cluster is of no use afterwards.
void contradicts(Stage& stage);

// mistakes.cpp
void makes_mistakes(Stage& stage);  ///< O3: a disk fails at a start. Ends with first starts.

// starts.cpp
/// O3 to O5: nodes start, lose their disks and get old ones back, with drawn options. They have a
/// world of their own, so this one only lends its seed and gets the violation.
void draws_first_starts(World& world);

}  // namespace raft::sim::scenarios
