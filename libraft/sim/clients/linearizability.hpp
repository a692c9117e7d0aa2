// Checks whether a history is linearizable: whether registers that change at one instant within
// each call explain it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "sim/clients/history.hpp"

namespace raft::sim {

struct HistoryVerdict {
  enum Kind : std::uint8_t {
    linearizable,
    violated,
    unknown,  ///< The check could not decide; never to be taken for either of the others.
  };
  Kind kind = linearizable;
  std::string why;  ///< The reason in a few lines; empty if linearizable.
};

/// Trusts the indexes: checks that the order by index explains every answer, and never puts an
/// operation behind one that was called after it had returned. In O(n log n), for histories of any
/// length. A result `linearizable` is certain; a violation may also be a wrong index. Unknown: an
/// answer came without an index.
///
/// An operation of unknown outcome takes effect just before its value is first seen, if ever.
HistoryVerdict check_by_witness(const History& history);

/// Searches for any order, key by key and without the indexes, so that no wrong index can hide a
/// wrong answer. Takes at most so many steps per key; beyond them the result is unknown. A
/// violation comes with the fewest operations found that still are one.
HistoryVerdict check_by_search(const History& history, std::size_t steps_max);

}  // namespace raft::sim
