// Faults that last, each in a cluster that has recovered from all others. While the fault goes on,
// the healthy majority must keep its promises within a bound. A run ends with at most one trial.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "core/random.hpp"
#include "sim/clients/inquiries.hpp"
#include "sim/clients/operator.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {

/// All nodes must be up and converged. A trial that the cluster is too small for does nothing.
class Trials {
 public:
  /// `inquiries`: of the first group, which all trials concern.
  Trials(World& world, Operator& its_operator, Inquiries& inquiries);

  /// Draws one of the trials that the profile allows.
  void run_one();

  void stalls_leader();         ///< V14: a leader whose machine hangs or lags stops no writes.
  void damages_leader();        ///< V15: nor does a damaged one, even while all disks are short.
  void slows_leader();          ///< V26: a leader with a slow disk or machine hands over.
  void stalls_everyone();       ///< V27: but not if all machines hang.
  void stalls_followers();      ///< V16: nor does a minority whose machines hang or are full.
  void slows_links();           ///< V17: a large command on slow links deposes no leader.
  void deserts_leader();        ///< V18: a leader whose followers stop the group steps down.
  void rots_log();              ///< V28: a follower catches up although the leader's log rots.
  void stalls_source();         ///< H6: a replica heals although one sound member hangs.
  void leaves_one_learner();    ///< H7: the voters heal from a learner.
  void copies_wrong_state();    ///< H3, H5, H8: a wrong state and its copy do not win.
  void restarts_wrong_state();  ///< H4: a restart does not undo a verdict.
  void waits_for_election();    ///< V20: requests are served soon after an election.
  void counts_messages();       ///< V21: a write costs a few messages for each follower.
  void idles_for_hours();       ///< D13: a session lasts an hour, and no longer.

 private:
  std::vector<NodeId> voters() const;
  /// The voters but the leader, in a drawn order.
  std::vector<NodeId> followers();
  bool may_damage() const;
  bool serves(NodeId through, bool frees_space);
  bool heals();
  void restart(NodeId id);
  void compares();
  Result<Applied> answer_to(NodeId node, const Command& command);
  void begin(const char* name);
  void require(bool is_so, const char* invariant, const std::string& what);

  World& world_;
  Operator& operator_;
  Inquiries& inquiries_;
  core::Random random_;
  const Duration timeout_;  ///< T.
  NodeId leader_;           ///< When the trial begins.
};

}  // namespace raft::sim
