// One run: founds a cluster, injects faults, stops them, and judges the result.
#pragma once

#include <deque>

#include <libraft/sim.hpp>
#include "sim/checkers/checkers.hpp"
#include "sim/clients/calls.hpp"
#include "sim/clients/clients.hpp"
#include "sim/clients/operator.hpp"
#include "sim/faults/action.hpp"
#include "sim/faults/nemesis.hpp"
#include "sim/run/liveness.hpp"
#include "sim/run/profile.hpp"
#include "sim/world/effects.hpp"
#include "sim/world/trace.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {

class Simulation {
 public:
  Simulation(const Profile& profile, const Options& options, const Subject& subject,
             Comparison* comparison = nullptr);

  Summary run(const Schedule& schedule);

 private:
  void run_phases(const Schedule& schedule);
  bool found();
  void safety_phase(const Schedule& schedule);
  void halt();
  void check_end();
  void check_history();
  void check_history(const History& history);
  void require(bool is_so, const char* invariant, const std::string& what);
  void draw_picture() const;
  Summary summary() const;
  Trace::Sink printer(std::ostream* out);

  const Profile profile_;
  std::ostream* const picture_;
  Timeline timeline_;
  Trace trace_;
  Effects effects_;
  World world_;
  Checkers& checkers_;
  Calls calls_;
  Operator operator_;
  std::deque<Clients> clients_;  ///< Of each group.
  Nemesis nemesis_;
  Liveness liveness_;
  std::uint64_t histories_unknown_ = 0;
};

}  // namespace raft::sim
