// Paces a leader's attempts to send a snapshot to one peer, and keeps the entries that the peer
// needs after it. Safety does not depend on it.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include <libraft/types.hpp>

namespace raft::core {

/// The longest time for which a leader waits before it asks for a failed snapshot again.
inline constexpr Duration snapshot_pause_max = std::chrono::seconds(16);

class SnapshotAttempts {
 public:
  /// Returns whether the pause after a failure is over. The pause ends early when the majority has
  /// come to need the peer: see majority_needs().
  bool may_begin(bool is_needed, Instant now);
  /// An attempt begins, while the log starts after `base`.
  void begin(bool is_needed, Index base);
  void set_needed(bool is_needed) { is_needed_ = is_needed; }
  /// A snapshot up to `last` is at hand for the peer.
  void offered(Index last);
  void offer_again_at(Instant due) { offer_again_ = due; }
  /// Starts a pause, which is twice as long as the one before.
  void failed(Instant now, Duration election_timeout);
  /// The peer makes progress, so another snapshot may be sent without a pause.
  void forget_failures();
  /// Lets the log be compacted up to `match`.
  void release_entries(Index match);
  void release_all_entries() { kept_behind_.reset(); }

  bool is_offer_due(Instant now) const { return now >= offer_again_; }
  /// Whether entries are kept for the peer, which has not answered for `silence`.
  bool holds_entries(Duration silence, Duration election_timeout) const;
  /// The entries behind this one are kept for it: from when it needs a snapshot until it has caught
  /// up behind that. Else it might need another one, for ever.
  std::optional<Index> kept_behind() const { return kept_behind_; }
  /// How many attempts in a row have failed.
  std::uint32_t failures() const { return failures_; }
  /// A snapshot was offered since the peer last accepted entries. It may have a part.
  bool was_offered() const { return was_offered_; }
  /// The majority needed this peer when it last waited for a snapshot.
  bool is_needed() const { return is_needed_; }

 private:
  std::optional<Index> kept_behind_;
  Instant offer_again_{};
  std::optional<Instant> paused_until_;
  std::uint32_t failures_ = 0;
  bool was_offered_ = false;
  bool is_needed_ = false;
};

}  // namespace raft::core
