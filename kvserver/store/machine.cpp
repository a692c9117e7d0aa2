#include "kvserver/store/machine.hpp"

#include <time.h>

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include <libraft/offline.hpp>

namespace kv {
namespace {

constexpr std::uint64_t never = std::numeric_limits<std::uint64_t>::max();

// While other entries tell the time this often, libraft need not log one for a deadline.
constexpr raft::Duration wake_interval = std::chrono::milliseconds(100);

// As the log's time, it goes on while the computer sleeps.
raft::Duration time_since_boot() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

// Saturates: both are below 2^63.
LogTime later(std::uint64_t time, raft::Duration by) {
  constexpr auto last = static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max());
  const std::uint64_t sum = std::min(time + static_cast<std::uint64_t>(by.count()), last);
  return {raft::Duration(static_cast<std::int64_t>(sum))};
}

// Absent: one of the two is no number, or the sum has no room in 64 bits.
std::optional<std::int64_t> sum_of(const Operation& operation,
                                   const std::optional<ItemView>& item) {
  const auto number = item ? parse_integer(item->value) : 0;
  const auto by = parse_integer(operation.value);
  std::int64_t sum = 0;
  if (!number || !by || __builtin_add_overflow(*number, *by, &sum)) return std::nullopt;
  return sum;
}

// Of a record without its value. A key that expires has two, the other one with its deadline.
std::uint64_t record_bytes(BytesView key) { return State::key_overhead + key.size(); }

// Of a key that expires.
std::uint64_t cost_of(BytesView key, const ItemView& item) {
  return State::cost_of(key, item.value.size(), true);
}

// A key's deadline is in one of two indexes. Each of these is 0 for a key that is not in its index.
LogTime unpinned_deadline(const ItemView& item) {
  return item.is_pinned ? LogTime{} : item.expires;
}
LogTime pinned_deadline(const ItemView& item) { return item.is_pinned ? item.expires : LogTime{}; }

bool holds(const Condition& condition, const std::optional<ItemView>& item) {
  if (const auto* unchanged = std::get_if<Unchanged>(&condition)) {
    // No entry has index 0, so 0 is absence.
    return unchanged->since == (item ? item->change_index : Index{});
  }
  return std::holds_alternative<Always>(condition) || item.has_value();
}

// Whether a put, an increment or a touch leaves the key its deadline.
bool keeps_deadline(const Operation& operation, const std::optional<ItemView>& old) {
  return old && (operation.keeps_ttl || operation.kind == Kind::increment);
}

// Whether the key is pinned after a put, an increment or a touch.
bool pins(const Operation& operation, const std::optional<ItemView>& old, const State& state) {
  const bool is_replaced = operation.kind == Kind::put && !operation.keeps_ttl;
  if (operation.pin == Pin::yes || (old && old->is_pinned && !is_replaced)) return true;
  if (operation.pin == Pin::no || keeps_deadline(operation, old)) return false;
  // The key may be a lock of version 4, whose holder knows nothing of pins.
  const bool renews_protected = operation.kind == Kind::touch && old && old->is_evictable() &&
                                nanoseconds(old->expires) <= state.pins.protected_until;
  const bool is_like_lock =
      operation.kind == Kind::increment || !std::holds_alternative<Always>(operation.condition);
  return renews_protected ||
         (is_short_ttl(operation.ttl) && (is_like_lock || operation.pin == Pin::if_short));
}

bool changes_keys(const Operation& operation) {
  return traits_of(operation.kind).changes_size || traits_of(operation.kind).erases;
}

bool is_blind_write(const Operation& operation) {
  const bool only_writes = operation.kind == Kind::put || operation.kind == Kind::erase;
  return only_writes && !operation.keeps_ttl && std::holds_alternative<Always>(operation.condition);
}

bool names(std::span<const Operation> command, BytesView key) {
  return std::ranges::find(command, key, &Operation::key) != command.end();
}

}  // namespace

std::int64_t growth_of(const Operation& operation, const std::optional<ItemView>& old,
                       const State& state) {
  const auto cost = [&](std::size_t value_bytes, bool expires) {
    return static_cast<std::int64_t>(State::cost_of(operation.key, value_bytes, expires));
  };
  const bool had_ttl = old && old->expires != LogTime{};
  const std::int64_t before = old ? cost(old->value.size(), had_ttl) : 0;
  const Rules rules = rules_of(state.version);
  const bool is_released = old && !had_ttl && operation.ttl >= rules.releasing_ttl &&
                           !(rules.has_pins && pins(operation, old, state));
  const bool has_ttl = operation.keeps_ttl ? had_ttl : operation.ttl.count() != 0 && !is_released;
  switch (operation.kind) {
    case Kind::put:
      return cost(operation.value.size(), has_ttl) - before;
    case Kind::increment:
      // A counter that exists goes on counting, since it never has more than 20 bytes.
      return old ? 0 : cost(std::to_string(sum_of(operation, old).value_or(0)).size(), has_ttl);
    case Kind::touch:
      return old ? cost(old->value.size(), has_ttl) - before : 0;
    case Kind::erase:
      return -before;
    case Kind::get:
    case Kind::erase_prefix:
    case Kind::set_limit:
    case Kind::mark_read:
      break;
  }
  return 0;
}

Result<void> Machine::load(std::optional<Index> applied) {
  Result<State> state = raft::Error{raft::Errc::corrupt, "the state record is missing"};
  const Bytes key(state_key);
  const auto read = map_.get({&key, 1}, [&state](BytesView, BytesView bytes) {
    state = decode_state(bytes);
    return true;
  });
  if (!read) return read;
  if (!state) return state.error();
  state_ = *state;
  rules_ = rules_of(state_.version);
  if (applied) note_restored(*applied);
  state_.applied = applied.value_or(state_.applied);
  publish_state();
  history_.begin(state_.applied);
  return {};
}

void Machine::note_restored(Index last) {
  // Repeated requests leave a gap too, but a skip ends far up and at a multiple of its minimum.
  const bool is_skip = last.value >= state_.applied.value + raft::skipped_indexes_min &&
                       last.value >> 32 != 0 && last.value % raft::skipped_indexes_min == 0;
  if (!is_skip) return;
  state_.applied = last;
  if (rules_.notes_founding) state_.founded_at = last;
  publish_state();
  history_.begin(last);
}

void Machine::expect(std::span<const BytesView> commands) {
  std::size_t count = 0;
  for (const BytesView bytes : commands) {
    const auto command = decode_command(bytes);
    if (!command) continue;
    for (const Operation& operation : *command) {
      if (count == expected_.size()) expected_.emplace_back();
      set_data_key(operation.key, expected_[count++]);
    }
  }
  map_.expect(std::span(expected_).first(count));
}

Bytes Machine::apply(const raft::AppliedEntry& entry) {
  const std::uint32_t version = std::max(state_.version, entry.version.machine);
  const auto command = decode_command(entry.command, version);
  // A newer replica executes it, so any answer here would let the two diverge.
  if (!command && command.code() == raft::Errc::newer_format) {
    throw raft::NewerFormat(command.error().detail);
  }
  const std::uint64_t bytes_before = state_.bytes;
  state_.applied = entry.index;
  state_.time = nanoseconds(entry.time);
  if (version != state_.version) raise_version(version);
  const Replies replies = command ? execute(*command) : Replies{Reply{}};
  make_room(bytes_before, command ? &*command : nullptr);
  if (command && command->empty()) count_former_keys();
  if (command && std::ranges::any_of(*command, changes_keys)) ++writes_;
  if (!entry_.changes.empty()) {
    entry_.index = entry.index;
    history_.add(std::exchange(entry_, {}));
  }
  return encode(replies);
}

std::optional<raft::Deadline> Machine::next_deadline() const {
  if (state_.expiring == 0) return std::nullopt;
  const LogTime due = later(state_.first_deadline(), {});
  return raft::Deadline(std::max(due, later(state_.time, wake_interval)), pins_version);
}

void Machine::on_time(raft::AppliedEntry entry) {
  const Bytes tick = encode(Command{});
  entry.command = tick;
  apply(entry);
}

void Machine::raise_version(std::uint32_t version) {
  state_.version = version;
  const Rules former = std::exchange(rules_, rules_of(version));
  if (rules_.weighs_keys && !former.weighs_keys) order_.begin_to_weigh();
  if (!rules_.has_pins || former.has_pins) return;
  const std::uint64_t promised = nanoseconds(later(state_.time, former.protected_time));
  if (state_.next_deadline <= promised) state_.pins.protected_until = promised;
  if (state_.keys == state_.expiring) return;
  state_.pins.is_counting = 1;
  map_.put(counted_key, data_prefix).value();
  count_former_keys();
}

// In slices, so that a large store does not hold up the node.
void Machine::count_former_keys() {
  if (state_.pins.is_counting == 0) return;
  const Bytes after(map_.find(counted_key).value_or(data_prefix));
  Bytes last;
  std::size_t keys = 0;
  std::size_t bytes = 0;
  map_.walk({data_prefix, after}, [&](BytesView record, BytesView value) {
    if (const ItemView item = read_item(value); item.expires == LogTime{}) {
      state_.pins.permanent_bytes +=
          State::cost_of(record.substr(data_prefix.size()), item.value.size(), false);
    }
    bytes += value.size();
    if (++keys == counted_at_once || bytes >= values_read_max) last = record;
    return last.empty();
  });
  if (!last.empty()) return map_.put(counted_key, last).value();
  map_.erase(counted_key);
  state_.pins.is_counting = 0;
}

// First all conditions and the room, then all changes. A key that is due is gone before its
// condition is looked at: a lock can be taken as soon as it has lapsed.
Replies Machine::execute(const Command& command) {
  Replies replies;
  Found item;
  std::size_t read = 0;
  const bool is_nothing_due = state_.time < state_.first_deadline();
  const bool is_full = is_short_of_room();
  const bool checks_fit = may_not_fit(command);
  const bool checks_room = is_full || checks_fit;
  const std::uint64_t bytes_before = state_.bytes;
  std::int64_t growth = 0;
  std::uint64_t own_evictable_bytes = 0;
  bool writes_evictable = false;
  for (const Operation& operation : command) {
    // The second loop looks each key up again. Here it matters only for checks and expiry.
    const bool is_found_later =
        command.size() > 1 && is_nothing_due && !checks_room && is_blind_write(operation);
    item = is_found_later ? std::nullopt : find(operation.key);
    if (item && state_.is_over(item->expires)) {
      remove(operation.key, *item, Event::expire);
      item = find(operation.key);
    }
    replies.push_back(check(operation, item));
    if (traits_of(operation.kind).reads_value && item) read += item->value.size();
    if (read > values_read_max) replies.back() = {Outcome::too_large};
    if (has_failed(replies.back().outcome)) return replies;
    if (!checks_room) continue;
    growth += growth_of(operation, item, state_);
    if (item && item->is_evictable()) own_evictable_bytes += cost_of(operation.key, *item);
    const bool stores = operation.kind == Kind::put || operation.kind == Kind::increment;
    writes_evictable =
        writes_evictable || (stores && with_lifetime(operation, item).is_evictable());
  }
  // The next entry would evict all other keys, and then this command's own.
  const bool is_futile = checks_fit && writes_evictable && growth > 0 &&
                         !fits(own_evictable_bytes, static_cast<std::uint64_t>(growth));
  if (is_futile || (is_full && !has_room(bytes_before, growth, command))) {
    return {Reply{Outcome::full, state_.applied}};
  }
  for (std::size_t at = 0; at < command.size(); ++at) {
    // The item of a single operation has just been found, unless has_room() has found others.
    if (command.size() > 1 || checks_room) item = find(command[at].key);
    replies[at] = carry_out(command[at], item);
  }
  return replies;
}

// `full` alone is not enough: it is 0 as long as a single key is left to evict.
bool Machine::is_short_of_room() const {
  return rules_.refuses_growth && is_above_limit() &&
         (state_.full != 0 || state_.bytes - state_.limit >= growth_step);
}

// Whether the command's values may be too large for the room that eviction can free.
bool Machine::may_not_fit(const Command& command) const {
  if (!rules_.has_pins || state_.limit == 0) return false;
  std::uint64_t bytes = state_.pins.bytes + state_.pins.permanent_bytes;
  for (const Operation& operation : command) {
    bytes += State::cost_of(operation.key, operation.value.size(), true);
  }
  return bytes > state_.limit;
}

// Whether a command's evictable keys, which hold `own_bytes` and add `growth`, fit beside the keys
// that cannot be evicted. Pinned keys that are due count as room.
bool Machine::fits(std::uint64_t own_bytes, std::uint64_t growth) {
  const std::uint64_t bytes = state_.pins.bytes + state_.pins.permanent_bytes + own_bytes + growth;
  if (bytes <= state_.limit) return true;
  if (state_.pins.next_deadline > state_.time) return false;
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
    found += find(*key).value_or(ItemView()).value.size();
  }
  return found >= wanted;
}

// Whether the data would not grow, or make_room() could evict as much as the command adds. The
// command's own keys that were due have been removed since `bytes_before`.
bool Machine::has_room(std::uint64_t bytes_before, std::int64_t growth, const Command& command) {
  if (growth <= static_cast<std::int64_t>(bytes_before - state_.bytes)) return true;
  if (state_.full != 0) return false;
  const std::uint64_t bytes = state_.bytes + static_cast<std::uint64_t>(growth);
  return bytes / growth_step == bytes_before / growth_step ||
         can_evict(bytes - bytes_before, command);
}

// Any keys that are enough give the same answer. So the search first goes on where the last one has
// stopped: on a disk, the earliest deadlines come after the tombstones of all evicted keys.
bool Machine::can_evict(std::uint64_t bytes, const Command& command) {
  const Bytes first = deadline_key(first_evictable_deadline(), {});
  const Bytes last = counted_last_;
  return (last > first && can_evict_after(last, bytes, command)) ||
         can_evict_after(first, bytes, command);
}

// Keys that are due count, and the command's keys do not. Values are read only if the keys alone
// are not enough.
bool Machine::can_evict_after(BytesView after, std::uint64_t bytes, const Command& command) {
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
    found += find(*key).value_or(ItemView()).value.size();
  }
  return found >= bytes;
}

Reply Machine::check(const Operation& operation, const Found& item) const {
  const Index last_change = item ? item->change_index : Index{};
  if (!holds(operation.condition, item) || (operation.keeps_ttl && !item)) {
    return {Outcome::precondition_failed, last_change};
  }
  if (operation.kind == Kind::increment && !sum_of(operation, item)) {
    return {Outcome::not_a_number, last_change};
  }
  return {Outcome::not_found};
}

Reply Machine::carry_out(const Operation& operation, const Found& item) {
  switch (operation.kind) {
    case Kind::put:
      write(operation, item, operation.value);
      return {item ? Outcome::replaced : Outcome::created, state_.applied};
    case Kind::increment: {
      const Bytes sum = std::to_string(sum_of(operation, item).value_or(0));
      return found_reply(write(operation, item, sum));
    }
    case Kind::erase_prefix:
      return erase_prefix(operation.key);
    case Kind::set_limit:
      state_.limit = static_cast<std::uint64_t>(parse_integer(operation.value).value_or(0));
      return {Outcome::replaced, state_.applied};
    case Kind::mark_read:
      mark_read(operation.value);
      return {Outcome::replaced, state_.applied};
    case Kind::erase:
    case Kind::touch:
    case Kind::get:
      break;
  }
  if (!item) return {Outcome::not_found};
  if (operation.kind == Kind::erase) {
    remove(operation.key, *item, Event::erase);
    return {Outcome::deleted, state_.applied};
  }
  const ItemView same = operation.kind == Kind::touch ? with_lifetime(operation, item) : *item;
  Reply reply = found_reply(same);
  if (same.expires != item->expires || same.is_pinned != item->is_pinned) {
    store(operation.key, item, same, encode(same));
  } else if (!same.is_pinned) {
    move_deadline(operation.key, same.expires, same.expires, Use::again,
                  cost_of(operation.key, same));
  }
  return reply;
}

void Machine::mark_read(BytesView marks) {
  if (!order_.is_kept()) return;
  for (const auto& [key, expires] : decode_marks(marks).value_or(std::vector<Mark>())) {
    const Bytes record = deadline_key(expires, key);
    const auto place = map_.find(record);
    if (!place) continue;
    std::uint64_t cost = EvictionOrder::cost_in(*place);
    if (cost == 0 && rules_.weighs_keys) cost = cost_of(key, find(key).value_or(ItemView()));
    move_deadline(key, expires, expires, Use::again, cost);
  }
}

// In slices, so that a large prefix does not hold up the node.
Reply Machine::erase_prefix(BytesView prefix) {
  Bytes range;
  set_data_key(prefix, range);
  std::vector<Bytes> keys;
  bool is_last = true;
  map_.walk({range}, [&](BytesView key, BytesView) {
    is_last = keys.size() < erased_at_once;
    if (is_last) keys.emplace_back(key.substr(data_prefix.size()));
    return is_last;
  });
  std::size_t erased = 0;
  for (const Bytes& key : keys) {
    const Found item = find(key);
    if (!item) continue;
    const bool is_over = state_.is_over(item->expires);
    remove(key, *item, is_over ? Event::expire : Event::erase);
    erased += is_over ? 0 : 1;
  }
  return {Outcome::found, is_last ? Index{} : state_.applied, std::to_string(erased)};
}

// If an entry removed all that is due, a million keys with one deadline would hold up every node.
// Writes make room for what they add, so that the data cannot outgrow the limit; the rest is left
// to the leader's empty commands, which are not proposed in haste. A malformed `command` is null.
void Machine::make_room(std::uint64_t bytes_before, const Command* command) {
  const bool is_tick = command != nullptr && command->empty();
  const bool has_grown = bytes_before / growth_step < state_.bytes / growth_step;
  if (!is_tick && !has_grown && state_.full == 0) return;
  // From the middle between two multiples it takes a while to pass the next one.
  bytes_owed_ = has_grown ? state_.bytes - bytes_before + growth_step / 2 : 0;
  // A full store may always look whether that is still so.
  removals_left_ = is_tick || (state_.full != 0 && rules_.evicts_by_use) ? removed_at_once : 0;
  expire(deadline_prefix, state_.next_deadline);
  expire(pinned_prefix, state_.pins.next_deadline);
  if (!rules_.evicts_by_use) return evict_by_deadline();
  evict_by_use(command != nullptr ? std::span(*command) : std::span<const Operation>());
}

bool Machine::may_remove(std::uint64_t bytes) {
  if (bytes_owed_ != 0) {
    bytes_owed_ -= std::min(bytes_owed_, bytes);
    return true;
  }
  if (removals_left_ == 0) return false;
  --removals_left_;
  return true;
}

// Removes what is due, the earliest deadline first. What is left has its turn with a later entry.
void Machine::expire(BytesView prefix, std::uint64_t& next_deadline) {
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
    if (const Found item = find(key)) remove(key, *item, Event::expire);
  }
}

// Above the limit, removes keys in the eviction order. Keys that are due go first; while some are
// left, a full store stays full, or each of them would let further writes in.
void Machine::evict_by_use(std::span<const Operation> command) {
  if (is_above_limit() && state_.first_deadline() <= state_.time) return;
  state_.full = 0;
  EvictionOrder::Candidates candidates(order_, first_evictable_deadline());
  if (evict_from(candidates) || !rules_.always_makes_room) return;
  // The search is bounded, but a write makes room anyway, with worse victims.
  if (bytes_owed_ != 0) {
    candidates.skip_sweep();
    if (evict_from(candidates)) return;
  }
  evict_any_but(command);
}

// False: the search has ended early, and there may be keys left that can be evicted.
bool Machine::evict_from(EvictionOrder::Candidates& candidates) {
  std::size_t spared = 0;
  while (is_above_limit() && (bytes_owed_ != 0 || removals_left_ != 0)) {
    if (spared == spared_at_once) return false;
    const auto candidate = candidates.next();
    if (!candidate) {
      state_.full = candidates.are_left() ? 0 : 1;
      return !candidates.are_left();
    }
    const Found item = find(candidate->key);
    if (!item) return true;  // The map has failed, and the commit is going to say so.
    if (spare(*candidate, *item)) {
      ++spared;
      continue;
    }
    may_remove(rules_.weighs_keys ? cost_of(candidate->key, *item)
                                  : State::cost_min_of(candidate->key));
    remove(candidate->key, *item, Event::evict);
    order_.note_evicted(*candidate);
  }
  return true;
}

// Pays what the entry still owes with the keys that would expire next, which take no
// search. If only the command's keys are left, the store is full unless it fits without them.
void Machine::evict_any_but(std::span<const Operation> command) {
  const Bytes from = deadline_key(first_evictable_deadline(), {});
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
    const Found item = find(key);
    if (!item) return;
    may_remove(cost_of(key, *item));
    remove(key, *item, Event::evict);
  }
  if (!are_all) return;
  std::uint64_t pinned = state_.bytes;
  for (const Bytes& key : named) pinned -= cost_of(key, find(key).value_or(ItemView()));
  state_.full = pinned > state_.limit ? 1 : 0;
}

// Keeps a key whose deadline is protected. So it does one that was written more than once,
// or by this very entry, while no order was kept: that one enters a queue now.
bool Machine::spare(const EvictionOrder::Candidate& candidate, const ItemView& item) {
  const auto& [key, expires, queue] = candidate;
  if (!is_evictable(expires)) {
    const Bytes record = deadline_key(expires, key);
    order_.leave(record);
    map_.put(record, {}).value();
    return true;
  }
  if (queue || (item.version == 1 && item.change_index != state_.applied)) return false;
  move_deadline(key, expires, expires, item.version == 1 ? Use::first : Use::again,
                cost_of(key, item));
  return true;
}

bool Machine::is_evictable(LogTime expires) const {
  return expires > later(std::max(state_.time, state_.pins.protected_until), rules_.protected_time);
}

LogTime Machine::first_evictable_deadline() const {
  return later(std::max(state_.time, state_.pins.protected_until),
               rules_.protected_time + raft::Duration(1));
}

Machine::Found Machine::find(BytesView key) {
  set_data_key(key, key_);
  const auto bytes = map_.find(key_);
  if (!bytes) return std::nullopt;
  return read_item(*bytes);
}

// The key's item with the deadline and the pin that a put, an increment or a touch gives it.
ItemView Machine::with_lifetime(const Operation& operation, const Found& old) const {
  ItemView item = old.value_or(ItemView{.create_index = state_.applied});
  if (!keeps_deadline(operation, old)) {
    item.expires = operation.ttl.count() == 0 ? LogTime{} : later(state_.time, operation.ttl);
  }
  item.is_pinned = rules_.has_pins && pins(operation, old, state_);
  return item;
}

ItemView Machine::write(const Operation& operation, const Found& old, BytesView value) {
  ItemView item = with_lifetime(operation, old);
  item.value = value;
  item.change_index = state_.applied;
  ++item.version;
  Bytes bytes = encode(item);
  store(operation.key, old, item, bytes);
  entry_.changes.push_back({Event::put, Bytes(operation.key), std::move(bytes)});
  return item;
}

// The key was found last.
void Machine::store(BytesView key, const Found& old, const ItemView& item, BytesView bytes) {
  map_.put(key_, bytes).value();
  if (old) {
    state_.bytes -= old->value.size();
  } else {
    ++state_.keys;
    state_.bytes += record_bytes(key);
  }
  state_.bytes += item.value.size();
  const ItemView before = old.value_or(ItemView());
  move_deadline(key, unpinned_deadline(before), unpinned_deadline(item),
                old ? Use::again : Use::first, cost_of(key, item));
  move_pin(key, pinned_deadline(before), pinned_deadline(item));
  if (old) count_unevictable(key, before, false);
  count_unevictable(key, item, true);
}

// The key was found last.
void Machine::remove(BytesView key, const ItemView& item, Event event) {
  map_.erase(key_);
  --state_.keys;
  state_.bytes -= record_bytes(key) + item.value.size();
  if (event == Event::expire) ++state_.expired;
  if (event == Event::evict) ++state_.evicted;
  move_deadline(key, unpinned_deadline(item), {}, Use::none, 0);
  move_pin(key, pinned_deadline(item), {});
  count_unevictable(key, item, false);
  entry_.changes.push_back({event, Bytes(key)});
}

// With its deadline, a key's place in the eviction order changes.
void Machine::move_deadline(BytesView key, LogTime from, LogTime to, Use use, std::uint64_t cost) {
  const bool is_ordered = rules_.evicts_by_use && is_evictable(to);
  const bool enters = is_ordered && order_.is_kept();
  if (is_ordered && !enters) order_.note_unqueued();
  if (from == to && !enters) return;
  std::optional<EvictionOrder::Queue> left;
  if (from != LogTime{}) {
    const Bytes record = deadline_key(from, key);
    left = order_.leave(record);
    if (from != to) {
      map_.erase(record);
    }
    --state_.expiring;
    state_.bytes -= record_bytes(key);
  }
  if (to != LogTime{}) {
    Bytes place;
    if (enters) {
      place = use == Use::first ? order_.enter_new({to, key}, cost)
                                : order_.enter_used({to, key}, cost, left);
    }
    const Bytes record = deadline_key(to, key);
    map_.put(record, place).value();
    ++state_.expiring;
    state_.bytes += record_bytes(key);
    state_.next_deadline = std::min(state_.next_deadline, nanoseconds(to));
  }
}

void Machine::move_pin(BytesView key, LogTime from, LogTime to) {
  if (from == to) return;
  if (from != LogTime{}) {
    const Bytes record = deadline_key(from, key, pinned_prefix);
    map_.erase(record);
    --state_.pins.keys;
    --state_.expiring;
    state_.bytes -= record_bytes(key);
  }
  if (to != LogTime{}) {
    const Bytes record = deadline_key(to, key, pinned_prefix);
    map_.put(record, {}).value();
    ++state_.pins.keys;
    ++state_.expiring;
    state_.bytes += record_bytes(key);
    state_.pins.next_deadline = std::min(state_.pins.next_deadline, nanoseconds(to));
  }
}

// Keeps the sums of PinState, for an item that enters or leaves the store.
void Machine::count_unevictable(BytesView key, const ItemView& item, bool is_added) {
  if (!rules_.has_pins || item.is_evictable()) return;
  const bool expires = item.expires != LogTime{};
  if (!expires && state_.pins.is_counting != 0) {
    const BytesView counted = map_.find(counted_key).value_or(data_prefix);
    if (key > counted.substr(data_prefix.size())) return;  // count_former_keys() will come to it.
  }
  std::uint64_t& sum = expires ? state_.pins.bytes : state_.pins.permanent_bytes;
  const std::uint64_t cost = State::cost_of(key, item.value.size(), expires);
  sum = is_added ? sum + cost : sum - cost;
}

Reply Machine::found_reply(const ItemView& item) const {
  Reply reply{Outcome::found, item.change_index, Bytes(item.value)};
  if (item.expires != LogTime{}) {
    reply.ttl = item.expires.since_founding - later(state_.time, {}).since_founding;
  }
  reply.is_pinned = item.is_pinned;
  return reply;
}

void Machine::save(Index applied) {
  state_.applied = applied;
  map_.put(state_key, encode(state_)).value();
}

void Machine::publish() {
  publish_state();  // First: the history names no entry beyond applied().
  history_.publish();
}

void Machine::publish_state() {
  const std::lock_guard lock(mutex_);
  // A commit of entries that the machine has not seen tells no new time.
  if (state_.time != published_.time || published_at_.count() == 0) {
    published_at_ = time_since_boot();
  }
  published_ = state_;
  published_writes_ = writes_;
  peak_bytes_ = std::max(peak_bytes_, state_.bytes);
}

Index Machine::applied() const {
  const std::lock_guard lock(mutex_);
  return published_.applied;
}

State Machine::state() const {
  const std::lock_guard lock(mutex_);
  return published_;
}

std::uint64_t Machine::take_peak_bytes() {
  const std::lock_guard lock(mutex_);
  return std::exchange(peak_bytes_, published_.bytes);
}

std::uint64_t Machine::writes() const {
  const std::lock_guard lock(mutex_);
  return published_writes_;
}

LogTime Machine::now() const {
  const std::lock_guard lock(mutex_);
  return later(published_.time, time_since_boot() - published_at_);
}

}  // namespace kv
