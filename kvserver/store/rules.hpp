// The rules by which the state machine applies an entry.
#pragma once

#include <cstdint>

#include <libraft/types.hpp>

namespace kv {

/// The defaults are the rules of the newest version. A stored log can hold entries of any earlier
/// version, and each replica must replay them exactly as that version did.
struct Rules {
  bool evicts_by_use = true;   ///< If false, keys are evicted in the order of their deadlines.
  bool notes_founding = true;  ///< State::founded_at is recorded.
  bool weighs_keys = true;     ///< The eviction queues are measured in bytes instead of keys.
  /// If the bounded search for rarely used keys frees too little for a write, other keys go too.
  bool always_makes_room = true;
  bool refuses_growth = true;  ///< A full store refuses commands that add data.
  /// OrderState::heads moves with each search, instead of only with an eviction from that queue.
  bool notes_heads = true;
  /// Keys can be pinned, and the state counts the bytes that cannot be evicted.
  bool has_pins = true;
  raft::Duration protected_time{0};  ///< Keys with so long to live or less are never evicted.
  /// A full store lets a permanent key get so long a time to live, although its deadline adds a
  /// record, because the key can then be evicted.
  raft::Duration releasing_ttl{1};
};

/// Defined in old_rules.cpp.
Rules rules_of(std::uint32_t version);

}  // namespace kv
