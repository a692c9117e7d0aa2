#include "replica/compaction.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace raft::replica {

Compaction::Compaction(const Part& part, Snapshots& snapshots, SnapshotSender& sender)
    : Part(part),
      snapshots_(snapshots),
      sender_(sender),
      durable_requested_(machine_.durable_index()) {}

void Compaction::maintain(Index kept) {
  if (unreadable_ > core_.log().base().last.index) drop_unreadable_entries(kept);
  if (kept > shortened_for_ && !compacting_) shorten_log(kept);
}

void Compaction::request_durable_if_due() {
  const Index from = std::max(machine_.durable_index(), durable_requested_);
  if (sizes_.bytes_since(from) <= options_.retention.snapshot_log_bytes &&
      distance(from, reached_) <= options_.retention.snapshot_log_entries) {
    return;
  }
  request_durable(reached_);
}

// Between the machine's other calls: while a database writes, even the request may wait.
void Compaction::request_durable(Index upto) {
  if (std::exchange(requesting_durable_, true)) return;
  durable_requested_ = upto;
  auto result = std::make_shared<Result<void>>();
  machine_queue_.run([this, upto, result] { *result = machine_.request_durable(upto); },
                     [this, result] {
                       requesting_durable_ = false;
                       if (!*result) owner_.state_is_bad(result->error());
                     });
}

void Compaction::no_entries_to_send(NodeId peer, const Error& error) {
  if (unreadable_ > core_.log().base().last.index) return;
  const bool is_corrupt = error.code == Errc::corrupt;
  if (is_corrupt) {
    unreadable_ = reached_;
    // Without an entry after the base, a start reads erased records.
    core_.record_time(owner_.now());
  }
  RAFT_LOG(ports_.log, error,
           "cannot read old entries for node " + to_string(peer) + ": " + error.detail +
               (is_corrupt ? "; a snapshot will replace them" : ""));
}

/// Once the log is compacted, peers get a snapshot.
void Compaction::drop_unreadable_entries(Index kept) {
  if (kept >= unreadable_) {
    if (!compacting_) compact_log(unreadable_);
  } else if (machine_.is_durable()) {
    request_durable(unreadable_);
  } else if (snapshots_.may_start(owner_.now())) {
    snapshots_.start();
  }
}

/// Compacts the log up to `upto`, except for a tail, so that followers slightly behind need no
/// snapshot. Once per snapshot or flush: erasing a range costs about the same however long it is.
void Compaction::shorten_log(Index upto) {
  const core::Log& log = core_.log();
  const std::uint64_t trailing = options_.retention.trailing_entries;
  Index base{upto.value > trailing ? upto.value - trailing : 0};
  base =
      std::min(upto, std::max(base, sizes_.reaching_back(options_.retention.snapshot_log_bytes)));
  const Index limit = core_.compaction_limit();
  if (limit < base) {
    // While a large snapshot travels, as much may be written: it must not be in vain.
    const std::uint64_t hold_bytes_max =
        std::max<std::uint64_t>(options_.retention.log_hold_bytes_max, snapshots_.newest_bytes());
    if (sizes_.bytes_since(limit) > hold_bytes_max || owner_.shortage()) {
      for (NodeId holder : core_.compaction_holders()) {
        RAFT_LOG(ports_.log, warning,
                 "node " + to_string(holder) +
                     " catches up too slowly behind its snapshot: the log grew too long for it");
        sender_.stop(holder);
        core_.snapshot_failed(holder, owner_.now());
      }
    }
    base = limit;  // The rest is erased once these peers have caught up.
  } else {
    shortened_for_ = upto;
  }
  if (base > log.base().last.index) compact_log(base);
}

void Compaction::compact_log(Index base) {
  const core::Log& log = core_.log();
  compacting_ = true;
  const SnapshotMeta meta{{*log.term_at(base), base}, log.last_time(), log.membership_at(base)};
  ports_.storage.compact(meta, [this, meta](const Storage::Written& written) {
    compacting_ = false;
    if (owner_.failure()) return;
    if (!written.result) return owner_.fail(written.result.error());
    core_.compacted(meta);
    sizes_.forget(meta.last.index);
    owner_.wake();
  });
}

}  // namespace raft::replica
