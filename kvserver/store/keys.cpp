#include "kvserver/store/keys.hpp"

#include <algorithm>
#include <utility>

#include "kvserver/store/old/upgrade.hpp"

namespace kv {
namespace {

// Of a record without its value. A loose key that expires has two, the other one with its deadline.
std::uint64_t record_bytes(BytesView key) { return State::key_overhead + key.size(); }

// A loose key's deadline is in one of two indexes. Each of these is 0 for a key that is not in its
// index.
LogTime unpinned_deadline(const ItemView& item) {
  return item.is_pinned || item.is_packed() ? LogTime{} : item.expires;
}
LogTime pinned_deadline(const ItemView& item) { return item.is_pinned ? item.expires : LogTime{}; }

}  // namespace

Found Keys::find(BytesView key) {
  set_data_key(key, key_);
  const auto bytes = map_.find(key_);
  if (!bytes) return std::nullopt;
  return read_item(*bytes);
}

void Keys::write(BytesView key, const Found& old, const ItemView& item) {
  changes_.changes.push_back({Event::put, Bytes(key), store(key, old, item)});
}

void Keys::touch(BytesView key, const ItemView& old, const ItemView& item) {
  const bool is_same =
      item.expires == old.expires && item.is_pinned == old.is_pinned && item.is_lock == old.is_lock;
  if (!is_same || (old.is_packed() && order_.is_kept())) {
    store(key, old, item);
  } else if (unpinned_deadline(old) != LogTime{}) {
    enqueue(key, old, Use::again);
  }
}

void Keys::enqueue(BytesView key, const ItemView& old, Use use) {
  move_deadline(key, old.expires, old.expires, use, State::cost_of(key, old));
}

// A loose key's deadline leads to its records, without a look at its value, which may be large.
void Keys::mark_read(const Mark& mark) {
  const auto& [key, expires] = mark;
  const bool has_loose_keys = state_.expiring != state_.pins.keys + state_.segments.keys;
  if (const auto place = has_loose_keys ? map_.find(deadline_key(expires, key)) : std::nullopt) {
    std::uint64_t cost = EvictionOrder::cost_in(*place);
    if (cost == 0) cost = State::cost_of(key, find(key).value_or(ItemView()));
    move_deadline(key, expires, expires, Use::again, cost);
  } else if (state_.segments.keys != 0) {
    const Found item = find(key);
    if (item && item->is_packed() && item->expires == expires) store(key, item, *item);
  }
}

// Returns the item's bytes. After the first call of the map, only the values' sizes are valid.
Bytes Keys::store(BytesView key, const Found& old, ItemView item) {
  const ItemView before = old.value_or(ItemView());
  item.segment = item.is_evictable() && is_packable(key, item.value.size(), rules_) ? 1 : 0;
  const std::uint64_t cost = State::cost_of(key, item);
  Bytes bytes = encode(item);
  if (item.is_packed()) {
    item.segment = segments_.tail_of(old ? proven : order_.queue_for_new(key, cost));
    set_segment(bytes, item.segment);
  }
  map_.put(key_, bytes).value();
  if (!old) {
    ++state_.keys;
    state_.bytes += record_bytes(key);
  }
  state_.bytes += item.value.size() - before.value.size();

  std::optional<Queue> left;
  if (before.is_packed()) {
    segments_.remove(before.segment, key);
    count_packing(key, false);
    left = Segments::queue_of(before.segment);
  }
  left = move_deadline(key, unpinned_deadline(before), unpinned_deadline(item),
                       old ? Use::again : Use::first, cost, left);
  if (item.is_packed()) {
    order_.note_use(cost, left);
    segments_.append(item.segment, {key, item.value.size(), item.expires, state_.applied});
    count_packing(key, true);
  }
  move_pin(key, pinned_deadline(before), pinned_deadline(item));
  if (old) count_unevictable(key, before, false);
  count_unevictable(key, item, true);
  return bytes;
}

void Keys::remove(BytesView key, const ItemView& old, Event event) {
  map_.erase(key_);
  count_removal(key, old.value.size(), event);
  if (old.is_packed()) {
    segments_.remove(old.segment, key);
    count_packing(key, false);
  }
  move_deadline(key, unpinned_deadline(old), {}, Use::none, 0);
  move_pin(key, pinned_deadline(old), {});
  count_unevictable(key, old, false);
}

void Keys::remove(const Segments::Use& packed, Event event) {
  set_data_key(packed.key, key_);
  map_.erase(key_);
  count_removal(packed.key, packed.value_bytes, event);
  count_packing(packed.key, false);
}

void Keys::count_removal(BytesView key, std::size_t value_bytes, Event event) {
  --state_.keys;
  state_.bytes -= record_bytes(key) + value_bytes;
  if (event == Event::expire) ++state_.expired;
  if (event == Event::evict) ++state_.evicted;
  changes_.changes.push_back({event, Bytes(key)});
}

// A segment names the key a second time.
void Keys::count_packing(BytesView key, bool is_added) {
  state_.bytes = is_added ? state_.bytes + key.size() : state_.bytes - key.size();
  state_.expiring = is_added ? state_.expiring + 1 : state_.expiring - 1;
}

// With its deadline, a loose key's place in the eviction order changes. `left` is the queue that
// the key has left so far; the result is that after this call.
std::optional<Queue> Keys::move_deadline(BytesView key, LogTime from, LogTime to, Use use,
                                         std::uint64_t cost, std::optional<Queue> left) {
  if (from == LogTime{} && to == LogTime{}) return left;
  const bool is_ordered = rules_.keeps_order && is_evictable(to, state_, rules_);
  const bool enters = is_ordered && order_.is_kept();
  if (is_ordered && !enters) order_.note_unqueued();
  if (from == to && !enters) return left;
  if (from != LogTime{}) {
    const Bytes record = deadline_key(from, key);
    left = order_.leave(record);
    if (from != to) map_.erase(record);
    --state_.expiring;
    state_.bytes -= record_bytes(key);
  }
  if (to != LogTime{}) {
    Bytes place;
    if (enters) {
      order_.note_use(cost, left);
      place = order_.enter({to, key}, cost,
                           use == Use::first ? order_.queue_for_new(key, cost) : proven);
    }
    map_.put(deadline_key(to, key), place).value();
    ++state_.expiring;
    state_.bytes += record_bytes(key);
    state_.next_deadline = std::min(state_.next_deadline, nanoseconds(to));
  }
  return left;
}

void Keys::move_pin(BytesView key, LogTime from, LogTime to) {
  if (from == to) return;
  if (from != LogTime{}) {
    map_.erase(deadline_key(from, key, pinned_prefix));
    --state_.pins.keys;
    --state_.expiring;
    state_.bytes -= record_bytes(key);
  }
  if (to != LogTime{}) {
    map_.put(deadline_key(to, key, pinned_prefix), {}).value();
    ++state_.pins.keys;
    ++state_.expiring;
    state_.bytes += record_bytes(key);
    state_.pins.next_deadline = std::min(state_.pins.next_deadline, nanoseconds(to));
  }
}

// Keeps the sums of PinState, for an item that enters or leaves the store.
void Keys::count_unevictable(BytesView key, const ItemView& item, bool is_added) {
  if (!rules_.has_pins || item.is_evictable()) return;
  const bool expires = item.expires != LogTime{};
  if (!expires && old::is_still_to_be_counted(map_, state_, key)) return;
  std::uint64_t& sum = expires ? state_.pins.bytes : state_.pins.permanent_bytes;
  const std::uint64_t cost = State::cost_of(key, item);
  sum = is_added ? sum + cost : sum - cost;
}

ChangedEntry Keys::take_changes() { return std::exchange(changes_, {}); }

}  // namespace kv
