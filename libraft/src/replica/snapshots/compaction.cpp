#include "replica/snapshots/compaction.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "replica/snapshots/snapshots.hpp"

namespace raft::replica {

// Initializes `sizes_` with an estimate of the applied entries' total size. `bytes` is the size of
// the whole log, including unapplied entries. The estimate assumes that all entries are equally
// large.
void Compaction::recovered(std::uint64_t bytes) {
  const Index base = core_.log().base().last.index;
  const std::uint64_t entries =
      std::max<std::uint64_t>(distance(base, core_.log().last_index()), 1);
  const Index applied = core_.applied_index();
  sizes_.recovered(base, applied, bytes / entries * distance(base, applied));
}

void Compaction::maintain(const Needs& needs, Instant now) {
  if (context_.machine.is_durable()) request_durable_if_due();
  const Index kept = snapshots_.take_if_due(sizes_, needs.snapshot);
  if (!context_.machine.state().follows_log()) return share_.release();
  const Index base = core_.log().base().last.index;
  share_.update(bytes_since(base), snapshots_.is_taking(), now);
  if (unreadable_ > base) drop_unreadable_entries(kept);
  const bool holds =
      needs.whole_log && !needs.space && sizes_.bytes_since(base) <= retention_.log_hold_bytes_max;
  if (kept > shortened_for_ && !compacting_ && !holds) shorten_log(kept, needs.space, now);
  note_absence(now);
  if (!holds) make_room(kept, now);
}

void Compaction::request_durable_if_due() {
  const Index from = std::max(context_.machine.durable_index(), durable_requested_);
  const Index applied = core_.applied_index();
  if (applied <= from) return;
  if (sizes_.bytes_since(from) > retention_.snapshot_log_bytes ||
      distance(from, applied) > log_entries_max(retention_, 0)) {
    request_durable(applied);
  }
}

// Asks the state machine to flush its store up to `upto`. The flush is queued as a state machine
// job, because it may block while the database writes.
void Compaction::request_durable(Index upto) {
  durable_requested_ = upto;
  context_.machine.handle(lifecycle::FlushAsked{upto});
}

void Compaction::no_entries_to_send(NodeId peer, const Error& error, Instant now) {
  if (unreadable_ > core_.log().base().last.index) return;
  const bool is_corrupt = error.code == Errc::corrupt;
  if (is_corrupt) {
    unreadable_ = core_.applied_index();
    // Append a no-op entry, so that the log is not empty once the corrupt entries are compacted
    // away. Recovery can then start its scan at that entry. With an empty log, it would scan the
    // corrupt records, which may remain on disk after their deletion.
    core_.record_time(now);
  } else if (now < no_read_error_before_) {
    return;
  }
  no_read_error_before_ = now + std::chrono::seconds(1);
  RAFT_LOG(context_.ports.log, error,
           "cannot read old entries for node " + to_string(peer) + ": " + error.detail +
               (is_corrupt ? "; a snapshot will replace them" : ""));
}

/// Compacts corrupt entries away, so that peers get a snapshot in their place.
void Compaction::drop_unreadable_entries(Index kept) {
  if (kept >= unreadable_) {
    if (!compacting_) compact_log(unreadable_);
  } else if (context_.machine.is_durable()) {
    request_durable(unreadable_);
  } else if (snapshots_.may_start()) {
    snapshots_.start();
  }
}

/// Compacts the log up to `upto`, but keeps a tail, so that followers slightly behind need no
/// snapshot. This runs only once per snapshot or flush, because deleting a short range costs about
/// as much as deleting a long one.
void Compaction::shorten_log(Index upto, bool is_disk_short, Instant now) {
  const core::Log& log = core_.log();
  const std::uint64_t trailing = retention_.trailing_entries;
  Index base{upto.value > trailing ? upto.value - trailing : 0};
  base = std::min(upto, std::max(base, sizes_.reaching_back(retention_.snapshot_log_bytes)));
  const Index limit = core::compaction_limit(core_);
  if (limit < base) {
    // A peer that is receiving a snapshot also needs the entries after it, which holds back
    // compaction. Treat such transfers as failed if those entries exceed `hold_bytes_max`, or if
    // the disk is low on space.
    const std::uint64_t hold_bytes_max =
        std::max<std::uint64_t>(retention_.log_hold_bytes_max, snapshots_.newest_bytes());
    if (sizes_.bytes_since(limit) > hold_bytes_max || is_disk_short) {
      for (NodeId holder : core::compaction_holders(core_)) {
        RAFT_LOG(context_.ports.log, warning,
                 "node " + to_string(holder) +
                     " catches up too slowly behind its snapshot: the log grew too long for it");
        snapshots_.sender().stop(holder);
        core_.snapshot_failed(holder, now);
      }
    }
    base = limit;  // Keep the entries after `limit` until snapshot receivers have caught up.
  } else {
    shortened_for_ = upto;
  }
  if (base > log.base().last.index) compact_log(base);
}

/// Keeps the log within its share of the disk, even if the Retention options allow a longer log.
void Compaction::make_room(Index kept, Instant now) {
  // A margin added to the disk space that is reserved for a new snapshot. It allows for growth of
  // the snapshot's header and client sessions.
  constexpr std::uint64_t block_bytes = 4096;
  const std::optional<std::uint64_t> target = share_.log_target();
  if (target && !compacting_) drop_tail(std::min(kept, sizes_.reaching_back(*target)), now);
  const std::uint64_t unkept = bytes_since(kept);
  const bool frees_log = target && unkept > *target;
  if (context_.machine.is_durable()) {
    if (frees_log && share_.begin_write(0, unkept, now)) request_durable(core_.applied_index());
    return;
  }
  // Decide whether a snapshot would save disk space. It would let compaction free `unkept` bytes of
  // log, and is expected to be as large as the last snapshot. If the disk is low on space, try even
  // if no saving is expected: deletions may have shrunk the state since the last snapshot.
  const std::uint64_t last = snapshots_.newest_bytes();
  const bool is_short = share_.is_disk_short();
  const bool helps =
      is_short ? frees_log || (unkept > 0 && last > block_bytes) : frees_log && unkept > last;
  if (!helps || !snapshots_.may_start_early()) return;
  const std::uint64_t freed = last + (frees_log ? unkept : 0);
  const std::uint64_t least = std::max(is_short ? 0 : last, snapshots_.bytes_exceeded());
  if (const auto bytes_max = share_.begin_write(least, freed + block_bytes, now))
    snapshots_.start(*bytes_max);
}

/// Frees disk space by compacting the log up to `upto`. Avoids making another member need a
/// snapshot, because that member is probably low on disk space too:
/// - A leader keeps the entries that a recently heard peer lacks, unless that peer already needs a
///   snapshot.
/// - A follower cannot tell which entries a member lacks, so it skips compaction if a member has
///   recently disconnected.
void Compaction::drop_tail(Index upto, Instant now) {
  constexpr int absence_max = 600;  // In election timeouts.
  const Instant gone_before = now - absence_max * context_.options.timing.election_timeout;
  upto = std::min(upto, core::compaction_limit(core_));
  if (const core::Leader* const leader = core_.leader_state()) {
    for (const auto& [id, peer] : leader->peers) {
      const bool needs_snapshot =
          peer.state == core::Progress::State::snapshot || peer.snapshot.failures() > 0;
      if (!needs_snapshot && peer.contact.last_heard() > gone_before)
        upto = std::min(upto, peer.match);
    }
  } else if (member_away_since_ && *member_away_since_ > gone_before) {
    return;
  }
  if (upto > core_.log().base().last.index) compact_log(upto);
}

void Compaction::note_absence(Instant now) {
  const auto is_here = [&](const Member& member) {
    return member.id == core_.id() || context_.reaches(member.id);
  };
  if (std::ranges::all_of(core_.membership().membership->members, is_here)) {
    member_away_since_.reset();
  } else if (!member_away_since_) {
    member_away_since_ = now;
  }
}

std::uint64_t Compaction::bytes_since(Index from) const {
  return from < core_.applied_index() ? sizes_.bytes_since(from) : 0;
}

void Compaction::compact_log(Index base) {
  const core::Log& log = core_.log();
  compacting_ = true;
  const SnapshotMeta meta{{*log.term_at(base), base}, log.last_time(), log.membership_at(base)};
  context_.ports.storage.compact(meta, [this, meta](const Storage::Written& written) {
    compacting_ = false;
    if (written.result) {
      core_.compacted(meta);
      sizes_.forget(meta.last.index);
    }
    written.result ? context_.wake() : context_.fail(written.result.error());
  });
}

}  // namespace raft::replica
