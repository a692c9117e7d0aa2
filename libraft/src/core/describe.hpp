// The core's state and outputs as text, for assertions, scripts, traces, logs and operators.
#pragma once

#include <string>

#include <libraft/error.hpp>
#include "core/ready.hpp"
#include "core/reasons.hpp"

namespace raft::core {

class Core;

/// One line: role, term, leader, commit, log, and on a leader a bar per peer.
std::string describe(const Core& core);
std::string describe(const Note& note);
std::string describe(const PersistWork& work);

/// See Status::change_waits_for.
std::string describe(const ChangeWait& wait);
/// The refusal of a second change of members, while the first waits for `wait`.
Error change_under_way(const ChangeWait& wait);
Error refusal_for(const Objection& objection);

}  // namespace raft::core
