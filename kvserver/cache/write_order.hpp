// Keeps the pipelined writes of one client in order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

namespace kv {

/// libraft applies commands in the order in which they are proposed. To keep a client's order, each
/// write begins only after the previous one has been proposed. A write is retried only if no later
/// write has been proposed.
struct WriteOrder {
  /// The number of writes proposed so far. It doubles as the sequence number of the newest write.
  std::uint64_t proposed = 0;
  std::size_t unanswered = 0;  ///< How many proposed writes have no answer yet.
  /// Called by the current write. The client's next write may then start as soon as the current
  /// write's coroutine suspends.
  std::function<void()> let_next_begin{};
  /// Called when `unanswered` drops to 0. Set by a write that is waiting for the earlier writes.
  std::function<void()> on_all_answered{};
};

}  // namespace kv
