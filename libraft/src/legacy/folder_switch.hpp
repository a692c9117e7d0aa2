// Atomically replaces the files in several folders of a data directory. README.md has the steps.
#pragma once

#include <string>

#include <libraft/error.hpp>

namespace raft::legacy {

/// Creates the work folder in which the new files for `folder` are built. Call it for the log
/// folder first: after a crash, settle_switch() removes uncommitted work folders only if the log
/// folder has one.
Result<std::string> make_work_folder(const std::string& folder);

/// Commits the switch to the new files with a single rename. The new files must already be durable.
Result<void> decide_switch(const std::string& directory);

/// Whether decide_switch() has committed a switch that is not complete yet.
bool is_switching(const std::string& directory);

/// Completes a committed switch, or removes the work folders of an uncommitted one. May be repeated
/// after a crash or an error.
Result<void> settle_switch(const std::string& directory);

}  // namespace raft::legacy
