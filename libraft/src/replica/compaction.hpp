// Shortens a replica's log, once a snapshot or a durable machine has what it held.
#pragma once

#include "replica/part.hpp"
#include "replica/snapshot_sender.hpp"
#include "replica/snapshots.hpp"

namespace raft::replica {

class Compaction : Part {
 public:
  Compaction(const Part& part, Snapshots& snapshots, SnapshotSender& sender);

  /// `kept`: how far the machine gets without the log at a restart.
  void maintain(Index kept);
  /// Has a durable machine flush, if the log after its last flush is long.
  void request_durable_if_due();
  void request_durable(Index upto);
  /// Old entries cannot be read for a peer. If they are corrupt, a snapshot replaces them.
  void no_entries_to_send(NodeId peer, const Error& error);

  bool is_idle() const { return !compacting_; }

 private:
  void drop_unreadable_entries(Index kept);
  void shorten_log(Index upto);
  void compact_log(Index base);

  Snapshots& snapshots_;
  SnapshotSender& sender_;

  bool compacting_ = false;
  Index shortened_for_;  ///< The last snapshot or flush that the log was shortened for.
  Index unreadable_;     ///< The log up to here has a corrupt entry, and is to be compacted.
  bool requesting_durable_ = false;
  Index durable_requested_;
};

}  // namespace raft::replica
