// The follower's side of a snapshot transfer: asks for chunks, several ahead, and writes them.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>

#include "core/ready.hpp"
#include "protocol/service.hpp"
#include "replica/ports.hpp"
#include "replica/serial_queue.hpp"
#include "replica/snapshots/transfer_limits.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::replica {

/// Runs one transfer at a time. A newer offer replaces it, and resumes its file if the snapshot is
/// the same. A file that is complete and being synced is not transferred again.
class SnapshotReceiver {
 public:
  /// Without an error the file is complete, verified and durable.
  using Ended = util::UniqueFunction<void(const core::SnapshotWanted&, Result<void>)>;

  SnapshotReceiver(NodeId own, const TransferLimits& limits, Transport& transport, GroupId group,
                   SerialQueue& files_queue, Driver& driver, storage::SnapshotFiles& files,
                   Ended ended);

  void start(const core::SnapshotWanted& wanted);
  void received(NodeId from, Chunk chunk);
  /// Bytes of some chunk, perhaps another group's, have come from that node.
  void bytes_arrived(NodeId from, Instant at);
  /// Requests missing chunks again, and ends the transfer if the sender stays silent.
  void tick();
  /// Ends the transfer without a result.
  void cancel();

  bool is_idle() const { return current_ == nullptr; }
  /// Bytes written and in total; zero while nothing is received.
  std::uint64_t bytes_received() const;
  std::uint64_t bytes_total() const;

 private:
  struct Request {
    std::uint64_t end;  ///< The offset after its last byte.
    Instant sent;
  };

  /// One transfer. Jobs hold it by shared_ptr, so that a newer one may replace it at any time.
  struct Transfer {
    core::SnapshotWanted wanted;
    std::unique_ptr<storage::SnapshotFiles::Writer> writer;  ///< Used by jobs only, until `open`.
    bool open = false;
    bool finishing = false;       ///< All is written; the file is being synced and verified.
    std::uint64_t written = 0;    ///< On the disk, in order.
    std::uint64_t requested = 0;  ///< Asked for so far.
    std::uint64_t queued = 0;     ///< Handed to the disk.
    std::map<std::uint64_t, Bytes> early;  ///< Chunks ahead of their turn.
    /// The first request for each byte that is not written. An answer to a repeated one would seem
    /// quicker than the link is.
    std::deque<Request> timed;
    Instant last_progress{};
    Instant last_asked{};
    Result<void> state;  ///< The first error.
  };
  using TransferPtr = std::shared_ptr<Transfer>;

  TransferId id_of(const Transfer& transfer) const;
  void ask(const TransferPtr& transfer);
  bool may_ask(const Transfer& transfer) const;
  void adapt_window(Transfer& transfer, std::uint64_t written_bytes);
  void write_next(const TransferPtr& transfer);
  void finish(const TransferPtr& transfer);
  void keep_sender(Transfer& transfer);
  void end(const TransferPtr& transfer, Result<void> result);

  const NodeId own_;
  const TransferLimits limits_;
  Transport& transport_;
  const GroupId group_;
  SerialQueue& files_queue_;
  Driver& driver_;
  storage::SnapshotFiles& files_;
  Ended ended_;
  TransferPtr current_;
  Budget::Claim asked_;  ///< The part that `current_` has of its sender's window.
};

}  // namespace raft::replica
