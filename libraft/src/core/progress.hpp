// What a leader knows of one peer's log, and what is on the way to it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include <libraft/types.hpp>
#include "protocol/message.hpp"

namespace raft::core {

/// The longest time for which a leader waits before it asks for a failed snapshot again.
inline constexpr Duration snapshot_pause_max = std::chrono::seconds(16);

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

/// Whether this report leaves open that its node declines to lead. A node that restores a snapshot,
/// heals, or has applied nothing since its start may not have judged its links yet, and in wire
/// version 4 it cannot say the result.
inline bool hides_decline(const Health& health) {
  return !health.declines && (!health.has_machine() || (health.state == Health::State::serving &&
                                                        health.applied == Index{}));
}

struct Progress {
  enum class State : std::uint8_t {
    probe,      ///< Where the logs agree is not known: one append at a time.
    replicate,  ///< Appends follow each other without waiting.
    snapshot,   ///< It needs entries that were compacted.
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
  void become_probe();
  void become_replicate();
  void become_snapshot();
  /// All committed entries were sent to it, or are deferred on purpose.
  bool has_caught_up(Index commit) const { return next > commit || is_append_spare; }
  /// Its connection broke, or it has not answered for `timeout`.
  bool is_silent(Instant now, Duration timeout) const {
    return is_lost || now - last_heard >= timeout;
  }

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
  /// The entries behind this one are kept for it: from when it needs a snapshot until it has caught
  /// up behind that. Else it might need another one, for ever.
  std::optional<Index> kept_behind;
  Instant offer_again{};                      ///< When the next offer is due.
  std::optional<Instant> no_snapshot_before;  ///< After a failure.
  std::uint32_t snapshot_failures = 0;        ///< In a row; doubles that pause.
  bool was_offered = false;  ///< A snapshot, since it last accepted entries. It may have a part.
  bool is_needed = false;    ///< The majority needed this peer when it last waited for a snapshot.

  Instant last_heard;   ///< The last answer within this session, or its beginning.
  Instant last_sent{};  ///< The last append or heartbeat.
  std::optional<Instant> heartbeat_sent;  ///< Of the one whose answer is timed.
  Duration round_trip{0};                 ///< Smoothed.
  Index commit_sent;                      ///< The highest commit index told.
  Index commit_known;                     ///< Its own, as it told.
  bool is_full = false;                   ///< Its disk, as it told last.
  ReadRound acked_round;                  ///< The newest round that it confirmed.
  std::optional<CatchUp> catch_up;
  std::optional<Departing> departing;
  Index copy_barrier;  ///< Appended in this session because it is a copy: see core_copies.cpp.

  bool is_append_spare = false;  ///< The last commit did not need it; see core_thrift.cpp.
  bool is_read_spare = false;    ///< The last read round did not need it.
  Instant has_clients_until{};   ///< It has forwarded a request lately.

  Health health;               ///< As it told last.
  bool has_declined = false;   ///< In its last conclusive report: see hides_decline().
  bool is_lost = false;        ///< Its connection broke, and there is no new one.
  Duration heard_clock{0};     ///< Its own, at its last answer in this session; 0: not known.
  Instant first_answer_due{};  ///< Until then, or its answer, any bytes of its node are contact.
  Instant bytes_arrived{};     ///< The last of those.
};

}  // namespace raft::core
