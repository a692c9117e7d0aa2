// A node on the simulated network that is not part of the cluster, and that no checker observes.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <libraft/options.hpp>
#include "sim/disk/disk.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {

/// The persistent part of a stub state machine: libraft's bookkeeping, but no application data.
struct HollowStore {
  Index applied{};
  std::map<Bytes, Bytes> meta{};
};

/// A simulated node that runs the real replica::Host. `disk` and `store` survive its restarts.
class Outsider {
 public:
  /// An observer of the node's groups.
  class Watch {
   public:
    virtual ~Watch() = default;
    /// Called before the group gets the message.
    virtual void receives(GroupId group, const Message& message) = 0;
    virtual void applies(GroupId group, BytesView command) = 0;
    virtual void turn_ended() = 0;
  };

  Outsider(World& world, NodeId node);
  ~Outsider();

  /// Starts a new process. If the previous process is still running, first crashes it as a power
  /// cut would.
  Result<void> start(const GroupOptions& options);
  Result<void> start(const Founding& founding);
  void stop();
  /// Adds a group to the process, and starts the process if it is down.
  Result<void> start_group(const GroupOptions& options);
  void stop_group(GroupId group);
  /// Posts `function` to the process, which must be up. It is skipped if the group stops first.
  void run(const std::function<void(replica::Host&, replica::HostedGroup&)>& function,
           GroupId group = {});
  /// Erases a stopped group. Fails with `busy` while the group still has jobs under way.
  Result<void> erase(GroupId group = {});
  /// The same for a deletion.
  Result<void> delete_group(GroupId group);
  /// Whether Node::stored_groups() would list the group.
  bool stores(GroupId group);

  bool is_up() const { return life_ != nullptr; }
  /// The process must be up.
  replica::Host& host();
  /// Null unless the group runs.
  replica::HostedGroup* hosted(GroupId group);

  Status status() const;
  /// Whether the node is the leader and has applied its whole log.
  bool leads() const;
  /// Returns the cluster id stored on the disk, or 0 if there is none.
  ClusterId cluster();
  InstanceId instance() const { return instance_; }

  NodeId id;
  std::string address;
  /// How long the node waits for an existing cluster to contact it before it bootstraps alone.
  Duration quiet{0};
  Disk disk;
  std::optional<HollowStore> store;  ///< Absent: the state machine is volatile.
  Watch* watch = nullptr;

 private:
  class Keeper;
  class Life;
  using Removal = Result<void> (*)(GroupId, storage::KvEngine&, storage::FileSystem&,
                                   replica::IdentityKeeper&);

  Result<void> remove(GroupId group, Removal removal);

  World& world_;
  const InstanceId instance_;
  std::unique_ptr<Life> life_;
};

}  // namespace raft::sim
