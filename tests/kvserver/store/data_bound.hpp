// The bound on data as a check of one entry, for the tests of the store and for the simulator.
#pragma once

#include <algorithm>
#include <optional>
#include <string>

#include "kvserver/store/store.hpp"

namespace kv::test {

/// Whether the rules of the state's version let the machine evict the item.
template <class Value>
bool may_be_evicted(const State& state, const BasicItem<Value>& item) {
  const std::uint64_t safe = state.version < 5 ? state.time + nanoseconds({short_ttl})
                                               : std::max(state.time, state.pins.protected_until);
  return !item.is_pinned && nanoseconds(item.expires) > safe;
}

/// From version 5 on: what is wrong with the sums of the keys that cannot be evicted, if anything.
/// It counts the records, since reads hide keys that are due.
inline std::optional<std::string> check_sums(Store& store) {
  const auto records = raft::make_memory_map();
  records->restore(*store.machine().capture()).value();
  const PinState kept = store.state().pins;
  PinState counted;
  records->walk({data_prefix}, [&](BytesView record, BytesView bytes) {
    const ItemView item = read_item(bytes);
    const bool expires = item.expires != LogTime{};
    const std::uint64_t cost = State::cost_of(record.substr(1), item);
    if (!expires) counted.permanent_bytes += cost;
    if (expires && item.is_pinned) counted.bytes += cost;
    if (expires && item.is_pinned) ++counted.keys;
    return true;
  });
  if (kept.keys != counted.keys || kept.bytes != counted.bytes) return "the pins are miscounted";
  const bool is_right = kept.is_counting != 0 ? kept.permanent_bytes <= counted.permanent_bytes
                                              : kept.permanent_bytes == counted.permanent_bytes;
  if (!is_right) return "the permanent keys are miscounted";
  return {};
}

/// Whether the command's keys and values may be too large beside what cannot be evicted.
inline bool may_be_too_large(const Store& store, const Command& command, const State& before) {
  std::uint64_t bytes = before.pins.bytes + before.pins.permanent_bytes;
  for (const Operation& operation : command) {
    const std::size_t old = store.get(operation.key).value().value_or(Item()).value.size();
    bytes += State::cost_of(operation.key, std::max(old, operation.value.size()), true);
  }
  return before.limit != 0 && bytes > before.limit;
}

/// After `command` has been applied to a store that held `bytes_before`: what is wrong, if
/// anything. An entry takes the data past a multiple of `growth_step` above the limit only if it
/// has evicted all that it may. If the rest does not fit either, the store must say that it is
/// full.
inline std::optional<std::string> check_bound(const Store& store, const Command& command,
                                              std::uint64_t bytes_before) {
  const State state = store.state();
  const std::uint64_t allowed = std::max(state.limit, bytes_before);
  if (state.limit == 0 || state.bytes / growth_step <= allowed / growth_step) return {};
  const std::string excess =
      std::to_string(state.bytes) + " bytes with a limit of " + std::to_string(state.limit);
  std::optional<std::string> wrong;
  std::uint64_t pinned = state.bytes;
  const auto scanned = store.scan({}, [&](BytesView key, const ItemView& item) {
    if (!may_be_evicted(state, item)) return true;
    pinned -= State::cost_of(key, item);
    if (std::ranges::find(command, key, &Operation::key) != command.end()) return true;
    wrong = excess + ", although " + std::string(key) + " could be evicted";
    return false;
  });
  if (!scanned) return scanned.error().detail;
  if (!wrong && (pinned > state.limit) != (state.full != 0)) {
    return excess + ", of which " + std::to_string(pinned) + " cannot be evicted, and full is " +
           std::to_string(state.full);
  }
  return wrong;
}

/// From version 4 on. After `command` has been applied to a store in the state `before`: what is
/// wrong, if anything. A store refuses only above its limit, or from version 5 on what cannot fit.
/// Far above the limit no entry takes the data past a multiple of `growth_step`, but for the
/// deadlines of keys that it makes evictable and the digits of counters.
inline std::optional<std::string> check_growth(const Store& store, const Command& command,
                                               const State& before, const Replies& replies) {
  const bool was_above = before.limit != 0 && before.bytes > before.limit;
  const bool is_refused = !replies.empty() && replies.back().outcome == Outcome::full;
  const std::uint64_t bytes = store.state().bytes;
  const std::string growth = "from " + std::to_string(before.bytes) + " to " +
                             std::to_string(bytes) + " bytes with a limit of " +
                             std::to_string(before.limit);
  const State after = store.state();
  const bool may_refuse =
      was_above || (is_refused && after.version >= 5 &&
                    may_be_too_large(store, command, before.version >= 5 ? before : after));
  const raft::Duration releasing_ttl = after.version >= 5 ? raft::Duration(1) : 2 * short_ttl;
  if (is_refused && (!may_refuse || bytes > before.bytes)) return "a refusal " + growth;
  if (!was_above) return {};
  std::uint64_t allowed = before.bytes;
  for (const Operation& operation : command) {
    if (operation.ttl >= releasing_ttl) allowed += State::key_overhead + operation.key.size();
    if (operation.kind == Kind::increment) allowed += 19;
  }
  if (before.full != 0 && bytes > allowed) return "a full store has grown " + growth;
  if (before.bytes >= before.limit + growth_step && bytes / growth_step > allowed / growth_step) {
    return "the data has grown " + growth;
  }
  return {};
}

}  // namespace kv::test
