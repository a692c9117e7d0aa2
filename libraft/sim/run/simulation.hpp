// One run: founds a cluster, injects faults, stops them, and judges the result.
#pragma once

#include <string_view>

#include <libraft/sim.hpp>
#include "sim/faults/action.hpp"
#include "sim/run/cluster.hpp"

namespace raft::sim {

/// As the public replay(), but violations get no explanation.
Result<Summary> replay(std::string_view script, const Options& options, const Subject& subject,
                       const Epilogue& epilogue);

class Simulation {
 public:
  Simulation(const Profile& profile, const Options& options, const Subject& subject,
             Comparison* comparison = nullptr);

  Summary run(const Schedule& schedule, const Epilogue& epilogue = {});
  /// Ends the run as `endless` after so many events.
  void limit_steps(std::uint64_t steps) { world_.steps_max = steps; }
  /// After the run: that of the group of the violation, or else of the first.
  Transcript take_transcript() { return std::move(world_.transcript(failed_group())); }

 private:
  void run_phases(const Schedule& schedule, const Epilogue& epilogue);
  bool found();
  void safety_phase(const Schedule& schedule);
  void halt();
  void check_end();
  void check_history();
  void check_history(const History& history);
  void require(bool is_so, const char* invariant, const std::string& what);
  GroupId failed_group() const;
  void draw_picture() const;
  Summary summary() const;
  Trace::Sink printer(std::ostream* out, bool shows_packets);

  const Profile profile_;
  std::ostream* const picture_;
  Timeline timeline_;
  Cluster cluster_;
  World& world_ = cluster_.world;
  Checkers& checkers_ = world_.checkers();
  std::uint64_t histories_unknown_ = 0;
};

}  // namespace raft::sim
