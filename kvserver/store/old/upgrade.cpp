#include "kvserver/store/old/upgrade.hpp"

#include <utility>
#include <vector>

#include "kvserver/store/eviction_order.hpp"
#include "kvserver/store/features.hpp"

namespace kv::old {
namespace {

constexpr std::size_t buckets_erased_at_once = 256;  // A part of the format.

// Converts the eviction counters from numbers of keys to bytes.
void begin_to_weigh(OrderState& order) {
  constexpr std::uint64_t cost = EvictionOrder::unknown_cost;
  order.queued_bytes = {order.queued[probation] * cost, order.queued[proven] * cost};
  order.unused_run *= cost;
}

void count_permanent_keys(raft::OrderedMap& map, State& state) {
  const Bytes after(map.find(counted_key).value_or(data_prefix));
  Bytes last;
  std::size_t keys = 0;
  std::size_t bytes = 0;
  map.walk({data_prefix, after}, [&](BytesView record, BytesView value) {
    if (const ItemView item = read_item(value); item.expires == LogTime{}) {
      state.pins.permanent_bytes += State::cost_of(record.substr(data_prefix.size()), item);
    }
    bytes += value.size();
    if (++keys == counted_at_once || bytes >= values_read_max) last = record;
    return last.empty();
  });
  if (!last.empty()) return map.put(counted_key, last).value();
  map.erase(counted_key);
  state.pins.is_counting = 0;
}

// Until version 4, no key was evicted in its last minute.
void begin_to_pin(raft::OrderedMap& map, State& state) {
  const std::uint64_t promised = nanoseconds(later(state.time, short_ttl));
  if (state.next_deadline <= promised) state.pins.protected_until = promised;
  if (state.keys == state.expiring) return;
  state.pins.is_counting = 1;
  map.put(counted_key, data_prefix).value();
  count_permanent_keys(map, state);
}

bool has_unused_buckets(const State& state) {
  return state.order.ghost_records != 0 && has(state.version, Feature::segments);
}

void erase_ghost_buckets(raft::OrderedMap& map, State& state) {
  std::vector<Bytes> buckets;
  map.walk({ghost_bucket_prefix}, [&buckets](BytesView record, BytesView) {
    buckets.emplace_back(record);
    return buckets.size() < buckets_erased_at_once;
  });
  for (const Bytes& record : buckets) map.erase(record);
  state.order.ghost_records -= buckets.size();
}

}  // namespace

void upgrade(raft::OrderedMap& map, State& state, std::uint32_t version) {
  const std::uint32_t former = std::exchange(state.version, version);
  const auto gains = [&](Feature feature) {
    return has(version, feature) && !has(former, feature);
  };
  if (gains(Feature::weighed_eviction)) begin_to_weigh(state.order);
  if (gains(Feature::pins)) begin_to_pin(map, state);
}

bool is_upgrading(const State& state) {
  return state.pins.is_counting != 0 || has_unused_buckets(state);
}

void continue_upgrade(raft::OrderedMap& map, State& state) {
  if (state.pins.is_counting != 0) count_permanent_keys(map, state);
  if (has_unused_buckets(state)) erase_ghost_buckets(map, state);
}

bool is_still_to_be_counted(raft::OrderedMap& map, const State& state, BytesView key) {
  if (state.pins.is_counting == 0) return false;
  return key > map.find(counted_key).value_or(data_prefix).substr(data_prefix.size());
}

}  // namespace kv::old
