// The drills. One that the cluster is too small for, or lacks the options for, does nothing.
#pragma once

#include "sim/drills/drill.hpp"

namespace raft::sim::drills {

/// Checks the cluster at rest, and then runs a few drawn drills. All nodes must be up.
void run_some(Drill& drill);

// at_rest.cpp
void rests(Drill& drill);  ///< A7, D14, V23: an idle cluster is tidy, quiet, and says so.

// requests.cpp; all are V22 and A7
void writes(Drill& drill);
void streams(Drill& drill);
void reads(Drill& drill);
void repeats(Drill& drill);
void follows_log(Drill& drill);
void compares(Drill& drill);

// members.cpp; all are V22 and A7
void changes_members(Drill& drill);
void transfers(Drill& drill);
void fills_disks(Drill& drill);
void raises_priority(Drill& drill);

// absences.cpp; all are V22 and A7
void stops_leader(Drill& drill);
void loses_leader(Drill& drill);
void breaks_links(Drill& drill);
void pauses(Drill& drill);
void restarts_group(Drill& drill);
void catches_up(Drill& drill);

// strangers.cpp
void meets_strangers(Drill& drill);  ///< O1: what a stranger sends costs only its connection.
/// O2: a replica that a member contradicts stops. The cluster is of no use afterwards.
void contradicts(Drill& drill);

// mistakes.cpp
void makes_mistakes(Drill& drill);  ///< O3: a wrong start is refused with its reason.

}  // namespace raft::sim::drills
