// Keeps the pipelined writes of one client in order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

namespace kv {

/// Keeps one client's writes in order. libraft applies commands in the order in which they are
/// proposed, so each write begins only after the previous one has been proposed. A write is not
/// retried once a later write has been proposed, because the retry would be applied out of order.
struct WriteOrder {
  /// The number of writes proposed so far. It doubles as the sequence number of the newest write.
  std::uint64_t proposed = 0;
  std::size_t unanswered = 0;  ///< How many proposed writes have no answer yet.
  /// Lets the client's next write start before the current write has its answer. The current write
  /// calls this just before it is proposed. The next write may start once the current write's
  /// coroutine suspends.
  std::function<void()> let_next_begin{};
  /// Called when `unanswered` drops to 0. Set by a write that is waiting for the earlier writes.
  std::function<void()> on_all_answered{};
};

}  // namespace kv
