// A replica's snapshot files: when it writes one, which one is the newest, and when they go.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "replica/lifecycle/machine_runner.hpp"
#include "replica/snapshots/log_sizes.hpp"
#include "replica/snapshots/snapshot_sender.hpp"

namespace raft::replica {

class Snapshots {
 public:
  /// An attempt at a snapshot has ended, for those who asked when at most `upto` was applied.
  using Taken = util::UniqueFunction<void(const Result<void>&, Index upto)>;

  Snapshots(const core::Core& core, const Retention& retention, const Ports& ports,
            lifecycle::MachineRunner& machine, SerialQueue& files_queue, SnapshotSender& sender,
            Taken taken);

  /// Asks for a capture, unless a snapshot is being written.
  void start();
  void captured(Capture capture);
  /// The state is lost: its snapshots are neither finished nor offered.
  void abandon();
  /// Takes and removes what is due. Returns how far the machine gets without the log at a restart.
  Index maintain(const LogSizes& sizes, bool is_asked_for);

  /// Keeps a peer's file until the core has it installed.
  void received(const SnapshotInfo& file) { received_[file.meta.last.index] = file; }
  SnapshotInfo take_received(Index last);
  /// Registers a finished file. One of this node may be older than a snapshot installed meanwhile.
  void file_is_there(const SnapshotInfo& file);
  void remove_old_files();
  /// Replaces the newest file if it is corrupt.
  void verify_newest();

  /// No file is being written, and a durable machine has none that maintain() must remove.
  bool is_idle() const { return writing_ == nullptr && !(newest_ && machine_.is_durable()); }
  /// False during the pause after a failed attempt.
  bool may_start() const { return ports_.driver.now() >= no_start_before_; }
  std::uint64_t newest_bytes() const { return newest_ ? newest_->bytes : 0; }
  std::uint64_t count() const { return count_; }

 private:
  struct OwnSnapshot;

  void write_on();
  void snapshot_is_there(const SnapshotInfo& file);
  void no_snapshot(const Error& error);
  bool is_due(const LogSizes& sizes) const;

  const core::Core& core_;
  const Retention retention_;
  const Ports ports_;
  lifecycle::MachineRunner& machine_;
  SerialQueue& files_queue_;
  SnapshotSender& sender_;
  Taken taken_;

  std::optional<SnapshotInfo> newest_;      ///< Finished here, own or received.
  std::map<Index, SnapshotInfo> received_;  ///< Received and not yet restored from.
  std::shared_ptr<OwnSnapshot> writing_;
  std::uint64_t count_ = 0;  ///< Written here.
  Duration pause_{};         ///< Grows while own snapshots fail.
  Instant no_start_before_{};
  Instant no_verifying_before_{};
};

}  // namespace raft::replica
