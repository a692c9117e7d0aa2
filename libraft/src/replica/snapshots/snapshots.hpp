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

/// The minimum interval between corruption checks of a snapshot file. Snapshots::transfer_failed()
/// may check sooner.
inline constexpr Duration verify_pause = std::chrono::minutes(1);

/// These return how many bytes of log, and how many entries, may follow a snapshot of size
/// `snapshot_bytes` before the next snapshot is due.
std::uint64_t log_bytes_max(const Retention& retention, std::uint64_t snapshot_bytes);
std::uint64_t log_entries_max(const Retention& retention, std::uint64_t snapshot_bytes);

class Snapshots {
 public:
  Snapshots(Context& context, Requests& requests, const lifecycle::FirstState& first,
            SnapshotReceiver::Ended received);

  /// Calls `done` once all entries applied so far are in a snapshot, or flushed to a durable state
  /// machine's store.
  Ticket take(Done done);
  /// Counts an applied entry towards the next snapshot.
  void applied(const Entry& entry);
  void job_took(Duration took) { applied_for_ += took; }
  /// Advances the transfers in both directions.
  void tick(Instant now);
  /// Offers the newest snapshot to waiting peers, and drives log compaction. Must be called
  /// periodically. `keeps_log` asks to postpone compaction; see Compaction::Needs::whole_log.
  void maintain(bool keeps_log, Instant now);
  /// Starts a snapshot, unless one is being written. The snapshot is aborted if it grows beyond the
  /// `bytes_max` of the most recent call.
  void start(std::uint64_t bytes_max = storage::plenty_bytes);
  /// Called when the state machine has captured its state for a snapshot. `took` is the duration of
  /// the capture.
  void captured(Capture capture, Duration took);
  /// Offers a peer the newest snapshot, or takes one for it.
  void send(const core::SnapshotSend& request);
  /// Lists the peers that need a snapshot and whose last transfer failed. Empty if there are none.
  std::string stuck_peers() const;
  /// See Status::snapshot_failure.
  std::optional<Error> failure() const;
  /// Stops writing and offering snapshots, because the state machine's state is lost.
  void abandon();
  /// Takes a snapshot if one is due, and removes old files. Returns the index up to which the state
  /// can be recovered without the log.
  Index take_if_due(const LogSizes& sizes, bool is_asked_for);

  /// Remembers a snapshot received from a peer until the core asks to install it.
  void received(const SnapshotInfo& file) { received_[file.meta.last.index] = file; }
  SnapshotInfo take_received(Index last);
  /// Called when receiving the leader's snapshot has failed. If the snapshot did not fit on disk,
  /// the replica reports a full disk until there is room for it. The leader uses that report to
  /// decide when to retry.
  void declined(const SnapshotInfo& file, const Error& why);
  /// Registers a complete snapshot file. It is not necessarily the newest one: a peer's snapshot
  /// may have been installed while this node was writing `file`.
  void file_is_there(const SnapshotInfo& file);
  void remove_old_files();
  /// Checks the newest snapshot file, at most once a minute, and replaces it if it is corrupt.
  void verify_newest();
  /// Checks whether the newest snapshot file is corrupt, which could explain a failed transfer. To
  /// limit disk reads, it checks only if one of these has happened since the last check:
  /// - `verify_pause` has passed;
  /// - transfers have read at least the file's size in bytes.
  void transfer_failed();

  /// Whether no snapshot is being written, sent or received, and none is waiting to be removed.
  bool is_idle() const;
  /// Whether a snapshot may start. False during the backoff after failing to write one.
  bool may_start() const { return context_.clock.peek() >= no_start_before_; }
  /// True from start() until the snapshot is complete or aborted.
  bool is_taking() const { return bytes_max_.has_value(); }
  /// Whether a snapshot may be taken before it is due, to free disk space. False while another is
  /// being taken, so as not to delay that one. Also false while the old snapshot is being sent: its
  /// file cannot be deleted then, so a new snapshot would not help.
  bool may_start_early() const { return !is_taking() && may_start() && sender_.is_idle(); }
  /// If a snapshot of the current state was aborted as too large, returns the size that it had
  /// reached. Otherwise returns 0.
  std::uint64_t bytes_exceeded() const {
    return given_up_.index == core_.applied_index() ? given_up_.bytes : 0;
  }
  std::uint64_t newest_bytes() const { return newest_ ? newest_->bytes : 0; }
  /// The size of the applied entries that the newest snapshot does not cover.
  std::uint64_t log_bytes() const;
  /// Estimates how long a start would take to read and apply those entries.
  Duration time_to_replay() const;
  /// Estimates how long a snapshot would take that is written without pauses.
  Duration time_to_take() const;
  std::optional<Index> index_being_written() const;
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
    std::uint64_t bytes = 0;  ///< The size of the file when writing was aborted.
  };

  /// Passes `result` to the pending take() callbacks. Covers only the calls that were made at an
  /// applied index of `upto` or lower.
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

  std::optional<SnapshotInfo> newest_;  ///< The newest complete file, written or received.
  /// Snapshots received from peers and not yet restored, by their last log index.
  std::map<Index, SnapshotInfo> received_;
  std::shared_ptr<OwnSnapshot> writing_;
  Index captured_at_;  ///< The index of `writing_`, which a worker may be changing.
  std::optional<std::uint64_t> bytes_max_;  ///< The size limit of the snapshot that is being taken.
  GivenUp given_up_;                        ///< The last snapshot that exceeded its limit.
  Duration pause_{};              ///< The retry backoff after failing to write a snapshot.
  std::optional<Error> failure_;  ///< Of the last attempt to write a snapshot.
  Instant no_start_before_{};
  Instant no_verifying_before_{};
  Instant look_for_room_at_{};
  std::uint64_t read_when_verified_ = 0;
  std::uint64_t operations_ = 0;  ///< Since the last capture, by Retention::count_operations.
  /// The bytes of all commands with large operations since the start. It estimates how much of the
  /// state consists of large values.
  std::uint64_t large_bytes_ = 0;
  /// How long the last capture of the state took, if there was one.
  std::optional<Duration> capture_took_;
  Instant started_at_{};  ///< When this node began its latest snapshot.
  Duration last_took_{};  ///< The duration of the last snapshot that this node completed.
  /// How long the state machine took for the entries after the newest snapshot, and for those of
  /// them that the last capture covers.
  Duration applied_for_{};
  Duration captured_for_{};
};

}  // namespace raft::replica
