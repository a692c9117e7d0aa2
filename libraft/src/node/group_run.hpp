// Holds a group's state machine, storage and worker on one node, from its start to its stop.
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

/// Points to the user's state machine. The deleter destroys it only if the node owns it.
using MachinePtr = std::unique_ptr<StateMachine, void (*)(StateMachine*)>;

/// One run of a group, from its start to its stop. open() may be called on any thread. Afterwards
/// the object is used only on the node's strand.
class GroupRun {
 public:
  GroupRun(Node::Impl& node, const GroupOptions& options, MachinePtr machine);

  /// Recovers the log, or bootstraps or joins the group, as the options say. Blocks.
  Result<void> open();
  /// The caller must keep the returned state machine alive until this object is destroyed.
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
