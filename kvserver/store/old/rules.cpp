#include "kvserver/store/rules.hpp"

#include "kvserver/store/features.hpp"

namespace kv {

Rules rules_of(std::uint32_t version) {
  Rules rules;
  if (has(version, Feature::segments)) return rules;
  rules.touch_unpins = rules.packs_keys = false;
  rules.lock_ttl = {};
  if (has(version, Feature::pins)) return rules;
  rules.keeps_order = has(version, Feature::eviction_order);
  rules.notes_founding = has(version, Feature::founding_index);
  rules.weighs_keys = has(version, Feature::weighed_eviction);
  rules.notes_heads = rules.has_pins = false;
  rules.protected_time = short_ttl;
  rules.releasing_ttl = 2 * short_ttl;
  return rules;
}

}  // namespace kv
