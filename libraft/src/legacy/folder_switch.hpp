// Replaces the files of several folders of a data directory, all or none. README.md has the steps.
#pragma once

#include <string>

#include <libraft/error.hpp>

namespace raft::legacy {

/// Makes the folder in which the next files of `folder` are built. Call it for the log first.
Result<std::string> make_work_folder(const std::string& folder);

/// The one rename after which the next files count. They must be durable.
Result<void> decide_switch(const std::string& directory);

/// Whether a switch was decided and is not complete.
bool is_switching(const std::string& directory);

/// Completes a switch that was decided, or removes the work folders of one that was not. May be
/// repeated after a crash or an error.
Result<void> settle_switch(const std::string& directory);

}  // namespace raft::legacy
