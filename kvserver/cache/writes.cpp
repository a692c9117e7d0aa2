// The cache's write operations: builds the commands to propose and interprets their replies.
#include <openssl/sha.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include <libraft/bytes.hpp>
#include "kvserver/cache/cache.hpp"

namespace kv {
namespace {

// Throttles prefix deletions. Before it is proposed, a deletion reserves this many bytes per key
// from the Scheduler's budget. That budget covers about a thousand keys at a time.
constexpr std::size_t erasure_bytes = std::size_t{8} << 10;

// Builds the refusal for a failed command from its last reply, which holds the reason.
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

// Whether version 4 cannot do what the operation asks. It never evicts a key in its last minute, or
// without a ttl. An increment without a ttl may find a key that has a long one.
bool needs_pins(const Operation& operation) {
  const bool may_last = operation.ttl > short_ttl ||
                        (operation.kind == Kind::increment && operation.ttl.count() == 0);
  return operation.keeps_ttl || (operation.pin == Pin::yes && may_last);
}

Command without_pins(Command command) {
  for (Operation& operation : command) operation.pin = Pin::if_short;
  return command;
}

// Hashes the request as the client specified it. A retry must have the same hash on any node, so
// this excludes a ttl that came from the node's default, and pins, which earlier releases ignore.
std::uint64_t fingerprint_of(const Command& asked, std::span<const Index> any_of) {
  Command command = without_pins(asked);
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

// Whether the command deletes keys and stores none.
bool frees_space(const Command& command) {
  const auto erases = [](const Operation& operation) { return traits_of(operation.kind).erases; };
  const auto stores_nothing = [&](const Operation& operation) {
    return erases(operation) || operation.kind == Kind::get;
  };
  return std::ranges::any_of(command, erases) && std::ranges::all_of(command, stores_nothing);
}

// Returns the value written to `key` at log index `index`, if the store or the change history still
// holds that value.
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

void Cache::set_lifetime(Operation& operation, const Lifetime& asked) const {
  operation.ttl = asked.ttl.value_or(limits_.default_ttl);
  operation.has_default_ttl = !asked.ttl;
  operation.keeps_ttl = asked.keeps_ttl;
  if (asked.pin) {
    operation.pin = *asked.pin ? Pin::yes : Pin::no;
  } else if (is_short_ttl(operation.ttl)) {
    operation.pin = Pin::by_default;
  }
}

// Whether the committed cluster version has reached this one, as far as this node knows. The store
// hears of a version only with the next command.
bool Cache::has_version(std::uint32_t version) const {
  return store_.state().version >= version || backend_.status().version.machine >= version;
}

Cache::Awaitable<Replies> Cache::write(Access& access, const Command& command,
                                       std::span<const Index> any_of) {
  Shape shape;
  shape.has_options = has_options(command);
  if (shape.has_options && std::ranges::none_of(command, needs_pins) &&
      !has_version(pins_version)) {
    return write(access, without_pins(command), any_of);
  }
  shape.operations = command.size();
  shape.frees_space = frees_space(command);
  for (std::size_t at = 0; at < std::min(command.size(), operations_max); ++at) {
    const Operation& operation = command[at];
    shape.increments[at] = operation.kind == Kind::increment;
    if (reads_value(operation)) shape.reads.emplace_back(at, operation.key);
    if (!shape.reads.empty() || operation.kind == Kind::erase_prefix) shape.lets_next_begin = false;
  }
  if (!access.session.client.empty()) {
    shape.fingerprint = fingerprint_of(command, any_of);
    shape.begun = std::max(store_.applied(), backend_.position().commit);
  }
  Bytes bytes = shape.encode(command);
  return propose(access, std::move(bytes), std::move(shape), any_of);
}

Cache::Awaitable<Replies> Cache::propose(Access& access, Bytes command, Shape shape,
                                         std::span<const Index> any_of) {
  if (!backend_.has_group()) co_await backend_.read(raft::ReadLevel::stale, access.time_left(), {});
  if (any_of.size() > 1) co_await choose_condition(access, command, shape, any_of);
  if (needs_admission(command, shape)) co_await admit(access, command);
  const auto applied = co_await submit(access, std::move(command), shape);
  count_answer(access);
  if (!applied) {
    Refusal refusal(applied.error(), {true, access.is_late()});
    if (applied.code() == raft::Errc::version_too_old && shape.has_options &&
        !has_version(pins_version)) {
      refusal.detail = "; ttl=keep and a pin for more than a minute need cluster version 5";
    }
    if (applied.code() == raft::Errc::busy &&
        access.session.sequence == raft::Session::single_number) {
      refusal.detail = ", or too many of the last 30 seconds had an opaque Idempotency-Key";
    }
    throw std::move(refusal);
  }
  if (const Fingerprint first = fingerprint_in(applied->reply);
      first && first != shape.fingerprint) {
    throw Refusal(Refusal::Cause::reused,
                  "another request was sent with this Idempotency-Key; give each write its own");
  }
  access.entry = applied->id;
  auto replies = decode_replies(applied->reply);
  if (!replies) throw refusal_of({});
  // A stored session can remember the reply to an empty command, which closed it for a renaming.
  // The write's outcome is unknown: another attempt may have executed it under the new name.
  if (replies->empty() && !access.session.client.empty()) {
    throw Refusal(raft::Error{raft::Errc::session_expired}, Attempt{});
  }
  if (is_refusal(*replies)) co_await refuse_as_full(access, replies->back().change_index);
  if (replies->size() != shape.operations || has_failed(replies->back().outcome)) {
    throw refusal_of(*replies);
  }
  // A deduplicated retry has its own log index, but the client needs the index at which the write
  // was executed. Take that from the `change_index` of a successful put, delete or increment. Do
  // not take it from a get or touch, whose `change_index` refers to an earlier write.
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

// Implements the condition "the key last changed at one of the log indexes in `any_of`". A
// command's condition can hold only one index, so this reads the key's current `change_index`. If
// `any_of` contains that index, the first operation's condition is set to it.
Cache::Awaitable<> Cache::choose_condition(Access& access, Bytes& command, const Shape& shape,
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
  command = shape.encode(decoded);
}

// Fills in the values that are missing from the replies to a retried command. For a get or touch,
// the session caches only the log index at which the value was written. This function looks up each
// value by its key and that index.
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

Cache::Awaitable<std::int64_t> Cache::erase_prefix(Access& access, Job& job, BytesView prefix) {
  const Command command{{Kind::erase_prefix, prefix}};
  std::int64_t count = 0;
  try {
    std::size_t keys = co_await keys_to_erase(job, prefix);
    for (Index left{1}; left != Index{}; keys = erased_at_once) {
      // Call try_reserve() first. reserve() would also wait for a scheduler time slice, which is
      // unnecessary for a proposal.
      const std::size_t bytes = keys * erasure_bytes;
      if (!job.try_reserve(bytes, Job::Use::proposal)) {
        co_await job.reserve(bytes, Job::Use::proposal);
      }
      const Replies replies = co_await write(access, command);
      job.release();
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

// Estimates how many keys one prefix deletion command will erase. The actual number may differ if
// other writes are applied first. If the local store is unreadable, returns `erased_at_once`
// instead of failing, so that the deletion can still be forwarded to the leader.
Cache::Awaitable<std::size_t> Cache::keys_to_erase(Job& job, BytesView prefix) {
  std::size_t keys = erased_at_once;
  const std::function<void()> count = [&] {
    if (const auto counted = store_.keys_to_erase(prefix)) keys = *counted;
  };
  if (!store_.machine().may_block()) {
    co_await job.turn();
    if (is_readable()) count();
  } else if (!job.try_reserve(keys * erasure_bytes, Job::Use::proposal)) {
    // The budget has no room for the maximum number of keys, so count how many there really are.
    // Schedule the count as a scan, because on disk it may iterate over many tombstones.
    co_await job.reserve(2 * Scheduler::step_bytes, Job::Use::scan);
    if (is_readable()) co_await job.run_on_worker(count);
    job.release();
  }
  co_return keys;
}

}  // namespace kv
