// The sender's side of snapshot transfers: peers ask for the bytes of a finished file.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "core/core.hpp"
#include "protocol/service.hpp"
#include "replica/ports.hpp"
#include "replica/snapshots/transfer_limits.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::replica {

/// Offers the newest file to peers that need one, and keeps every file that a transfer reads.
class SnapshotSender {
 public:
  struct Transfer {
    Index last;  ///< Of the snapshot offered.
    Instant last_request{};
    std::uint64_t bytes_sent = 0;
    std::uint64_t bytes_total = 0;
  };

  SnapshotSender(const TransferLimits& limits, core::Core& core, Transport& transport,
                 GroupId group, Worker& worker, Driver& driver,
                 const storage::SnapshotFiles& files);

  /// A peer needs a snapshot from `minimum` on. False: there is none, and the caller must make one.
  bool send(const core::SnapshotSend& request);
  /// As send(), but the peer waits for the next file, or until offer_newest().
  void send_next(const core::SnapshotSend& request);
  /// Offers the newest file to the waiting peers for which it is new enough.
  void offer_newest();
  /// A file was finished. False: a waiting peer needs a newer one.
  bool have(const SnapshotInfo& file);
  /// The snapshot could not be made: peers that wait for one are offered another later.
  void have_none();

  /// Holds a file from `minimum` on for a peer that heals, whoever leads. Absent: there is none,
  /// and the caller must make one.
  std::optional<SnapshotInfo> lend(NodeId to, Index minimum);

  void received(NodeId from, const ChunkRequest& request);
  /// Ends transfers whose peer has been silent for too long, or needs no snapshot any more.
  void tick();
  void stop(NodeId to);
  /// Forgets all files, which are about to be removed.
  void forget() { held_.clear(); }

  /// The oldest file still needed; absent: none.
  std::optional<Index> oldest_needed() const;
  /// Whether a follower of this leader waits for a file.
  bool has_waiting() const { return !waiting_.empty(); }
  bool is_idle() const { return transfers_.empty() && waiting_.empty() && loans_.empty(); }
  /// Transfers after which the peer held what was offered.
  std::uint64_t delivered() const { return delivered_; }
  /// For all transfers together. A read that fails counts as the whole file.
  std::uint64_t bytes_read() const { return bytes_read_; }
  const std::map<NodeId, Transfer>& transfers() const { return transfers_; }

 private:
  void offer(NodeId to);
  void count_if_delivered(NodeId to, const Transfer& transfer);

  const Duration idle_max_;
  core::Core& core_;
  Transport& transport_;
  const GroupId group_;
  Worker& worker_;
  Driver& driver_;
  const storage::SnapshotFiles& files_;

  std::map<Index, SnapshotInfo> held_;  ///< The newest file and all that transfers read.
  std::map<NodeId, Index> waiting_;     ///< For a file from this index on.
  std::map<NodeId, Transfer> transfers_;
  std::map<NodeId, Transfer> loans_;  ///< To peers that heal; `last` is 0 until there is a file.
  std::uint64_t delivered_ = 0;
  std::uint64_t bytes_read_ = 0;
};

}  // namespace raft::replica
