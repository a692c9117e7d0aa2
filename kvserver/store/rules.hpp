// The parameters by which the state machine applies an entry.
#pragma once

#include <cstdint>

#include "kvserver/store/command.hpp"

namespace kv {

/// The defaults are today's. A stored log can hold entries of any earlier version, and each replica
/// must replay them exactly as that version did: see the folder old.
struct Rules {
  bool keeps_order = true;     ///< Keys enter the eviction queues.
  bool notes_founding = true;  ///< State::founded_at is recorded.
  bool weighs_keys = true;     ///< The eviction queues are measured in bytes instead of keys.
  /// OrderState::heads moves with each search, instead of only with an eviction from that queue.
  bool notes_heads = true;
  /// Keys can be pinned, and the state counts the bytes that cannot be evicted.
  bool has_pins = true;
  bool touch_unpins = true;                ///< A touch with Pin::no ends a pin.
  bool packs_keys = true;                  ///< Small evictable keys are listed in segments.
  raft::Duration lock_ttl = lock_ttl_max;  ///< The longest of a small lock that is pinned unasked.
  raft::Duration protected_time{0};        ///< Keys with so long to live or less are never evicted.
  /// A full store lets a permanent key get so long a time to live, although its deadline adds a
  /// record, because the key can then be evicted.
  raft::Duration releasing_ttl{1};
};

/// Defined in old/rules.cpp.
Rules rules_of(std::uint32_t version);

}  // namespace kv
