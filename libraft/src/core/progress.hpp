// What a leader knows of one peer's log, and what is on the way to it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include <libraft/types.hpp>
#include "core/policy/contact.hpp"
#include "core/policy/health.hpp"
#include "core/policy/snapshot_attempts.hpp"
#include "core/policy/spares.hpp"
#include "protocol/message.hpp"

namespace raft::core {

/// Appends on the way to a peer. Its window shrinks when answers are slow, so that on a slow link
/// heartbeats do not queue behind more bytes than it can move in a fraction of an election timeout.
class Inflight {
 public:
  Inflight(std::size_t bytes_max, std::size_t appends_max, Duration slow);

  bool is_full() const { return appends_.size() >= appends_max_ || bytes_ >= window_; }
  bool empty() const { return appends_.empty(); }
  std::size_t appends() const { return appends_.size(); }
  std::size_t bytes() const { return bytes_; }
  std::size_t window() const { return window_; }
  /// When the oldest left.
  std::optional<Instant> oldest() const;
  Instant answered() const { return answered_; }
  /// Within `time` before `now` no answer took long, and none is overdue.
  bool is_prompt(Duration time, Instant now) const;

  void sent(Index last, std::size_t bytes, Instant now);
  /// All appends up to `match` arrived.
  void acknowledged(Index match, Instant now);
  void clear();

 private:
  struct Append {
    Index last;
    std::size_t bytes;
    Instant sent;
  };

  std::deque<Append> appends_;
  std::size_t bytes_ = 0;
  std::size_t appends_max_;
  std::size_t bytes_max_;
  std::size_t window_;                ///< In bytes; between window_min and bytes_max_.
  Duration slow_;                     ///< An answer that takes longer halves the window.
  std::optional<Instant> last_slow_;  ///< When such an answer came last.
  Instant answered_{};                ///< When the newest left that was answered.
};

struct Progress {
  enum class State : std::uint8_t {
    probe,      ///< Where the logs agree is not known: one append at a time.
    replicate,  ///< Appends follow each other without waiting.
    snapshot,   ///< It needs entries that were compacted.
  };

  /// What a peer on a copied data directory must pass: see policy/copies.hpp.
  struct CopyBarrier {
    ReadRound round;
    Index index;
  };

  /// Rounds of replication before a learner is promoted (thesis 4.2.1). Each ends at the entry that
  /// was the last when it began.
  struct CatchUp {
    Index target;
    Instant since;
    bool caught_up = false;  ///< The last round took less than an election timeout.
  };

  /// A removed member stays a peer until it knows of its removal. It counts in no quorum.
  struct Departing {
    Index membership;  ///< Of the entry that removed it.
    Instant deadline;
  };

  Progress(PeerSession session, Index next, Inflight inflight, Instant now);

  /// A connection broke or came up: appends under way are lost, `match` stays.
  void restart(PeerSession session);
  /// The peer has the leader's log up to `upto`, which starts after `base`. Returns whether the
  /// peer has thereby entered State::replicate.
  bool accepted(Index upto, Index base, Index commit, Instant now);
  void become_probe();
  void become_replicate();
  void become_snapshot();
  /// All committed entries were sent to it, or are deferred on purpose.
  bool has_caught_up(Index commit) const { return next > commit || spare.for_appends; }

  PeerSession session;
  State state = State::probe;
  Index match;            ///< Known to be on its disk.
  Index shown;            ///< The same, as told in this session. It may commit no more than that.
  Index next;             ///< The next entry to send.
  bool paused = false;    ///< Probing: an append is out; freed by an answer or a heartbeat's.
  Index probed;           ///< Probing: `next` of the last append. The next one from there is empty.
  bool fetching = false;  ///< Entries for it are being read from the disk.
  Inflight inflight;
  std::optional<SnapshotInfo> offered;  ///< In state snapshot, once one is at hand.
  Index commit_sent;                    ///< The highest commit index told.
  ReadRound acked_round;                ///< The newest round that it confirmed.
  std::optional<CatchUp> catch_up;
  std::optional<Departing> departing;

  // What the policies keep about this peer.
  PeerContact contact;
  PeerReport report;
  SnapshotAttempts snapshot;
  Spare spare;
  std::optional<CopyBarrier> copy_barrier;  ///< Set in this session.
};

}  // namespace raft::core
