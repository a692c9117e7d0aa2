// Writes of the cache: what is admitted, and what their replies mean.
#include <openssl/sha.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include <libraft/bytes.hpp>
#include <libraft/settings.hpp>
#include "kvserver/cache/cache.hpp"
#include "kvserver/kv/features.hpp"

namespace kv {
namespace {

// A measurement of the room covers so much more than its write, for the writes after it. It ages,
// since keys come into their last minute.
constexpr std::uint64_t room_margin = std::uint64_t{64} << 10;
constexpr auto room_lifetime = std::chrono::milliseconds(100);
// Longer than the usual interval of scrapes, and too short for one refusal to raise the alert.
constexpr auto shortfall_shown = std::chrono::seconds(45);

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

// The same at most, from the size of the encoded command.
std::uint64_t growth_max_of(BytesView command, std::size_t operations) {
  return 2 * (command.size() + operations * State::key_overhead);
}

// How much may be added to the data if every key that may be evicted goes, but for those of the
// command. It stops counting at `wanted`.
raft::Result<std::uint64_t> room_for(const Command& command, std::uint64_t wanted,
                                     const Store& store, const State& state) {
  const auto minus = [](std::uint64_t a, std::uint64_t b) { return a - std::min(a, b); };
  // Far above a limit that was lowered, a count of all that has to go would take too long.
  const std::uint64_t needed = std::min(minus(state.bytes + wanted, state.limit), 2 * wanted);
  const auto evictable = store.evictable_bytes(needed, command);
  if (!evictable) return evictable.error();
  return *evictable >= needed ? wanted : minus(state.limit + *evictable, state.bytes);
}

// Of what the client has asked for, so that it is the same on every node and in every attempt.
std::uint64_t fingerprint_of(Command command, std::span<const Index> any_of) {
  for (Operation& operation : command) {
    if (operation.has_default_ttl) operation.ttl = raft::Duration(-1);
  }
  Bytes bytes = encode(command);
  for (const Index index : any_of.subspan(std::min<std::size_t>(any_of.size(), 1))) {
    raft::util::Writer(bytes).u64(index.value);
  }
  Bytes hash(SHA256_DIGEST_LENGTH, '\0');
  ::SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(),
           reinterpret_cast<unsigned char*>(hash.data()));
  return raft::util::Reader(hash).u64();
}

// Both versions are committed ones, so the leader need not check the command's.
bool takes_fingerprints(Backend& backend) {
  return has(backend.store().state().version, Feature::fingerprints) ||
         has(backend.status().version.machine, Feature::fingerprints);
}

// It deletes, and stores nothing.
bool frees_space(const Command& command) {
  const auto erases = [](const Operation& operation) {
    return operation.kind == Kind::erase || operation.kind == Kind::erase_prefix;
  };
  const auto stores_nothing = [&](const Operation& operation) {
    return erases(operation) || operation.kind == Kind::get;
  };
  return std::ranges::any_of(command, erases) && std::ranges::all_of(command, stores_nothing);
}

// The value that the entry at `index` gave to a key, if the store or its history still has it.
raft::Result<std::optional<Bytes>> value_at(const Bytes& key, Index index, const Store& store,
                                            const ChangeHistory& history) {
  auto present = store.get(key);
  if (!present) return present.error();
  if (std::optional<Item>& item = *present; item && item->change_index == index) {
    return std::optional(std::move(item->value));
  }
  const auto page = history.read(index, KeyFilter{key}, 1);
  if (page && !page->entries.empty() && page->entries.front()->index == index) {
    for (const Change& change : page->entries.front()->changes) {
      const bool is_it = change.event == Event::put && change.key == key;
      if (is_it) return std::optional(Bytes(read_item(change.item).value));
    }
  }
  return std::optional<Bytes>();
}

}  // namespace

Cache::Awaitable<Replies> Cache::write(Access& access, const Command& command,
                                       std::span<const Index> any_of) {
  Shape shape;
  shape.version = version_of(command);
  shape.operations = command.size();
  shape.frees_space = frees_space(command);
  for (std::size_t at = 0; at < std::min(command.size(), operations_max); ++at) {
    const Operation& operation = command[at];
    shape.increments[at] = operation.kind == Kind::increment;
    shape.is_evictable = shape.is_evictable || operation.ttl > protected_time;
    if (operation.kind == Kind::get || operation.kind == Kind::touch) {
      shape.reads.emplace_back(at, operation.key);
    }
    if (!shape.reads.empty() || operation.kind == Kind::erase_prefix) shape.lets_next_begin = false;
  }
  if (!access.session.client.empty()) {
    shape.fingerprint = fingerprint_of(command, any_of);
    shape.sends_fingerprint = takes_fingerprints(backend_);
  }
  Bytes bytes = encode(command, shape.sends_fingerprint ? shape.fingerprint : Fingerprint());
  return propose(access, std::move(bytes), std::move(shape), any_of);
}

Cache::Awaitable<Replies> Cache::propose(Access& access, Bytes command, Shape shape,
                                         std::span<const Index> any_of) {
  if (!backend_.has_group()) co_await backend_.read(raft::ReadLevel::stale, access.time_left(), {});
  // This node may not have heard yet that the version was raised. Without space it cannot learn
  // that, but still forwards writes.
  if (shape.fingerprint && !shape.sends_fingerprint && !backend_.status().storage_full) {
    co_await backend_.read(raft::ReadLevel::linearizable, access.time_left(), {});
    shape.sends_fingerprint = takes_fingerprints(backend_);
    if (shape.sends_fingerprint) {
      command = encode(decode_command(command).value(), shape.fingerprint);
    }
  }
  if (any_of.size() > 1) {
    const Fingerprint sent = shape.sends_fingerprint ? shape.fingerprint : Fingerprint();
    co_await choose_condition(access, command, sent, any_of);
  }
  const State state = store_.state();
  if (state.full != 0 ||
      (shape.is_evictable && !is_known_to_fit(growth_max_of(command, shape.operations), state))) {
    co_await refuse_if_growing(access, command, shape);
  }
  if (!access.former_client.empty()) {
    const auto keeps = co_await keeps_former_name(access, shape);
    if (!keeps) throw Refusal(keeps.error(), {true, access.is_late()});
    if (*keeps) access.session.client = access.former_client;
  }
  const auto applied = co_await submit(access, std::move(command), shape);
  count_answer(access);
  if (!applied) throw Refusal(applied.error(), {true, access.is_late()});
  if (const Fingerprint first = fingerprint_in(applied->reply);
      first && first != shape.fingerprint) {
    throw Refusal(Refusal::Cause::reused,
                  "another request was sent with this Idempotency-Key; give each write its own");
  }
  access.entry = applied->id;
  auto replies = decode_replies(applied->reply);
  if (!replies) throw refusal_of({});
  // See keeps_former_name(): the key has been used under another name.
  if (replies->empty() && !access.session.client.empty()) {
    throw Refusal(raft::Error{raft::Errc::session_expired}, Attempt{});
  }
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
  count_reads(shape, *replies, applied->id.index);
  if (std::ranges::any_of(*replies, &Reply::lacks_value)) {
    co_await read_values_again(access, shape, *replies);
  }
  co_return *std::move(replies);
}

// The present value tells which of several changes the condition can name.
Cache::Awaitable<> Cache::choose_condition(Access& access, Bytes& command, Fingerprint fingerprint,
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
  co_await read_after_earlier_writes(access, look);
  command = encode(decoded, fingerprint);
}

bool Cache::is_known_to_fit(std::uint64_t growth, const State& state) const {
  if (state.limit == 0 || state.bytes + growth <= state.limit) return true;
  return state.limit == room_.limit && Access::Clock::now() < room_.valid_until &&
         growth + (store_.pinned_growth() - room_.pinned_growth) <= room_.bytes;
}

// Above the limit, what adds data is refused before it costs an entry. So is an evictable key that
// does not fit beside the keys that may not be evicted: the next entry would evict it.
Cache::Awaitable<> Cache::refuse_if_growing(Access& access, BytesView command, const Shape& shape) {
  const Command decoded = decode_command(command).value();
  const std::uint64_t wanted = growth_max_of(command, shape.operations) + room_margin;
  State state;
  Room room;
  bool fits = true;
  const Look look = [&](const Store& store) -> raft::Result<void> {
    room = {0, 0, store.pinned_growth(), Access::Clock::now() + room_lifetime};
    state = store.state();
    const auto growth = growth_of(decoded, store);
    if (!growth) return growth.error();
    fits = *growth == 0 || state.full == 0;
    if (state.full != 0 || state.limit == 0 || !shape.is_evictable) return {};
    const auto bytes = room_for(decoded, wanted, store, state);
    if (!bytes) return bytes.error();
    room.bytes = *bytes;
    room.limit = state.limit;
    fits = *growth <= room.bytes;
    return {};
  };
  co_await backend_.read(raft::ReadLevel::stale, access.time_left(), look);
  // A node that lags must not refuse what an earlier deletion has made room for.
  if (!fits) co_await read_after_earlier_writes(access, look);
  room_ = room;
  if (fits) co_return;
  if (state.full == 0)
    shortfall_ = {state.bytes, state.limit, Access::Clock::now() + shortfall_shown};
  Refusal refusal(Refusal::Cause::full, why_full(state));
  // Only the log knows whether an earlier attempt with this number was applied.
  refusal.may_have_written = !access.session.client.empty();
  throw std::move(refusal);
}

bool Cache::lacks_room() const {
  const State state = store_.state();
  return Access::Clock::now() < shortfall_.shown_until && state.limit == shortfall_.limit &&
         state.bytes >= shortfall_.bytes;
}

// Sessions remember no values that were read, but the index of each names it.
Cache::Awaitable<> Cache::read_values_again(Access& access, const Shape& shape, Replies& replies) {
  const Look look = [&](const Store& store) -> raft::Result<void> {
    for (const auto& [at, key] : shape.reads) {
      Reply& reply = replies[at];
      if (!reply.lacks_value) continue;
      auto found = value_at(key, reply.change_index, store, watchers_.history());
      if (!found) return found.error();
      std::optional<Bytes>& value = *found;
      reply.lacks_value = !value;
      if (value) reply.value = *std::move(value);
    }
    return {};
  };
  try {
    co_await backend_.read(raft::ReadLevel::linearizable, access.time_left(), look);
  } catch (Refusal& refusal) {
    refusal.may_have_written = true;
    throw;
  }
  if (std::ranges::none_of(replies, &Reply::lacks_value)) co_return;
  throw Refusal(Refusal::Cause::reply_gone,
                "an earlier attempt was carried out, and a value that it read has changed since");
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
  const std::string full =
      std::to_string(state.bytes) +
      " bytes of data leave no room below --max-data=" + raft::format_size(state.limit) + ", and ";
  if (state.keys == state.expiring) {
    return full +
           "keys in their last minute are not evicted; wait until they expire, or raise the limit";
  }
  return full + std::to_string(state.keys - state.expiring) + " of " + std::to_string(state.keys) +
         " keys have no ttl and are never evicted; delete some, give them a ttl, or set "
         "--default-ttl";
}

}  // namespace kv
