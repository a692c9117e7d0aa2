// The interface through which the cache uses its Raft group.
#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/thread_pool.hpp>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include <libraft/node.hpp>
#include "kvserver/cache/refusal.hpp"
#include "kvserver/kv/features.hpp"
#include "kvserver/kv/store.hpp"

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

/// One node of the cluster as the cache sees it. Used on executor() only.
class Backend {
 public:
  /// The error's `detail` is set where it says more than the code. Reads throw a Refusal instead,
  /// because their callers never have to work out whether a failed call changed anything.
  template <class T = void>
  using Task = boost::asio::awaitable<raft::Result<T>>;

  /// A function that reads from the store and returns the store's error, if any. It may be empty.
  using Look = std::function<raft::Result<void>(const Store&)>;

  virtual ~Backend() = default;

  virtual boost::asio::any_io_executor executor() const = 0;
  /// Returns the threads for small reads from disk, which keep such reads from delaying Raft's
  /// messages and the writes.
  virtual boost::asio::thread_pool& readers() = 0;

  /// Whether pipelined writes take effect in the order of their proposal. A leader of an earlier
  /// release may refuse one write and accept the next, which reorders them.
  virtual bool keeps_order() { return has(store().state().version, Feature::ordered_writes); }
  /// May be some milliseconds old; asked for with every reply, so it must be cheap.
  virtual Position position() const = 0;
  /// Returns a member's HTTP address as "host:port", or an empty string if it is unknown.
  virtual std::string client_address(raft::NodeId id) const = 0;

  /// Returns the store with this node's applied state. It outlives the backend.
  virtual Store& store() = 0;

  /// False until this node has found its cluster and read its log. Reads wait until it is true.
  virtual bool has_group() const = 0;
  /// Proposes the command. It reaches libraft before this coroutine first suspends, so commands
  /// keep the order of the calls.
  virtual Task<raft::Applied> propose(Bytes command, raft::ProposeOptions options) = 0;
  /// Calls `look` once the store is as fresh as `level` demands. For an in-memory store it runs on
  /// this executor, otherwise on a thread that may wait for the disk.
  virtual boost::asio::awaitable<void> read(raft::ReadLevel level, raft::Duration deadline,
                                            Look look) = 0;
  /// Returns a backup as the bytes of a file, as fresh as the level asks for. Reading them may
  /// block.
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
  /// Repeats a comparison that found no majority. Members whose store differs from that of
  /// `trusted` then replace their store.
  virtual Task<> trust(raft::NodeId trusted) = 0;

  virtual raft::Status status() const = 0;
  virtual raft::TransportStatus transport_status() const = 0;
  virtual raft::NodeIdentity identity() const = 0;
  /// Returns the free space on the log's disk, or nothing if it is unknown.
  virtual std::optional<std::uint64_t> free_bytes() const = 0;
};

}  // namespace kv
