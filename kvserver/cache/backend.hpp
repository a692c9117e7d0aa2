// What the cache asks of the cluster: the seam between its rules and the group.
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
  bool is_healing = false;  ///< The store must not be read.
  raft::Index commit{};
};

/// One node of the cluster as the cache sees it. Used on executor() only.
class Backend {
 public:
  /// An error has a detail where that tells a person more than its code. Reads throw a Refusal
  /// instead: no caller has to judge what a failed one has changed.
  template <class T = void>
  using Task = boost::asio::awaitable<raft::Result<T>>;

  /// Looks something up in the store. Returns the store's error. Empty: there is nothing to look
  /// up.
  using Look = std::function<raft::Result<void>(const Store&)>;

  virtual ~Backend() = default;

  virtual boost::asio::any_io_executor executor() const = 0;
  /// Threads for small reads that wait for a disk, so that neither peers nor writes wait for them.
  virtual boost::asio::thread_pool& readers() = 0;

  /// Whether writes that are proposed together take effect in order. An earlier release as the
  /// leader may let one pass another that it has refused.
  virtual bool keeps_order() { return has(store().state().version, Feature::ordered_writes); }
  /// May be some milliseconds old; asked for with every reply, so it must be cheap.
  virtual Position position() const = 0;
  /// Where clients reach a member: "host:port". Empty: unknown.
  virtual std::string client_address(raft::NodeId id) const = 0;

  /// What this node has applied. It outlives the backend.
  virtual Store& store() = 0;

  /// False while this node has yet to find its cluster or to read its log. Reads wait for that.
  virtual bool has_group() const = 0;
  /// Hands the command to libraft before it first suspends, which keeps the order of commands.
  virtual Task<raft::Applied> propose(Bytes command, raft::ProposeOptions options) = 0;
  /// Calls `look` once the store is as fresh as the level asks for: on this executor if it is in
  /// memory, else where it may wait for the disk.
  virtual boost::asio::awaitable<void> read(raft::ReadLevel level, raft::Duration deadline,
                                            Look look) = 0;
  /// Returns a backup as the bytes of a file, as fresh as the level asks for. Reading them may
  /// block.
  virtual boost::asio::awaitable<std::unique_ptr<raft::SnapshotReader>> back_up(
      raft::ReadLevel level, raft::Duration deadline) = 0;

  /// Replaces this node's files of the store by ones without the keys that are gone.
  virtual boost::asio::awaitable<void> rewrite_files() = 0;

  // They have no deadline, but cancellation ends the waiting.
  virtual Task<> add_member(raft::Member member) = 0;
  virtual Task<> change_membership(raft::MembershipChange change) = 0;
  virtual Task<> transfer_leadership(raft::NodeId to) = 0;
  /// Compares the stores of all members. The result is in status().
  virtual Task<> compare() = 0;
  /// Compares them again after a split. Those that differ from the store of `trusted` heal.
  virtual Task<> trust(raft::NodeId trusted) = 0;

  virtual raft::Status status() const = 0;
  virtual raft::TransportStatus transport_status() const = 0;
  virtual raft::NodeIdentity identity() const = 0;
  /// What may still be written to the disk of the log. Absent: it cannot be told.
  virtual std::optional<std::uint64_t> free_bytes() const = 0;
};

}  // namespace kv
