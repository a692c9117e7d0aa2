// Checks GroupOptions.
#pragma once

#include <libraft/error.hpp>
#include <libraft/options.hpp>
#include "replica/tuned_options.hpp"

namespace raft::replica {

/// invalid_argument: the detail names the option. To be called before a group is founded or opened:
/// a value too large for a message would be noticed only once it is in the log.
Result<void> check(const TunedOptions& options);

}  // namespace raft::replica
