// Writes, sends, receives and removes a replica's snapshots, and compacts the log that they cover.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "replica/requests/requests.hpp"
#include "replica/snapshots/compaction.hpp"
#include "replica/snapshots/retry_pace.hpp"
#include "replica/snapshots/snapshot_receiver.hpp"
#include "replica/snapshots/snapshot_sender.hpp"

namespace raft::replica {

/// The pause between two checks of a snapshot file that no peer has read to its end meanwhile.
inline constexpr Duration verify_pause = std::chrono::minutes(1);

/// The number of entries after a snapshot of `snapshot_bytes` at which the next one is due.
std::uint64_t log_entries_max(const Retention& retention, std::uint64_t snapshot_bytes);

class Snapshots {
 public:
  Snapshots(Context& context, Requests& requests, const lifecycle::FirstState& first,
            SnapshotReceiver::Ended received);

  /// Completes once a snapshot, or a durable machine's store, has all that is applied now.
  Ticket take(Done done);
  /// Advances the transfers in both directions.
  void tick(Instant now);
  /// Must be called periodically. For `keeps_log`, see Compaction::Needs::whole_log.
  void maintain(bool keeps_log, Instant now);
  /// Asks for a capture, unless a snapshot is being written. The snapshot is given up if it exceeds
  /// the `bytes_max` of the last call.
  void start(std::uint64_t bytes_max = storage::plenty_bytes);
  /// `took` is how long the machine needed for the capture.
  void captured(Capture capture, Duration took);
  /// Offers a peer the newest snapshot, or takes one for it.
  void send(const core::SnapshotSend& request);
  /// Names the peers that need a snapshot and did not get the last one. Empty: there are none.
  std::string stuck_peers() const;
  /// Stops writing and offering snapshots, because the state machine's state is lost.
  void abandon();
  /// Takes a snapshot if one is due, and removes old files. Returns the index that the machine
  /// would reach at a restart without the log.
  Index take_if_due(const LogSizes& sizes, bool is_asked_for);

  /// Keeps a peer's file until the core has it installed.
  void received(const SnapshotInfo& file) { received_[file.meta.last.index] = file; }
  SnapshotInfo take_received(Index last);
  /// The transfer of the leader's file has failed. If the file did not fit, the replica has a
  /// shortage until it does, so that the leader knows when to try again.
  void declined(const SnapshotInfo& file, const Error& why);
  /// Registers a finished file. A file that this node has written may be older than a snapshot that
  /// was installed meanwhile.
  void file_is_there(const SnapshotInfo& file);
  void remove_old_files();
  /// Replaces the newest file if it is corrupt. Reads it at most once a minute.
  void verify_newest();
  /// Calls verify_newest(). Skips its pause if peers have read a whole file since the last check.
  void transfer_failed();

  /// No file is being written, sent or received, and maintain() has none to remove.
  bool is_idle() const;
  /// False during the pause after a failed attempt.
  bool may_start() const { return context_.ports.driver.now() >= no_start_before_; }
  /// True from start() until the file is finished or given up.
  bool is_taking() const { return bytes_max_.has_value(); }
  /// Whether a snapshot may be taken early to free space. It must not delay a required snapshot.
  /// During a transfer it would free nothing, because the file that is being sent must stay.
  bool may_start_early() const { return !is_taking() && may_start() && sender_.is_idle(); }
  /// Returns a size that a snapshot of the present state is known to exceed, because an attempt was
  /// given up at that size.
  std::uint64_t bytes_exceeded() const {
    return given_up_.index == core_.applied_index() ? given_up_.bytes : 0;
  }
  std::uint64_t newest_bytes() const { return newest_ ? newest_->bytes : 0; }
  SnapshotSender& sender() { return sender_; }
  const SnapshotSender& sender() const { return sender_; }
  SnapshotReceiver& receiver() { return receiver_; }
  const SnapshotReceiver& receiver() const { return receiver_; }
  Compaction& compaction() { return compaction_; }
  const Compaction& compaction() const { return compaction_; }

 private:
  struct OwnSnapshot;
  struct GivenUp {
    Index index;
    std::uint64_t bytes = 0;  ///< The size of the file when it was given up.
  };

  /// Gives the result to the callers of take() that asked when at most `upto` was applied.
  void tell_callers(const Result<void>& result, Index upto);
  void tell_durable_callers();
  void write_on();
  void stop_writing();
  void snapshot_is_there(const SnapshotInfo& file);
  void no_snapshot(const Error& error);
  bool is_due(const LogSizes& sizes) const;
  bool is_outdated_for(const core::SnapshotSend& request) const;
  bool is_overdue(Instant now) const;
  bool may_refresh();
  bool may_write_for(NodeId peer);
  void look_for_room(Instant now);

  Context& context_;
  const core::Core& core_ = context_.core;
  Requests& requests_;
  SnapshotSender sender_;
  SnapshotReceiver receiver_;
  Compaction compaction_{context_, *this};
  RetryPace retries_;

  std::optional<SnapshotInfo> newest_;      ///< The newest complete file, written or received.
  std::map<Index, SnapshotInfo> received_;  ///< Received and not yet restored from.
  std::shared_ptr<OwnSnapshot> writing_;
  std::optional<std::uint64_t> bytes_max_;  ///< The size limit of the snapshot that is being taken.
  GivenUp given_up_;                        ///< The last snapshot that exceeded its limit.
  Duration pause_{};                        ///< Grows while own snapshots fail.
  Instant no_start_before_{};
  Instant no_verifying_before_{};
  Instant look_for_room_at_{};
  std::uint64_t read_when_verified_ = 0;
  std::optional<Duration> capture_took_;  ///< How long the last capture since the start took.
  Instant started_at_{};                  ///< When this node began its latest snapshot.
};

}  // namespace raft::replica
