// The bound on data as a check of one entry, for the tests of the store and for the simulator.
#pragma once

#include <algorithm>
#include <optional>
#include <string>

#include "kvserver/kv/store.hpp"

namespace kv::test {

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
    if (nanoseconds(item.expires) <= state.time + nanoseconds({protected_time})) return true;
    pinned -= State::cost_of(key, item.value.size(), true);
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
/// wrong, if anything. A store refuses only above its limit, and far above it no entry takes the
/// data past a multiple of `growth_step`, but for the deadlines of keys that it makes evictable and
/// the digits of counters.
inline std::optional<std::string> check_growth(const Store& store, const Command& command,
                                               const State& before, const Replies& replies) {
  const bool was_above = before.limit != 0 && before.bytes > before.limit;
  const bool is_refused = !replies.empty() && replies.back().outcome == Outcome::full;
  const std::uint64_t bytes = store.state().bytes;
  const std::string growth = "from " + std::to_string(before.bytes) + " to " +
                             std::to_string(bytes) + " bytes with a limit of " +
                             std::to_string(before.limit);
  if (is_refused && (!was_above || bytes > before.bytes)) return "a refusal " + growth;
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
