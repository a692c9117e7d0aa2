// Linearizable reads on a leader: requests join the next confirmation round (thesis 6.4).
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include <libraft/types.hpp>
#include "protocol/message.hpp"

namespace raft::core {

/// A round begins after its reads were asked, so each answer to it proves that this node led at
/// that time. Later reads join the next. Where a majority is near, one round is under way at a
/// time; where it is far, several are, so that a read takes one round trip and not two.
class ReadQueue {
 public:
  struct Round {
    ReadRound number;
    Index index;  ///< The commit index at its beginning.
    Instant begun;
    std::optional<std::uint64_t> ticket;  ///< Of its reads; absent: it has none.
  };

  /// The ticket of the reads that wait for the next round; `fresh` for the first of them.
  std::uint64_t join(std::uint64_t fresh);

  bool has_waiting() const { return waiting_.has_value(); }
  /// The oldest round that is not confirmed.
  std::optional<Round> under_way() const;
  /// The newest round begun; 0 before the first.
  ReadRound newest() const { return newest_; }

  bool may_begin(Instant now) const;
  void begin(Index commit, Instant now);
  /// The oldest round under way is confirmed.
  Round confirm(std::optional<Instant> now = {});
  /// The tickets of all reads that wait, in a round or for one: leadership is lost.
  std::vector<std::uint64_t> abandon();

 private:
  std::optional<std::uint64_t> waiting_;
  std::vector<Round> under_way_;
  ReadRound newest_;
  /// About the shortest time that rounds have taken lately: the distance, without the load.
  std::optional<Duration> round_trip_;
};

}  // namespace raft::core
