// Keeps the pipelined writes of one client in order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

namespace kv {

/// libraft applies commands in the order in which they are proposed. So the client's next write
/// begins only when this one is proposed, and a write is proposed again only while it is the
/// newest.
struct WriteOrder {
  /// The number of writes proposed so far, which also identifies the newest.
  std::uint64_t proposed = 0;
  std::size_t unanswered = 0;  ///< How many of those writes have no answer yet.
  /// Called to let the next write begin as soon as the present one suspends.
  std::function<void()> let_next_begin{};
  /// Set by a write that waits until `unanswered` is 0.
  std::function<void()> on_all_answered{};
};

}  // namespace kv
