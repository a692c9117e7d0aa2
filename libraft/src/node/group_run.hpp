// One run of a group on a node, from its start to its stop: its machine and its ports.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include <libraft/node.hpp>
#include "node/group_ports.hpp"
#include "replica/host/host.hpp"
#include "storage/log_store.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::node {

/// The user's machine, which the node destroys only if it was given to it.
using MachinePtr = std::unique_ptr<StateMachine, void (*)(StateMachine*)>;

/// Opened on any thread, then handed to the node's strand, which alone uses it from then on.
class GroupRun {
 public:
  /// `earlier_runs` is how often this process has started the group before.
  GroupRun(Node::Impl& node, const GroupOptions& options, MachinePtr machine,
           std::uint64_t earlier_runs);

  /// Recovers the log, or founds or joins as the options say. Blocks.
  Result<void> open();
  /// The machine must outlive this object.
  MachinePtr take_machine() { return std::move(machine_); }

  replica::HostedGroup& hosted() { return hosted_; }
  const replica::HostedGroup& hosted() const { return hosted_; }

 private:
  Node::Impl& node_;
  MachinePtr machine_;
  storage::LogStore store_;
  storage::SnapshotFiles files_;
  LogStorage storage_;
  PoolWorker worker_;
  SharedEngine engine_;
  replica::HostedGroup hosted_;
};

}  // namespace raft::node
