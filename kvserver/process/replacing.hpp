// `kvserver replace`: a node whose files are damaged or lost comes back under its id as a new
// member.
#pragma once

#include <string>
#include <vector>

#include <libraft/log_writer.hpp>
#include "kvserver/process/data_folder.hpp"
#include "kvserver/process/find_cluster.hpp"
#include "kvserver/process/options.hpp"

namespace kv {

/// Removes the member with this node's id from its cluster, moves the node's files into a new
/// subfolder of its data directory, and changes `options` and `contacts` so that a start joins that
/// cluster in the same role. The files stay in place unless the member is removed, and the call may
/// be repeated after any failure. Blocks for up to --join-timeout.
Failure prepare_replacement(Options& options, Contacts& contacts, const raft::LogWriter& log);

/// The subfolders in which replacements have kept a node's files, the newest first.
std::vector<std::string> replaced_folders(const std::string& data);

/// Returns text that suggests the `kvserver replace` command, for the exit message of a node whose
/// files are unusable. `words` are the program's name and the flags that the node was started with.
std::string replacement_advice(const std::vector<std::string>& words, raft::NodeId node);

}  // namespace kv
