// The parameters of one cache operation, and the log position at which it took effect.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include <libraft/request.hpp>
#include "kvserver/cache/write_order.hpp"

namespace kv {

/// What a client asks for the key that it writes. Each part may be absent.
struct Lifetime {
  std::optional<raft::Duration> ttl{};  ///< 0: for ever.
  bool keeps_ttl = false;               ///< `ttl=keep`; `ttl` is then 0.
  std::optional<bool> pin{};
  bool operator==(const Lifetime&) const = default;
};

/// A client's request for its turn at a lock. See WaitQueues.
struct Turn {
  std::optional<std::uint64_t> ticket{};  ///< The cache gives one to a newcomer.
  bool is_last = false;   ///< The client gives up unless this request brings its turn.
  std::size_t ahead = 0;  ///< The result: how many waiters come before this one.
};

/// The options and result metadata of one cache operation. The caller owns this object and must
/// keep it alive until the operation ends.
class Access {
 public:
  using Clock = std::chrono::steady_clock;

  // Set by the caller.
  raft::ReadLevel level = raft::ReadLevel::linearizable;
  raft::Session session;  ///< Makes a write exactly-once, unless its `client` is empty.
  raft::Duration timeout = std::chrono::seconds(5);
  Clock::time_point begun{};    ///< The start of the timeout. If unset, time_left() sets it.
  WriteOrder* order = nullptr;  ///< Null if the client does not pipeline its writes.
  /// Set if this request can share the read barrier of the client's previous read, because that
  /// barrier began after this request arrived. The value is the previous read's `as_of`.
  std::optional<raft::Index> fresh_at;

  // Set by the cache.
  std::optional<raft::EntryId> entry;  ///< The log entry that executed the write.
  std::optional<raft::Index> as_of;    ///< The read reflects at least all entries up to this index.

  /// Returns the time until the deadline. Never 0, which libraft would replace with its default.
  raft::Duration time_left() {
    const auto now = Clock::now();
    if (begun == Clock::time_point{}) begun = now;
    return std::max(begun + timeout - now, raft::Duration(1));
  }
  bool is_late() const { return begun != Clock::time_point{} && Clock::now() >= begun + timeout; }
};

}  // namespace kv
