// Checks GroupOptions.
#pragma once

#include <libraft/error.hpp>
#include <libraft/options.hpp>

namespace raft::replica {

/// invalid_argument: the detail names the option. To be called before a group is founded or opened:
/// a value too large for a message would be noticed only once it is in the log.
Result<void> check(const GroupOptions& options);

}  // namespace raft::replica
