// Compacts a replica's log once a snapshot or a durable state machine covers its entries.
#pragma once

#include "replica/context.hpp"
#include "replica/snapshots/disk_share.hpp"
#include "replica/snapshots/log_sizes.hpp"

namespace raft::replica {

class Snapshots;

class Compaction {
 public:
  struct Needs {
    bool snapshot = false;  ///< A caller has asked for a snapshot.
    bool space = false;
    /// Asks to postpone compaction while an absent member may hold the only correct state. With the
    /// log compacted, that member would have to catch up from a snapshot, overwriting its state.
    bool whole_log = false;
  };

  Compaction(Context& context, Snapshots& snapshots) : context_(context), snapshots_(snapshots) {}

  /// Initializes the log size estimate at startup. `bytes` is the size of the whole recovered log.
  void recovered(std::uint64_t bytes);
  void applied(const Entry& entry) { sizes_.applied(entry.index, size_of(entry)); }
  /// Asks for a snapshot or a flush if the log is long or exceeds its share of the disk. Compacts
  /// the entries that the last snapshot or flush covers.
  void maintain(const Needs& needs, Instant now);
  void request_durable(Index upto);
  /// Lets maintain() repeat the last request for a flush, which a full store may have dropped.
  void forget_flush_request() { durable_requested_ = {}; }
  /// Called when reading log entries for a peer has failed. If they are corrupt, they will be
  /// compacted, and the peer gets a snapshot instead.
  void no_entries_to_send(NodeId peer, const Error& error, Instant now);

  /// Returns the size of the applied entries after `from`.
  std::uint64_t bytes_since(Index from) const;
  bool is_idle() const { return !compacting_; }
  DiskShare& share() { return share_; }
  const DiskShare& share() const { return share_; }

 private:
  void request_durable_if_due();
  void drop_unreadable_entries(Index kept);
  void shorten_log(Index upto, bool is_disk_short, Instant now);
  void make_room(Index kept, Instant now);
  void drop_tail(Index upto, Instant now);
  void compact_log(Index base);
  void note_absence(Instant now);

  Context& context_;
  core::Core& core_ = context_.core;
  const Retention& retention_ = context_.options.retention;
  Snapshots& snapshots_;

  LogSizes sizes_{retention_.snapshot_log_bytes};
  DiskShare share_{context_.ports.storage, context_.ports.driver};
  bool compacting_ = false;
  Index shortened_for_;  ///< The index of the last snapshot or flush that led to a log compaction.
  /// The index up to which the log must be compacted to remove a corrupt entry.
  Index unreadable_;
  /// Errors in reading entries for a peer are not logged before this time. The leader retries the
  /// read at each heartbeat reply, which would otherwise repeat the message.
  Instant no_read_error_before_{};
  Index durable_requested_;
  std::optional<Instant> member_away_since_;
};

}  // namespace raft::replica
