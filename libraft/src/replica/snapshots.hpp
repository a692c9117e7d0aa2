// A replica's snapshot files: when it writes one, which one is the newest, and when they go.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>

#include "replica/part.hpp"
#include "replica/snapshot_sender.hpp"

namespace raft::replica {

class Snapshots : Part {
 public:
  Snapshots(const Part& part, SerialQueue& files_queue, SnapshotSender& sender,
            std::optional<SnapshotInfo> newest);

  /// Takes a snapshot, unless one is being taken.
  void start();
  /// On the leader, lets the next node take one if the log is long.
  void give_turns();
  void take_turn();
  /// Takes and removes what is due. Returns how far the machine gets without the log at a restart.
  Index maintain(bool is_asked_for);

  /// Keeps a peer's file until the core has it installed.
  void received(const SnapshotInfo& file) { received_[file.meta.last.index] = file; }
  SnapshotInfo take_received(Index last);
  /// Registers a finished file. One of this node may be older than a snapshot installed meanwhile.
  void file_is_there(const SnapshotInfo& file);
  void remove_old_files();
  /// Replaces the newest file if it is corrupt.
  void verify_newest();
  void forget_newest() { newest_.reset(); }

  bool is_idle() const { return !is_taking_ && turns_.empty(); }
  /// False during the pause after a failed attempt.
  bool may_start(Instant now) const { return now >= no_start_before_; }
  std::uint64_t newest_bytes() const { return newest_ ? newest_->bytes : 0; }

 private:
  struct OwnSnapshot;

  void no_capture(const Error& error);
  void write_snapshot(std::shared_ptr<Capture> capture);
  void write_on(std::shared_ptr<OwnSnapshot> own);
  void snapshot_written(const SnapshotInfo& written);
  void snapshot_is_there(const SnapshotInfo& file);
  void no_snapshot(const Error& error);
  void end_taking(const Result<void>& result, Index upto);
  Duration time_to_write_snapshot() const;
  bool is_log_long(Index since, std::uint64_t halves) const;
  bool is_snapshot_due(std::uint64_t halves) const;

  SerialQueue& files_queue_;
  SnapshotSender& sender_;

  std::optional<SnapshotInfo> newest_;      ///< Finished here, own or received.
  std::map<Index, SnapshotInfo> received_;  ///< Received and not yet restored from.
  bool is_taking_ = false;
  Duration pause_{};  ///< Grows while own snapshots fail.
  Instant no_start_before_{};
  Instant begun_{};
  Duration took_{};  ///< The last own one.
  Instant no_verifying_before_{};

  // On the leader: the nodes that have yet to write a snapshot in this round, itself last.
  std::deque<NodeId> turns_;
  Index round_;  ///< Applied index at its start, for durable machines.
  Instant next_turn_{};
};

}  // namespace raft::replica
