// The parameters of one operation of the cache, and the place in the log that it has reached.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include <libraft/request.hpp>
#include "kvserver/cache/write_order.hpp"

namespace kv {

/// Belongs to the caller and outlives the operation.
class Access {
 public:
  using Clock = std::chrono::steady_clock;

  // Set by the caller.
  raft::ReadLevel level = raft::ReadLevel::linearizable;
  raft::Session session;  ///< Makes a write exactly-once. An empty client: none.
  /// For an opaque key: the client's name below cluster version 3, if that is another one.
  raft::Bytes former_client;
  raft::Duration timeout = std::chrono::seconds(5);
  Clock::time_point begun{};    ///< The timeout counts from here. 0: from the next time_left().
  WriteOrder* order = nullptr;  ///< Null: the client has one write under way at a time.
  /// The `as_of` of the client's last operation, if that was a read whose barrier began after this
  /// one had arrived. This one then needs no barrier of its own.
  std::optional<raft::Index> fresh_at;

  // Set by the cache.
  std::optional<raft::EntryId> entry;  ///< The entry that has carried out the write.
  std::optional<raft::Index> as_of;    ///< What was read shows at least all changes up to here.

  /// The time until the deadline. Never 0, which libraft takes for its default.
  raft::Duration time_left() {
    const auto now = Clock::now();
    if (begun == Clock::time_point{}) begun = now;
    return std::max(begun + timeout - now, raft::Duration(1));
  }
  bool is_late() const { return begun != Clock::time_point{} && Clock::now() >= begun + timeout; }
};

}  // namespace kv
