// The rules by which the state machine applies an entry.
#pragma once

#include <cstdint>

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
};

/// Defined in old_rules.cpp.
Rules rules_of(std::uint32_t version);

}  // namespace kv
