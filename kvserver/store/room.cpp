#include "kvserver/store/room.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace kv {
namespace {

bool names(std::span<const Operation> command, BytesView key) {
  return std::ranges::find(command, key, &Operation::key) != command.end();
}

}  // namespace

// --- Whether a command fits ---

// `full` alone is not enough: it is 0 as long as a single key is left to evict.
bool Room::is_short() const {
  return is_above_limit() && (state_.full != 0 || state_.bytes - state_.limit >= growth_step);
}

bool Room::may_not_fit(const Command& command) const {
  if (state_.limit == 0) return false;
  std::uint64_t bytes = state_.pins.bytes + state_.pins.permanent_bytes;
  for (const Operation& operation : command) {
    bytes += State::cost_of(operation.key, operation.value.size(), true);
  }
  return bytes > state_.limit;
}

// The command's evictable keys must fit beside the keys that cannot be evicted. Pinned keys that
// are due count as room.
bool Room::is_futile(const Demand& demand) {
  if (!demand.writes_evictable || demand.growth <= 0) return false;
  const auto growth = static_cast<std::uint64_t>(demand.growth);
  const std::uint64_t bytes =
      state_.pins.bytes + state_.pins.permanent_bytes + demand.own_evictable_bytes + growth;
  if (bytes <= state_.limit) return false;
  if (state_.pins.next_deadline > state_.time) return true;
  // Far above a lowered limit, it would take too long to find keys for all of the excess.
  const std::uint64_t wanted = std::min(bytes - state_.limit, 2 * growth);
  const Bytes first = deadline_key(later(state_.pins.next_deadline, {}), {}, pinned_prefix);
  std::uint64_t found = 0;
  std::vector<Bytes> keys;
  map_.walk({pinned_prefix, first}, [&](BytesView record, BytesView) {
    const Deadline deadline = read_deadline(record);
    if (!state_.is_over(deadline.at)) return false;
    found += State::cost_min_of(keys.emplace_back(deadline.key));
    return found < wanted;
  });
  for (auto key = keys.begin(); key != keys.end() && found < wanted; ++key) {
    found += keys_.find(*key).value_or(ItemView()).value.size();
  }
  return found < wanted;
}

bool Room::has_room(const Demand& demand, const Command& command) {
  const std::uint64_t before = demand.bytes_before;
  if (demand.growth <= static_cast<std::int64_t>(before - state_.bytes)) return true;
  if (state_.full != 0) return false;
  const std::uint64_t bytes = state_.bytes + static_cast<std::uint64_t>(demand.growth);
  const std::uint64_t packed = state_.segments.bytes - demand.own_packed_bytes;
  return bytes / growth_step == before / growth_step || bytes - before <= packed ||
         can_evict(bytes - before - packed, command);
}

// Of loose keys. Any that are enough give the same answer. So the search first goes on where the
// last one has stopped: on a disk, the earliest deadlines come after the tombstones of all evicted
// keys.
bool Room::can_evict(std::uint64_t bytes, const Command& command) {
  const Bytes first = deadline_key(first_evictable_deadline(state_, rules_), {});
  const Bytes last = counted_last_;
  return (last > first && can_evict_after(last, bytes, command)) ||
         can_evict_after(first, bytes, command);
}

// Keys that are due count, and the command's keys do not. Values are read only if the keys alone
// are not enough.
bool Room::can_evict_after(BytesView after, std::uint64_t bytes, const Command& command) {
  std::uint64_t found = 0;
  std::vector<Bytes> keys;
  const auto count = [&](BytesView record, BytesView) {
    const BytesView key = read_deadline(record).key;
    if (!names(command, key)) found += State::cost_min_of(keys.emplace_back(key));
    return found < bytes;
  };
  for (const auto& [prefix, next] : {std::pair(deadline_prefix, state_.next_deadline),
                                     std::pair(pinned_prefix, state_.pins.next_deadline)}) {
    if (next > state_.time || found >= bytes) continue;
    const Bytes first_due = deadline_key(later(next, {}), {}, prefix);
    map_.walk({prefix, first_due}, [&](BytesView record, BytesView value) {
      return state_.is_over(read_deadline(record).at) && count(record, value);
    });
  }
  if (found >= bytes) return true;
  map_.walk({deadline_prefix, after}, [&](BytesView record, BytesView value) {
    counted_last_ = record;
    return count(record, value);
  });
  for (auto key = keys.begin(); key != keys.end() && found < bytes; ++key) {
    found += keys_.find(*key).value_or(ItemView()).value.size();
  }
  return found >= bytes;
}

// --- Making room ---

// If an entry removed all that is due, a million keys with one deadline would hold up every node.
// Writes make room for what they add, so that the data cannot outgrow the limit; the rest is left
// to the leader's empty commands, which are not proposed in haste.
void Room::make_room(std::uint64_t bytes_before, const Command* command) {
  const bool is_tick = command != nullptr && command->empty();
  const bool has_grown = bytes_before / growth_step < state_.bytes / growth_step;
  if (!is_tick && !has_grown && state_.full == 0) return;
  // From the middle between two multiples it takes a while to pass the next one.
  bytes_owed_ = has_grown ? state_.bytes - bytes_before + growth_step / 2 : 0;
  removals_left_ = removals_for(is_tick);
  expire_loose(deadline_prefix, state_.next_deadline);
  expire_loose(pinned_prefix, state_.pins.next_deadline);
  segments_.expire([this](const Segments::Use& due) {
    const bool is_taken = may_remove(due.cost());
    if (is_taken) keys_.remove(due, Event::expire);
    return is_taken;
  });
  evict(command != nullptr ? std::span(*command) : std::span<const Operation>());
}

// A full store may always look whether that is still so.
std::size_t Room::removals_for(bool is_tick) const {
  return is_tick || state_.full != 0 ? removed_at_once : 0;
}

std::uint64_t Room::worth_of(BytesView key, const ItemView& item) const {
  return State::cost_of(key, item);
}

bool Room::may_remove(std::uint64_t bytes) {
  if (bytes_owed_ != 0) {
    bytes_owed_ -= std::min(bytes_owed_, bytes);
    return true;
  }
  if (removals_left_ == 0) return false;
  --removals_left_;
  return true;
}

// Removes what is due, the earliest deadline first. What is left has its turn with a later entry.
void Room::expire_loose(BytesView prefix, std::uint64_t& next_deadline) {
  if (state_.time < next_deadline) return;
  // What was removed before that place would slow the search down.
  const Bytes from = deadline_key(later(next_deadline, {}), {}, prefix);
  next_deadline = never;
  std::vector<Bytes> due;
  map_.walk({prefix, from}, [&](BytesView record, BytesView) {
    const Deadline deadline = read_deadline(record);
    const bool is_taken =
        state_.is_over(deadline.at) && may_remove(State::cost_min_of(deadline.key));
    if (is_taken) {
      due.emplace_back(deadline.key);
    } else {
      next_deadline = nanoseconds(deadline.at);
    }
    return is_taken;
  });
  for (const Bytes& key : due) {
    if (const Found item = keys_.find(key)) keys_.remove(key, *item, Event::expire);
  }
}

// While due keys are left, a full store stays full, or each of them would let further writes in.
bool Room::waits_for_expiry() const {
  return is_above_limit() && state_.first_deadline() <= state_.time;
}

// Above the limit, removes keys in the eviction order.
void Room::evict(std::span<const Operation> command) {
  if (waits_for_expiry()) return;
  state_.full = 0;
  EvictionOrder::Candidates candidates(order_, first_evictable_deadline(state_, rules_));
  if (evict_from(candidates)) return;
  // The search is bounded, but a write makes room anyway, with worse victims.
  if (bytes_owed_ != 0) {
    candidates.skip_sweep();
    if (evict_from(candidates)) return;
  }
  evict_any_but(command);
}

bool Room::evict_from(EvictionOrder::Candidates& candidates) {
  std::size_t spared = 0;
  while (is_above_limit() && (bytes_owed_ != 0 || removals_left_ != 0)) {
    if (spared == spared_at_once) return false;
    const auto candidate = candidates.next();
    if (!candidate) {
      state_.full = candidates.are_left() ? 0 : 1;
      return !candidates.are_left();
    }
    if (candidate->packed_value_bytes) {
      const Segments::Use victim{candidate->key, *candidate->packed_value_bytes};
      may_remove(victim.cost());
      keys_.remove(victim, Event::evict);
      order_.note_evicted(*candidate);
      continue;
    }
    const Found item = keys_.find(candidate->key);
    if (!item) return true;  // The map has failed, and the commit is going to say so.
    if (spare(*candidate, *item)) {
      ++spared;
      continue;
    }
    may_remove(worth_of(candidate->key, *item));
    keys_.remove(candidate->key, *item, Event::evict);
    order_.note_evicted(*candidate);
  }
  return true;
}

// Pays what the entry still owes with the loose keys that would expire next, which take no search.
// If only the command's keys and packed ones are left, the store is full unless it fits without
// them.
void Room::evict_any_but(std::span<const Operation> command) {
  const Bytes from = deadline_key(first_evictable_deadline(state_, rules_), {});
  std::uint64_t wanted = std::min(bytes_owed_, state_.bytes - state_.limit);
  std::vector<Bytes> victims;
  std::vector<Bytes> named;
  bool are_all = true;
  map_.walk({deadline_prefix, from}, [&](BytesView record, BytesView) {
    const BytesView key = read_deadline(record).key;
    if (names(command, key)) {
      named.emplace_back(key);
    } else if (wanted != 0) {
      victims.emplace_back(key);
      wanted -= std::min(wanted, State::cost_min_of(key));
    } else {
      are_all = false;
    }
    return are_all;
  });
  for (const Bytes& key : victims) {
    if (!is_above_limit() || bytes_owed_ == 0) return;
    const Found item = keys_.find(key);
    if (!item) return;
    may_remove(State::cost_of(key, *item));
    keys_.remove(key, *item, Event::evict);
  }
  if (!are_all) return;
  std::uint64_t unevictable = state_.bytes - state_.segments.bytes;
  for (const Bytes& key : named) {
    unevictable -= State::cost_of(key, keys_.find(key).value_or(ItemView()));
  }
  state_.full = unevictable > state_.limit ? 1 : 0;
}

// Keeps a loose key whose deadline is protected. So it does one that was written more than once, or
// by this very entry, while no order was kept: that one enters a queue now.
bool Room::spare(const EvictionOrder::Candidate& candidate, const ItemView& item) {
  if (!is_evictable(candidate.expires, state_, rules_)) {
    const Bytes record = deadline_key(candidate.expires, candidate.key);
    order_.leave(record);
    map_.put(record, {}).value();
    return true;
  }
  if (candidate.queue || (item.version == 1 && item.change_index != state_.applied)) return false;
  keys_.enqueue(candidate.key, item, item.version == 1 ? Keys::Use::first : Keys::Use::again);
  return true;
}

}  // namespace kv
