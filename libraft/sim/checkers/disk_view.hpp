// The log that a node would find on its disk after a power cut at this moment.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include <libraft/types.hpp>
#include "protocol/durable.hpp"
#include "sim/checkers/report.hpp"

namespace raft::sim {

/// Kept by the simulated storage from the batches that it really synced, not from what any core
/// believes. Of entries it keeps the terms: two entries with the same term and index are the same
/// one, which is an invariant of its own (L4). Outlives the processes that run on the disk.
class DiskView {
 public:
  DiskView();
  /// With a log that begins at the base.
  explicit DiskView(const SnapshotMeta& base) : base_(base), last_(base.last.index) {}

  /// One batch is on the disk, as a whole.
  void synced(const PersistWork& work);
  /// The compaction of the log is on disk.
  void compacted(const SnapshotMeta& base);
  /// The log is erased; term and vote must stay.
  void erased();
  /// Checks that a start has read what is known to be on the disk (D3).
  void recovered(const RecoveredLog& log);

  const HardState& hard_state() const { return hard_; }
  const SnapshotMeta& base() const { return base_; }
  EntryId last() const;
  /// Known from the base to the last entry.
  std::optional<Term> term_at(Index index) const;
  /// Whether the entry, or a base that covers it, is here.
  bool holds(EntryId id) const {
    return id.index < base_.last.index || term_at(id.index) == id.term;
  }
  /// The newest in the log, else that of the base; never null.
  const LoggedMembership& membership() const;
  /// The candidate that got this disk's vote in the term; 0: none.
  NodeId vote_in(Term term) const;

  /// What the logs that were erased here had, and so may have acknowledged.
  struct Erased {
    std::uint64_t count = 0;
    EntryId last;  ///< The newest of their last entries.
    Index upto;    ///< The highest index.
  };
  const Erased& erasures() const { return erased_; }

  /// Rises with each change.
  std::uint64_t version() const { return version_; }
  /// A state that no disk may ever show (D4), or that forgets (D3).
  const std::optional<Violation>& violation() const { return report_.first(); }

 private:
  void write_base(const SnapshotMeta& base);
  void write_entries(const std::vector<EntryPtr>& entries);
  void truncate_from(Index from);
  void check();

  HardState hard_;
  SnapshotMeta base_;
  std::vector<TermRun> runs_;  ///< Of the entries above the base.
  std::vector<LoggedMembership> memberships_;
  Index last_;
  std::map<Term, NodeId> votes_;
  Erased erased_;
  std::uint64_t version_ = 0;
  Report report_;
};

}  // namespace raft::sim
