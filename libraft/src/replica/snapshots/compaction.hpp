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
    /// Compaction should wait. An absent member may have the only correct state, and a snapshot
    /// would overwrite that state.
    bool whole_log = false;
  };

  Compaction(Context& context, Snapshots& snapshots) : context_(context), snapshots_(snapshots) {}

  /// `bytes` is the size of the whole log at the start.
  void recovered(std::uint64_t bytes);
  void applied(const Entry& entry) { sizes_.applied(entry.index, size_of(entry)); }
  /// Asks for a snapshot or a flush if the log is long or exceeds its share of the disk. Compacts
  /// the entries that the last snapshot or flush covers.
  void maintain(const Needs& needs, Instant now);
  void request_durable(Index upto);
  /// Old entries cannot be read for a peer. If they are corrupt, a snapshot replaces them.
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
  Index shortened_for_;  ///< The last snapshot or flush that the log was shortened for.
  Index unreadable_;     ///< The log up to here has a corrupt entry, and is to be compacted.
  /// Throttles the logging of read errors, since each heartbeat reply makes the leader read again.
  Instant no_read_error_before_{};
  Index durable_requested_;
  std::optional<Instant> member_away_since_;
};

}  // namespace raft::replica
