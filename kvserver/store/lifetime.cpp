#include "kvserver/store/lifetime.hpp"

#include <algorithm>
#include <string>

namespace kv {
namespace {

// Each use of a packed key rewrites its item, and a segment should list several keys. Beside a
// larger key or value, records of its own cost little.
constexpr std::size_t packed_key_bytes_max = 128;
constexpr std::size_t packed_value_bytes_max = 1024;

// Whether a put, an increment or a touch leaves the key its deadline.
bool keeps_deadline(const Operation& operation, const Found& old) {
  return old && (operation.keeps_ttl || operation.kind == Kind::increment);
}

// Whether the value and the time to live that the operation gives, if any, are those of a lock.
bool suits_lock(const Operation& operation, const Found& old, const Rules& rules) {
  const bool is_short = operation.ttl.count() != 0 && operation.ttl <= rules.lock_ttl;
  return operation.value.size() <= lock_value_bytes_max &&
         (is_short || keeps_deadline(operation, old));
}

// Markers of deduplication look like locks. They may take only a quarter of the room that permanent
// keys leave.
bool has_room_for_lock(const State& state) {
  const std::uint64_t room = state.limit - std::min(state.limit, state.pins.permanent_bytes);
  return state.limit == 0 || state.pins.bytes < room / 4;
}

enum class Pinned : std::uint8_t { no, as_lock, yes };

// After a put, an increment or a touch.
Pinned pinned(const Operation& operation, const Found& old, const State& state,
              const Rules& rules) {
  const bool is_touch = operation.kind == Kind::touch;
  const bool unpins = is_touch && operation.pin == Pin::no && rules.touch_unpins;
  if (!rules.has_pins || unpins) return Pinned::no;
  if (operation.pin == Pin::yes) return Pinned::yes;
  const bool is_replaced = operation.kind == Kind::put && !operation.keeps_ttl;
  if (old && old->is_pinned && !is_replaced) {
    if (!old->is_lock) return Pinned::yes;
    return suits_lock(operation, old, rules) ? Pinned::as_lock : Pinned::no;
  }
  if (operation.pin == Pin::no || keeps_deadline(operation, old) ||
      std::holds_alternative<Claimed>(operation.condition)) {
    return Pinned::no;
  }
  // The key may be a lock of version 4, whose holder knows nothing of pins.
  const bool renews_protected = is_touch && old && old->is_evictable() &&
                                nanoseconds(old->expires) <= state.pins.protected_until;
  const bool is_like_lock =
      operation.kind == Kind::increment || !std::holds_alternative<Always>(operation.condition);
  if (renews_protected ||
      (is_short_ttl(operation.ttl) && (is_like_lock || operation.pin == Pin::if_short))) {
    return Pinned::yes;
  }
  const bool is_lock = operation.condition == Condition(Unchanged{}) &&
                       suits_lock(operation, old, rules) && has_room_for_lock(state);
  return is_lock ? Pinned::as_lock : Pinned::no;
}

// Of a put, an increment or a touch that leaves the key a value of `value_bytes`.
std::int64_t growth_to(std::size_t value_bytes, const Operation& operation, const Found& old,
                       const State& state) {
  const Rules rules = rules_of(state.version);
  const bool is_pinned = pinned(operation, old, state, rules) != Pinned::no;
  const bool had_ttl = old && old->expires != LogTime{};
  const bool is_released = old && !had_ttl && operation.ttl >= rules.releasing_ttl && !is_pinned;
  const bool has_ttl = operation.keeps_ttl ? had_ttl : operation.ttl.count() != 0 && !is_released;
  // A key that stops being packed costs a little more, but a write of the same size must pass.
  if (had_ttl && has_ttl) return static_cast<std::int64_t>(value_bytes - old->value.size());
  const BytesView key = operation.key;
  const std::uint64_t after = has_ttl && !is_pinned && is_packable(key, value_bytes, rules)
                                  ? State::packed_cost_of(key, value_bytes)
                                  : State::cost_of(key, value_bytes, has_ttl);
  return static_cast<std::int64_t>(after - (old ? State::cost_of(key, *old) : 0));
}

}  // namespace

std::optional<std::int64_t> sum_of(const Operation& operation, const Found& old) {
  const auto number = old ? parse_integer(old->value) : 0;
  const auto by = parse_integer(operation.value);
  std::int64_t sum = 0;
  if (!number || !by || __builtin_add_overflow(*number, *by, &sum)) return std::nullopt;
  return sum;
}

ItemView with_lifetime(const Operation& operation, const Found& old, const State& state,
                       const Rules& rules) {
  ItemView item = old.value_or(ItemView{.create_index = state.applied});
  if (!keeps_deadline(operation, old)) {
    item.expires = operation.ttl.count() == 0 ? LogTime{} : later(state.time, operation.ttl);
  }
  const Pinned pin = pinned(operation, old, state, rules);
  item.is_pinned = pin != Pinned::no;
  item.is_lock = pin == Pinned::as_lock;
  return item;
}

bool is_packable(BytesView key, std::size_t value_bytes, const Rules& rules) {
  return rules.packs_keys && key.size() <= packed_key_bytes_max &&
         value_bytes <= packed_value_bytes_max;
}

std::int64_t growth_of(const Operation& operation, const Found& old, const State& state) {
  switch (operation.kind) {
    case Kind::put:
      return growth_to(operation.value.size(), operation, old, state);
    case Kind::increment:
      // A counter that exists goes on counting, since it never has more than 20 bytes.
      if (old) return 0;
      return growth_to(std::to_string(sum_of(operation, old).value_or(0)).size(), operation, old,
                       state);
    case Kind::touch:
      return old ? growth_to(old->value.size(), operation, old, state) : 0;
    case Kind::erase:
      return old ? -static_cast<std::int64_t>(State::cost_of(operation.key, *old)) : 0;
    case Kind::get:
    case Kind::erase_prefix:
    case Kind::set_limit:
    case Kind::mark_read:
    case Kind::claim_fill:
    case Kind::cancel_fills:
      break;
  }
  return 0;
}

LogTime first_evictable_deadline(const State& state, const Rules& rules) {
  return later(std::max(state.time, state.pins.protected_until),
               rules.protected_time + raft::Duration(1));
}

bool is_evictable(LogTime expires, const State& state, const Rules& rules) {
  return expires > later(std::max(state.time, state.pins.protected_until), rules.protected_time);
}

}  // namespace kv
