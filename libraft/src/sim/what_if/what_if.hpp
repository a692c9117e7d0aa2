// Asks what a core would do with inputs that a run hardly ever brings at this very moment.
#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include "sim/checkers/report.hpp"
#include "sim/what_if/copy.hpp"

namespace raft::sim::what_if {

/// Of one run.
class Examiner {
 public:
  /// After a turn. Examines copies of the core, unless one in such a state was examined before.
  void look_at(const core::Core& core, Duration now);
  /// The first one. It is reported if the run ends well: what has happened explains more than what
  /// might have.
  const std::optional<Violation>& finding() const { return finding_; }

 private:
  std::optional<Violation> finding_;
  std::set<std::uint32_t> examined_;
};

// Each takes the state as it is, and does nothing where its inputs make no sense.

// any_role.cpp
void refuses_calls(Copy copy);
void answers_stale_terms(Copy copy);
void distrusts_strangers(const Copy& copy);
void votes(const Copy& copy);
void hears_of_removal(const Copy& copy);
void stands_still(Copy copy);
void keeps_tombstone(const Copy& copy);

// following.cpp
void follows(Copy copy);

// leading.cpp
void leads(Copy copy);

// changing.cpp: for a leader whose peers have caught up
void hands_over(Copy copy);
void gets_stuck(const Copy& copy);
void changes_voters(const Copy& copy);
void sends_snapshot(Copy copy);

}  // namespace raft::sim::what_if
