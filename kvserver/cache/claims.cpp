// Claims, by which a deletion keeps a value that is being computed from being stored.
#include "kvserver/cache/cache.hpp"

namespace kv {

// If this node already lacks the key, the claim goes first, and then serves as the read's barrier.
Cache::Awaitable<std::optional<Index>> Cache::get_or_claim(Lookup& lookup, Job& job) {
  const Operation operation{Kind::claim_fill, lookup.key};
  std::optional<Index> claim;
  co_await read_key(lookup, job, raft::ReadLevel::stale, Purpose::check);
  if (!lookup.item && has_version(fills_version)) {
    claim = co_await write_beside_read(lookup.access, operation);
  }
  co_await get(lookup, job);
  if (lookup.item) co_return std::nullopt;
  if (!claim && has_version(fills_version)) {
    claim = co_await write_beside_read(lookup.access, operation);
  }
  co_return claim;
}

Cache::Awaitable<> Cache::cancel_claims(Access& access, BytesView prefix) {
  // Other nodes may already grant claims, while this one has not heard of the version.
  if (!has_version(fills_version)) {
    co_await backend_.read(raft::ReadLevel::linearizable, access.time_left(), {});
    access.fresh_at = store_.applied();
  }
  if (!has_version(fills_version)) co_return;
  const Operation operation{Kind::cancel_fills, prefix};
  co_await write_beside_read(access, operation);
}

// Returns the index in the reply, and makes the write's entry the read's barrier. The request stays
// a read: it keeps its own position in the log, and does not let a pipelined write begin.
Cache::Awaitable<Index> Cache::write_beside_read(Access& read, const Operation& operation) {
  Access access = read;
  access.order = nullptr;
  const Command command{operation};
  const Replies replies = co_await write(access, command);
  read.fresh_at = access.entry.value().index;
  co_return replies.front().change_index;
}

}  // namespace kv
