// `kvserver replace`: makes a node whose files are damaged or lost rejoin the cluster as a new
// member with the same node id.
#pragma once

#include <string>
#include <vector>

#include <libraft/log_writer.hpp>
#include <libraft/membership.hpp>
#include "kvserver/config/options.hpp"
#include "kvserver/daemon/data_folder.hpp"
#include "kvserver/daemon/find_cluster.hpp"

namespace kv {

/// Prepares this node to rejoin its cluster as a new member with the same id and role. It removes
/// the old member from the cluster, moves the node's files into a new subfolder of the data
/// directory, and sets up `options` and `contacts` for the join. The files are moved only after the
/// removal succeeds. The call may be retried after any failure. Blocks for up to --join-timeout.
Failure prepare_replacement(Options& options, Contacts& contacts, const raft::LogWriter& log);

/// A node that exits because its files are unusable.
struct FailedNode {
  std::vector<std::string> words;    ///< The program's name, and the flags on its command line.
  raft::MembershipPtr membership{};  ///< Null if its group has not started.
  bool is_founding = false;          ///< Its --join addresses have led to no cluster.
  bool is_refused = false;           ///< A cluster knows its id with other files.
};

/// Returns text that suggests the `kvserver replace` command, for that node's exit message. The
/// command has the node's flags, and those that a replacement needs in addition.
std::string replacement_advice(const Options& options, const FailedNode& node);

}  // namespace kv
