// The rules of earlier cluster versions, by which stored logs are replayed. They are frozen, and
// tests/kvserver/store/released_rules_test.cpp pins them.
#include <algorithm>
#include <vector>

#include "kvserver/store/features.hpp"
#include "kvserver/store/machine.hpp"

namespace kv {

Rules rules_of(std::uint32_t version) {
  if (has(version, Feature::pins)) return {};
  return {.evicts_by_use = has(version, Feature::eviction_order),
          .notes_founding = has(version, Feature::founding_index),
          .weighs_keys = has(version, Feature::weighed_eviction),
          .always_makes_room = has(version, Feature::certain_room),
          .refuses_growth = has(version, Feature::refused_growth),
          .notes_heads = false,
          .has_pins = false,
          .protected_time = short_ttl,
          .releasing_ttl = 2 * short_ttl};
}

// Version 1. Above the limit, removes what would expire next, but for what is protected. Not before
// all that is due has left.
void Machine::evict_by_deadline() {
  state_.full = 0;
  if (state_.limit == 0 || state_.bytes <= state_.limit) return;
  if (state_.next_deadline <= state_.time) return;
  std::uint64_t excess = state_.bytes - state_.limit;
  const Bytes from = deadline_key(first_evictable_deadline(), {});
  std::vector<Bytes> victims;
  bool are_all = true;
  map_.walk({deadline_prefix, from}, [&](BytesView record, BytesView) {
    const BytesView key = read_deadline(record).key;
    are_all = may_remove(State::cost_min_of(key));
    if (!are_all) return false;
    victims.emplace_back(key);
    // So much at least: few more are looked up than are removed.
    excess -= std::min(excess, State::cost_min_of(key));
    return excess > 0;
  });
  for (const Bytes& key : victims) {
    if (state_.bytes <= state_.limit) return;
    if (const Found item = find(key)) remove(key, *item, Event::evict);
  }
  state_.full = state_.bytes > state_.limit && are_all;
}

}  // namespace kv
