// The interface through which the cache uses its Raft group.
#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/awaitable.hpp>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include <libraft/node.hpp>
#include "kvserver/cache/refusal.hpp"
#include "kvserver/cache/thread_pool.hpp"
#include "kvserver/store/store.hpp"

namespace kv {

/// This node's view of the cluster. It is cheap enough to be sent with every reply.
struct Position {
  raft::NodeId self;
  raft::NodeId leader;  ///< 0 while unknown.
  raft::Term term;
  raft::Index applied;
  bool is_healing = false;  ///< The store is damaged and being replaced, and must not be read.
  raft::Index commit{};
};

/// The cache's interface to the local Raft node. Must be used only on executor().
class Backend {
 public:
  /// The result of an asynchronous call. An error's `detail` is empty unless it adds information to
  /// the error code.
  ///
  /// Errors are returned so that the caller can work out whether a failed call may have taken
  /// effect. Reads have no effect, so they throw a Refusal instead of using Task.
  template <class T = void>
  using Task = boost::asio::awaitable<raft::Result<T>>;

  /// A function that reads from the store and returns the store's error, if any. A Look may be
  /// null.
  using Look = std::function<raft::Result<void>(const Store&)>;

  virtual ~Backend() = default;

  virtual boost::asio::any_io_executor executor() const = 0;
  /// Returns the thread pool for small disk reads. Running them there avoids delaying Raft messages
  /// and client writes.
  virtual ThreadPool& readers() = 0;

  /// Returns this node's view of the cluster, which may be a few milliseconds old. It is called for
  /// every reply, so it must be cheap.
  virtual Position position() const = 0;
  /// Returns a member's HTTP address as "host:port", or an empty string if it is unknown.
  virtual std::string client_address(raft::NodeId id) const = 0;

  /// Returns the store with this node's applied state. It outlives the backend.
  virtual Store& store() = 0;

  /// False until this node has found its cluster and read its log. Reads wait until it is true.
  virtual bool has_group() const = 0;
  /// Proposes the command. The command is passed to libraft before this coroutine first suspends,
  /// so commands are proposed in call order.
  virtual Task<raft::Applied> propose(Bytes command, raft::ProposeOptions options) = 0;
  /// Waits until the store satisfies the consistency `level`, and then calls `look`. For an
  /// in-memory store, `look` runs on executor(). Otherwise it runs on a thread that may block.
  ///
  /// An in-memory store is `busy` while it loads a snapshot. If `look` returns that error, it is
  /// called again after the load. Without `look`, this call waits for a load that has begun.
  virtual boost::asio::awaitable<void> read(raft::ReadLevel level, raft::Duration deadline,
                                            Look look) = 0;
  /// Returns a reader for a backup file, taken at consistency level `level`. Calls to the reader
  /// may block.
  virtual boost::asio::awaitable<std::unique_ptr<raft::SnapshotReader>> back_up(
      raft::ReadLevel level, raft::Duration deadline) = 0;

  /// Rewrites this node's store files to free the space of deleted keys.
  virtual boost::asio::awaitable<void> rewrite_files() = 0;

  // These calls have no deadline, but the caller can cancel the wait.
  virtual Task<> add_member(raft::Member member) = 0;
  virtual Task<> change_membership(raft::MembershipChange change) = 0;
  virtual Task<> transfer_leadership(raft::NodeId to) = 0;
  /// Compares the stores of all members. The result is in status().
  virtual Task<> compare() = 0;
  /// Repeats a comparison of the members' stores in which no majority agreed. Each member whose
  /// store differs from the store of node `trusted` then replaces its own.
  virtual Task<> trust(raft::NodeId trusted) = 0;

  virtual raft::Status status() const = 0;
  virtual raft::TransportStatus transport_status() const = 0;
  virtual raft::NodeIdentity identity() const = 0;
  /// Returns the free space on the log's disk, or nothing if it is unknown.
  virtual std::optional<std::uint64_t> free_bytes() const = 0;
};

}  // namespace kv
