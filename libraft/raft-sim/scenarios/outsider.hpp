// A node on the simulated network that is no part of the cluster, and that no checker follows.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include <libraft/options.hpp>
#include "sim/disk/disk.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {

/// The store of a durable state machine that has no data of its own.
struct HollowStore {
  Index applied{};
  std::map<Bytes, Bytes> meta{};
};

/// Runs the production host with one group. Its disk and its store outlast its processes.
class Outsider {
 public:
  Outsider(World& world, NodeId node);
  ~Outsider();

  /// Ends the process that runs, if any, as a power cut does.
  Result<void> start(const GroupOptions& options);
  Result<void> start(const Founding& founding);
  void stop();
  /// Runs a function in the process, which then takes its turn. It must be up.
  void run(const std::function<void(replica::Host&, replica::HostedGroup&)>& function);
  /// Erases the group while the process is down.
  Result<void> erase();

  Status status() const;
  /// Whether it leads, and has applied all of its log.
  bool leads() const;
  /// As its disk has it; 0: none.
  ClusterId cluster();
  InstanceId instance() const { return instance_; }

  NodeId id;
  std::string address;
  Duration quiet{0};  ///< See replica::Home.
  Disk disk;
  std::optional<HollowStore> store;  ///< Absent: the state machine is volatile.

 private:
  class Keeper;
  class Life;

  World& world_;
  const InstanceId instance_;
  std::unique_ptr<Life> life_;
};

}  // namespace raft::sim
