// Writes of the cache: what is admitted, and what their replies mean.
#include <algorithm>
#include <string>
#include <utility>

#include <libraft/settings.hpp>
#include "kvserver/cache/cache.hpp"

namespace kv {
namespace {

// The last reply says why nothing has changed.
Refusal refusal_of(const Replies& replies) {
  const Reply reply = replies.empty() ? Reply{} : replies.back();
  if (!has_failed(reply.outcome) || reply.outcome == Outcome::malformed) {
    return {Refusal::Cause::malformed, "the store could not apply the command"};
  }
  Refusal refusal(Refusal::Cause::condition, "there is no such key");
  refusal.operation = replies.size() - 1;
  refusal.index = reply.change_index;
  if (reply.outcome == Outcome::too_large) {
    refusal.cause = Refusal::Cause::too_large;
    refusal.detail = too_much_read;
  } else if (reply.outcome == Outcome::not_a_number) {
    refusal.detail = "the value is no whole number of 64 bits, or would become none";
  } else if (reply.change_index != Index{}) {
    refusal.detail = "the key was last changed at index " + raft::to_string(reply.change_index);
  }
  return refusal;
}

// What a command would add to State::bytes; 0 if it would not grow.
raft::Result<std::uint64_t> growth_of(const Command& command, const Store& store) {
  std::uint64_t added = 0;
  std::uint64_t removed = 0;
  for (const Operation& operation : command) {
    const bool puts = operation.kind == Kind::put;
    const bool erases = operation.kind == Kind::erase;
    if (!puts && !erases && operation.kind != Kind::increment) continue;
    const auto found = store.get(operation.key);
    if (!found) return found.error();
    const std::optional<Item>& old = *found;
    const std::uint64_t key_bytes = State::key_overhead + operation.key.size();
    if (puts) added += operation.value.size();
    if (!old && !erases) added += key_bytes * (operation.ttl.count() != 0 ? 2 : 1);
    if (old && erases) removed += key_bytes * (old->expires != LogTime{} ? 2 : 1);
    if (old && (puts || erases)) removed += old->value.size();
  }
  return added - std::min(added, removed);
}

// Whether so many more bytes would pass the limit while no key could make room for them.
bool cannot_fit(std::uint64_t bytes, const State& state) {
  return state.limit != 0 && state.expiring == 0 && state.bytes + bytes > state.limit;
}

}  // namespace

Cache::Awaitable<Replies> Cache::write(Access& access, const Command& command,
                                       std::span<const Index> any_of) {
  Shape shape;
  shape.version = version_of(command);
  shape.operations = command.size();
  for (std::size_t at = 0; at < std::min(command.size(), operations_max); ++at) {
    shape.increments[at] = command[at].kind == Kind::increment;
  }
  return propose(access, encode(command), shape, any_of);
}

Cache::Awaitable<Replies> Cache::propose(Access& access, Bytes command, Shape shape,
                                         std::span<const Index> any_of) {
  if (any_of.size() > 1) co_await choose_condition(access, command, any_of);
  const State state = store_.state();
  const std::uint64_t growth_max = 2 * (command.size() + shape.operations * State::key_overhead);
  if (state.full != 0 || cannot_fit(growth_max, state)) {
    co_await refuse_if_growing(access, command);
  }
  raft::ProposeOptions options(access.session, access.time_left());
  options.machine_version = shape.version;
  const auto applied = co_await backend_.propose(std::move(command), std::move(options));
  if (!applied) throw Refusal(applied.error(), {true, access.is_late()});
  access.entry = applied->id;
  auto replies = decode_replies(applied->reply);
  if (!replies) throw refusal_of({});
  if (replies->size() != shape.operations || has_failed(replies->back().outcome)) {
    throw refusal_of(*replies);
  }
  // A repeated command has an entry of its own, but the first one carried it out. A reply that
  // reports a change names that entry; one that reports a read names an older one.
  for (std::size_t at = 0; at < replies->size(); ++at) {
    const Reply& reply = (*replies)[at];
    if (reply.outcome < Outcome::found || shape.increments[at]) {
      access.entry = raft::EntryId{applied->id.term, reply.change_index};
    }
  }
  co_return *std::move(replies);
}

// The present value tells which of several changes the condition can name.
Cache::Awaitable<> Cache::choose_condition(Access& access, Bytes& command,
                                           std::span<const Index> any_of) {
  Command decoded = decode_command(command).value();
  const Look look = [&](const Store& store) -> raft::Result<void> {
    const auto found = store.get(decoded.front().key);
    if (!found) return found.error();
    const std::optional<Item>& item = *found;
    if (item && std::find(any_of.begin(), any_of.end(), item->change_index) != any_of.end()) {
      decoded.front().condition = Unchanged{item->change_index};
    }
    return {};
  };
  co_await backend_.read(raft::ReadLevel::linearizable, access.time_left(), look);
  command = encode(decoded);
}

// Above the limit, what adds data is refused before it costs an entry. So is an evictable key that
// would be the only one and does not fit: the next entry would evict it.
Cache::Awaitable<> Cache::refuse_if_growing(Access& access, BytesView command) {
  const Command decoded = decode_command(command).value();
  std::uint64_t growth = 0;
  const Look look = [&](const Store& store) -> raft::Result<void> {
    const auto added = growth_of(decoded, store);
    if (!added) return added.error();
    growth = *added;
    return {};
  };
  // Below the limit, a node that lags must not refuse what an acknowledged deletion made room for.
  const auto level =
      store_.state().full != 0 ? raft::ReadLevel::stale : raft::ReadLevel::linearizable;
  co_await backend_.read(level, access.time_left(), look);
  const State state = store_.state();
  const auto is_evictable = [](const Operation& operation) {
    return operation.ttl > protected_time;
  };
  const bool is_futile = cannot_fit(growth, state) && std::ranges::any_of(decoded, is_evictable);
  if (growth == 0 || (state.full == 0 && !is_futile)) co_return;
  Refusal refusal(Refusal::Cause::full, why_full(state));
  // Only the log knows whether an earlier attempt with this number was applied.
  refusal.may_have_written = !access.session.client.empty();
  throw std::move(refusal);
}

Cache::Awaitable<std::int64_t> Cache::erase_prefix(Access& access, BytesView prefix) {
  const Command command{{Kind::erase_prefix, prefix}};
  std::int64_t count = 0;
  try {
    for (Index left{1}; left != Index{};) {
      const Replies replies = co_await write(access, command);
      count += parse_integer(replies.front().value).value_or(0);
      left = replies.front().change_index;
    }
  } catch (Refusal& refusal) {
    if (count == 0) throw;
    refusal.detail += "; " + std::to_string(count) + " keys have been deleted";
    refusal.may_have_written = true;
    throw;
  }
  co_return count;
}

std::string why_full(const State& state) {
  return std::to_string(state.bytes) +
         " bytes of data leave no room below --max-data=" + raft::format_size(state.limit) +
         ", and " + std::to_string(state.keys - state.expiring) + " of " +
         std::to_string(state.keys) +
         " keys have no ttl and are never evicted; delete some, give them a ttl, or set "
         "--default-ttl";
}

}  // namespace kv
