// The state that a replica must keep on disk, and the batches in which it is written.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include <libraft/types.hpp>
#include "protocol/entry.hpp"
#include "protocol/message.hpp"

namespace raft {

/// The tombstone of an erased replica: what it has promised to others. It stays until the replica
/// is a member again and has caught up. Since version 2.
struct Erasure {
  Term term;        ///< The current one at the erasure; 0: the replica was not erased.
  EntryId last;     ///< Of the erased log.
  EntryId awaited;  ///< The last entry that a leader was seen to have since.

  /// The `last` of a deleted group. No log reaches it, so a release that knows no deletion takes
  /// it for the tombstone of a replica that never votes or campaigns.
  static constexpr EntryId final_entry{Term{(std::uint64_t{1} << 62) - 1}, Index{1}};

  /// Whether the group was deleted, so that its id is refused for good.
  bool is_final() const { return last == final_entry; }
  explicit operator bool() const { return term != Term{}; }
  bool operator==(const Erasure&) const = default;
};

/// What the clock of a term's leader showed at a date of this node. Since version 4.
struct DatedTime {
  Term term{};  ///< 0: not known.
  LogTime time{};
  Duration date{0};  ///< Since 1970.
  /// The monotonic clock that showed `uptime` at that moment; 0: not known. Since version 5.
  std::uint64_t clock_id = 0;
  Duration uptime{0};

  /// The date minus the log's time, which stays the same while both clocks run right.
  Duration founding_date() const { return date - time.since_founding; }
  explicit operator bool() const { return term != Term{}; }
  bool operator==(const DatedTime&) const = default;
};

/// What must survive a power cut besides the log (thesis figure 3.1).
struct HardState {
  Term term;
  NodeId vote;             ///< 0: none in this term.
  Index commit;            ///< May lag behind: written with other changes.
  Duration lease_seen{0};  ///< The longest lease ever promised; 0: none.
  Erasure erased{};
  DatedTime dated{};

  bool operator==(const HardState&) const = default;
};

/// One atomic batch for the disk, never empty. Batches are numbered, written and confirmed in
/// order.
struct PersistWork {
  std::uint64_t number = 0;  ///< Given back through Core::persisted().
  std::optional<HardState> hard_state;
  std::optional<SnapshotMeta> base;  ///< An installed snapshot: the new base, all entries erased.
  std::vector<EntryPtr> entries;     ///< entries.front() replaces any suffix at its index.
};

/// A stretch of the log with one term, from `first` to the next run.
struct TermRun {
  Index first;
  Term term;

  bool operator==(const TermRun&) const = default;
};

/// What the disk gives back at the start, checked: no gap, terms not falling, commit <= last.
struct RecoveredLog {
  HardState hard_state;
  SnapshotMeta base;                          ///< The log begins at base.last.index + 1.
  std::vector<TermRun> term_runs;             ///< Of the entries above the base, ascending.
  std::vector<LoggedMembership> memberships;  ///< Set by entries above the base, ascending.
  Index last;                                 ///< Last index on disk; the base's if there is none.
  LogTime last_time;                          ///< Of the last entry, or of the base.
  std::uint64_t bytes = 0;                    ///< Of the entries, by size_of().

  /// In force at the end of the log.
  ClusterVersion version() const {
    const MembershipPtr& newest =
        (memberships.empty() ? base.membership : memberships.back()).membership;
    return newest != nullptr ? newest->version : ClusterVersion{};
  }

  /// The stored date, if it is of the last entry's term, as the date of a log that continues this
  /// one in `term`.
  DatedTime dated_in(Term term) const {
    DatedTime dated = hard_state.dated;
    if (!dated || dated.term != term_at(last)) return {};
    dated.term = term;
    return dated;
  }

  /// Absent outside of the log and its base.
  std::optional<Term> term_at(Index index) const {
    if (index == base.last.index) return base.last.term;
    if (index < base.last.index || index > last) return std::nullopt;
    Term term;
    for (const TermRun& run : term_runs) {
      if (run.first <= index) term = run.term;
    }
    return term;
  }
};

}  // namespace raft
