// Whether the notes of a turn, from which the log and the counters are made, tell what happened.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "core/core.hpp"
#include "sim/checkers/ghost.hpp"

namespace raft::sim::what_if {

/// What a core was like before a turn.
struct Facts : Sight {
  explicit Facts(const core::Core& core);

  EntryId last;
  LoggedMembership membership;
  bool is_removed;
  std::optional<core::Transfer> transfer;
  bool has_given_lease_up = false;
  std::vector<std::pair<NodeId, core::Progress::State>> peers;
};

/// A note that is missing, or that tells of something that has not happened.
std::optional<core::NoteKind> wrong_note(const Facts& before, const core::Core& core,
                                         const core::Ready& ready);

}  // namespace raft::sim::what_if
