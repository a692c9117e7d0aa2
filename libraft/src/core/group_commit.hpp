// When a leader sends and writes its newest entries.
#pragma once

#include <cstddef>
#include <optional>

#include <libraft/types.hpp>

namespace raft::core {

/// Entries that arrive while a batch is being written are sent and written together once that is
/// done: a disk takes many as quickly as one, and each batch wakes threads on all nodes.
///
/// They wait for the leader's own disk. They wait for the majority as well if the last one came
/// soon after that disk, so that one batch is under way at a time. Where the network is slower than
/// the disks several are, one behind the other.
class GroupCommit {
 public:
  /// `bytes_max`: see Tuning::gathered_bytes_max.
  explicit GroupCommit(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  void appended(std::size_t bytes) { waiting_bytes_ += bytes; }

  /// Whether a new entry has to wait for a batch that is under way, with how far the log is written
  /// on this disk and committed.
  bool gathers(Index written, Index committed) const;

  /// Called once a turn, with the end of the log and how far it is on this disk and committed.
  /// True: all entries may leave now.
  bool release(Index last, Index written, Index committed, Instant now);

  /// The last entry that may be sent.
  Index released() const { return released_; }

 private:
  /// A batch that shows how far away the majority is.
  struct Timed {
    Index last;
    Instant released;
    std::optional<Instant> written;  ///< On this disk.
  };

  void measure(Index written, Index committed, Instant now);

  std::size_t bytes_max_;
  std::size_t waiting_bytes_ = 0;  ///< Behind released_.
  Index released_;
  std::optional<Timed> timed_;
  bool is_majority_near_ = true;
};

}  // namespace raft::core
