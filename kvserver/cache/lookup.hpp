// Looks one key up in the store, for the sources of Cache.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>

#include "kvserver/cache/cache.hpp"

namespace kv {

// The scheduler cost of one store lookup. The unit of cost is the work of encoding one byte.
inline constexpr std::size_t lookup_bytes = 1024;

// Pass this as Glance::known to read only a key's metadata. A read skips copying the value if the
// key's version is listed in Glance::known, and index 0 matches every version.
inline constexpr Index any_change[] = {Index{0}};

inline raft::Result<void> look_up(const Store& store, Lookup& lookup, Glance& glance) {
  const Index applied = store.applied();
  auto found = store.get(lookup.key, &glance);
  if (!found) return found.error();
  lookup.item = *std::move(found);
  lookup.access.as_of = lookup.item ? std::max(applied, lookup.item->change_index) : applied;
  return {};
}

}  // namespace kv
