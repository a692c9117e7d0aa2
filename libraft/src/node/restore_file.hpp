// The backup that `raftctl restore` leaves in a data directory, for the next bootstrap.
#pragma once

#include <string>

#include <libraft/options.hpp>
#include "node/data_directory.hpp"

namespace raft::node {

/// Returns the path of that backup if the group is to begin with it, and otherwise nothing. That
/// holds only for the first bootstrap of group 0 in this directory. So a file that is left behind
/// never replaces a newer state.
/// Errors, after which the group must not begin at all: the file cannot be read, its copy is
/// unfinished, it lies in the parent of the data directory, or `options` name another first state.
Result<std::string> find_restore_file(DataDirectory& directory, const GroupOptions& options);

}  // namespace raft::node
