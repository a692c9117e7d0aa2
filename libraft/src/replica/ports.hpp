// The interfaces that a replica needs from its process. Production and the simulator implement
// them; all else of a replica is the same code in both.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "protocol/durable.hpp"
#include "protocol/transport.hpp"
#include "replica/budget.hpp"
#include "storage/disk_space.hpp"
#include "storage/file_system.hpp"
#include "storage/identity.hpp"
#include "util/log.hpp"
#include "util/unique_function.hpp"

namespace raft::storage {
class SnapshotFiles;
}

namespace raft::replica {

namespace lifecycle {
class GroupPhase;
}

/// The log on disk, of this group.
class Storage {
 public:
  /// What became of a batch.
  struct Written {
    Result<void> result;
    Duration took{0};
  };
  using Done = util::UniqueFunction<void(const Written&)>;

  virtual ~Storage() = default;
  /// Writes and syncs one batch. Batches take effect and are confirmed in the order of the calls.
  /// `done` runs on the replica's thread, possibly before the call returns. Never waits for the
  /// disk.
  virtual void write(const PersistWork& work, Done done) = 0;
  /// Erases the log up to the new base, in the same order, without a sync.
  virtual void compact(const SnapshotMeta& base, Done done) = 0;
  /// Old entries; as LogStore::read(). Any thread; may block.
  virtual Result<std::vector<EntryPtr>> read(Index first, Index last,
                                             std::size_t bytes_max) const = 0;
  /// What the disk lacks for writes, or soon will: space, descriptors. Absent: nothing.
  virtual std::optional<Error> shortage() const = 0;
  /// Whether a write has found no space, and is repeated until it does.
  virtual bool waits_for_space() const { return false; }
  /// Of the log's disk, which all groups of the node share. It may be a second old.
  virtual storage::Space space() const { return {}; }
  /// The least time that this disk needs for a snapshot file of this size.
  virtual Duration time_to_write(std::uint64_t bytes) const { return storage::time_to_grow(bytes); }
  /// A commit of the state machine waits for space, which the reserve for a full disk can give.
  virtual void store_is_full() {}
};

/// Runs work that may block.
class Worker {
 public:
  virtual ~Worker() = default;
  /// Runs `job` on another thread and then `done` on the replica's, never before the call returns.
  /// Jobs may run at the same time. On shutdown, jobs may be destroyed without having run.
  virtual void run(util::UniqueFunction<void()> job, util::UniqueFunction<void()> done) = 0;
};

/// The node's identity in its data directory. Any thread: one group may run while another starts.
class IdentityKeeper {
 public:
  virtual ~IdentityKeeper() = default;
  /// The present one; what it points to never changes.
  virtual std::shared_ptr<const storage::Identity> identity() const = 0;
  /// Reads, changes and writes it in one step, so that no group undoes what another one wrote.
  /// Durable when it returns; after an error the old one stands.
  virtual Result<void> change_identity(const std::function<void(storage::Identity&)>& change) = 0;
  /// Present: a write has failed for good, and the node must stop.
  virtual std::optional<Error> final_error() const = 0;
};

/// A hash of bytes, whose result does not depend on the pieces in which they come. One thread at a
/// time.
class Hash {
 public:
  virtual ~Hash() = default;
  virtual void add(BytesView bytes) = 0;
  virtual Result<std::uint64_t> finish() = 0;
};

/// A heartbeat of another node.
struct LastHeartbeat {
  Duration clock{0};  ///< The sender's.
  Instant at{};
  Instant silent_since{};  ///< Later than `at` by the time for which this process stood still.
  bool is_silent = false;  ///< For an election timeout.
};

/// Runs replicas, on their thread.
class Driver {
 public:
  virtual ~Driver() = default;
  /// The present instant of CLOCK_BOOTTIME, or of the simulated clock; never cached. Any thread.
  virtual Instant now() = 0;
  /// The wall clock, since 1970. It may be unset, wrong, or step. Any thread.
  virtual Duration date() { return {}; }
  /// Returns the hash for comparisons since Feature::quick_digests. It must be the same on all
  /// nodes. The simulator links no OpenSSL, so it returns null, which selects FNV-1a.
  virtual std::unique_ptr<Hash> quick_hash() { return nullptr; }
  /// Asks for one more turn of the group, after the present one.
  virtual void wake(GroupId group) = 0;
  /// The same for all groups of the node.
  virtual Budgets& budgets() = 0;
  /// Whether a non-blocking state machine may begin another apply job on this thread. If not, its
  /// entries wait for a later turn, so that sockets and timers are served in between.
  virtual bool has_time_to_apply() const { return true; }
  /// Reports how long an apply job has held this thread.
  virtual void applied_for(Duration) {}
  /// Whether a leader is to flush its messages before it writes, and not at the end of the turn.
  virtual bool flushes_early() { return true; }
  /// Whether several groups share the node's heartbeats, so that it pays to let them sleep.
  virtual bool shares_heartbeats() const { return false; }
  virtual std::optional<LastHeartbeat> last_heartbeat(NodeId) { return std::nullopt; }
  /// The membership in force changed: connections may have to follow.
  virtual void membership_changed() {}
  /// Another leader is known, or none (0). Connections may have to change, too: the one to the
  /// leader stays, even if it is not a member.
  virtual void leader_changed(GroupId group, NodeId leader, Term term) = 0;
  /// Whether another group shares its connection with the node.
  virtual bool is_needed_beside(GroupId, NodeId) const { return false; }
  /// The data directory at the other end of the control connection. Absent: there is none.
  virtual std::optional<InstanceId> directory_of(NodeId) const { return std::nullopt; }
  /// The node's disk lacks what it had acknowledged. Its next hello is judged as that of a new
  /// life.
  virtual void judge_again(NodeId) {}
  /// The group has stopped for good, or this node cannot join it. The other groups go on.
  virtual void failed(GroupId group, const Error& why) = 0;
};

struct Ports {
  /// Drops messages that it cannot deliver, and reports lost connections to Replica::peer_lost().
  Transport& transport;
  Storage& storage;
  Worker& worker;
  Driver& driver;
  storage::SnapshotFiles& files;
  lifecycle::GroupPhase& phase;
  util::Log log;
};

/// A node's address and folder.
struct Home {
  std::string address;  ///< What others dial to reach it.
  std::string folder;   ///< Its data directory, for messages.
  /// How long a node that founds alone first waits for a call of a cluster that knows this address
  /// as its member's, whose directory is lost. 0: no peer can know this address yet.
  Duration quiet{0};
};

/// The process that a host runs in. Hears of each failure once. Any thread may call home().
class HostDriver {
 public:
  virtual ~HostDriver() = default;
  virtual Instant now() = 0;                                      ///< See Driver::now().
  virtual Duration date() { return {}; }                          ///< See Driver::date().
  virtual std::uint64_t clock_id() { return 0; }                  ///< See core::Options::clock_id.
  virtual std::unique_ptr<Hash> quick_hash() { return nullptr; }  ///< See Driver::quick_hash().
  virtual Home home() const = 0;
  virtual Transport& transport() = 0;
  /// Asks for one more turn of the host, after the present one.
  virtual void wake() = 0;
  /// Whether the log has data of this group, which does not run.
  virtual bool stores(GroupId) { return false; }
  /// The group has a replica, which has handled no event yet.
  virtual void opened(GroupId group) = 0;
  virtual void leader_changed(GroupId group, NodeId leader, Term term) = 0;
  virtual void failed(GroupId group, const Error& why) = 0;
};

}  // namespace raft::replica
