// Reads keys by name, with their consistency levels, their deadlines and the memory for their
// values.
#include <algorithm>
#include <utility>

#include "kvserver/cache/cache.hpp"
#include "kvserver/cache/lookup.hpp"

namespace kv {
namespace {

// The leader removes an expired key within this time, provided that the log can be written.
constexpr raft::Duration expiry_delay_max = std::chrono::milliseconds(500);
// A request that reads more than this many keys goes through the scheduler, even if the values are
// small.
constexpr std::size_t few_keys = Job::small_bytes / lookup_bytes;
// Reading large values from an on-disk store can stall the executor. This limits the total bytes of
// such reads between two time slices of the request scheduler (kv::Scheduler). At the limit, reads
// move to other threads until the next slice. Looking up a value's size counts as reading the
// value, because RocksDB still copies it.
constexpr std::size_t glanced_bytes_max = std::size_t{16} << 20;
// A disk read of unknown size reserves this many bytes if they are available. A value that fits is
// then read once, instead of once for its size and again for its content.
constexpr std::size_t guessed_bytes = std::size_t{1} << 20;

// The mean size of a value. The lower bound limits how many writes can be under way on this guess,
// in case they read larger values.
std::size_t likely_value_bytes(const State& state) {
  return std::max<std::size_t>(64 << 10, state.keys == 0 ? 0 : state.bytes / state.keys);
}

// Returns whether the read succeeded. False means that it must be retried with disk access, with
// more memory, or after the store has loaded a snapshot. Throws on any other error.
bool has_succeeded(const raft::Result<void>& looked) {
  if (looked || looked.code() == raft::Errc::busy) return looked.has_value();
  throw Refusal(looked.error(), {.is_write = false});
}

}  // namespace

// Returns the consistency level for a read. If an earlier read's barrier covers this read too,
// `access.fresh_at` holds the log index that the earlier read saw. A store that has applied that
// index needs no second barrier. The level is then `stale`, which here only skips the barrier.
// Otherwise the requested level applies. The applied index can fall below `fresh_at` while a
// damaged store is replaced.
raft::ReadLevel Cache::level_for(const Access& access) const {
  const bool is_fresh = access.fresh_at && store_.applied() >= *access.fresh_at;
  return is_fresh ? raft::ReadLevel::stale : access.level;
}

Cache::Awaitable<> Cache::get(Lookup& lookup, Job& job) {
  return read_key(lookup, job, level_for(lookup.access), Purpose::reply);
}

// Tries `read` inline on the executor. Returns false if it must be retried; see has_succeeded().
// Returns false without trying if the budget for inline reads, `glanced_bytes_max`, is used up.
template <class Reader>
bool Cache::glance_at(Glance& glance, const Reader& read) {
  glance.measured_max = Scheduler::step_bytes;
  if (glanced_bytes_ >= glanced_bytes_max) return false;
  const raft::Result<void> looked = read(store_, glance);
  if (glance.seen > Job::small_bytes && store_.machine().may_block()) {
    if (glanced_bytes_ == 0) {
      scheduler_->post(Scheduler::Queue::short_requests, [this] { glanced_bytes_ = 0; });
    }
    glanced_bytes_ += glance.seen;
  }
  return has_succeeded(looked);
}

// Reads one key into `lookup`. A small value that needs no disk access is read inline. Any other
// value is read by finish_read().
Cache::Awaitable<> Cache::read_key(Lookup& lookup, Job& job, raft::ReadLevel level,
                                   Purpose purpose) {
  co_await backend_.read(level, lookup.access.time_left(), {});
  Glance glance{job.bytes(), purpose == Purpose::check ? std::span(any_change) : lookup.known};
  const auto read = [&](const Store& store, Glance& at) { return look_up(store, lookup, at); };
  if (!glance_at(glance, read)) {
    const Read again = read;
    co_await finish_read(lookup.access, job, glance, false, again);
  }
  if (purpose == Purpose::reply) count_lookup(lookup.key, lookup.item);
}

// Completes a read that could not run inline (glance_at() returned false). Reads from disk if
// necessary. If the values exceed the job's memory reservation, reserves more and reads them again.
Cache::Awaitable<> Cache::finish_read(Access& access, Job& job, Glance glance, bool is_long,
                                      const Read& read) {
  if (!glance.needed) {
    if (!is_long && job.try_reserve(guessed_bytes, Job::Use::read)) glance.bytes_max = job.bytes();
    co_await read_from_disk(access, job, glance, is_long, read);
    if (glance.needed) job.release();
    job.shrink(glance.copied);
    if (job.bytes() > Job::small_bytes) co_await job.turn();
  }
  while (glance.needed) {
    co_await job.reserve(*glance.needed, Job::Use::read);
    // This empty read only checks the store: it throws if the store is damaged and being replaced.
    co_await backend_.read(raft::ReadLevel::stale, access.time_left(), {});
    glance = {job.bytes(), glance.known};
    if (!has_succeeded(read(store_, glance)) && !glance.needed) {
      co_await read_from_disk(access, job, glance, true, read);
    }
  }
}

// Retries `read` where it may wait for the disk, or for the load of a snapshot. If the values
// exceed `glance.bytes_max`, only their size is determined.
Cache::Awaitable<> Cache::read_from_disk(Access& access, Job& job, Glance& glance, bool is_long,
                                         const Read& read) {
  glance.may_block = true;
  glance.copied = 0;
  const Look look = [&](const Store& store) {
    const auto looked = read(store, glance);
    return !looked && looked.code() == raft::Errc::busy && glance.needed ? raft::Result<void>()
                                                                         : looked;
  };
  if (is_long) co_return co_await look_at_length(access, job, look);
  co_await backend_.read(raft::ReadLevel::stale, access.time_left(), look);
}

Cache::Awaitable<Listing> Cache::get(Access& access, Job& job, std::vector<Bytes> keys) {
  Listing listing;
  listing.keys = std::move(keys);
  const Read read = [&](const Store& store, Glance& glance) -> raft::Result<void> {
    access.as_of = store.applied();
    auto items = store.get(listing.keys, &glance);
    if (!items) return items.error();
    listing.items = *std::move(items);
    return {};
  };
  co_await backend_.read(level_for(access), access.time_left(), {});
  const bool is_long = listing.keys.size() > few_keys;
  if (is_long) {
    co_await job.turn();
    // This empty read only checks the store: it throws if the store is damaged and being replaced.
    co_await backend_.read(raft::ReadLevel::stale, access.time_left(), {});
  }
  Glance glance{job.bytes()};
  if (!glance_at(glance, read)) co_await finish_read(access, job, glance, is_long, read);
  for (std::size_t at = 0; at < listing.keys.size(); ++at) {
    count_lookup(listing.keys[at], listing.items[at]);
    if (listing.items[at]) ++listing.count;
  }
  co_return listing;
}

// Throws if the key is past its expiry time and a full disk prevents this node from applying the
// log entry that removes it. Reporting the key as absent would be wrong: the key exists until that
// entry is applied, so a later read could still return it.
void Cache::refuse_if_overdue(LogTime expires) const {
  if (expires == LogTime{}) return;
  const raft::Duration late = store_.now().since_founding - expires.since_founding;
  if (late <= expiry_delay_max || !backend_.status().shortage) return;
  throw Refusal(Refusal::Cause::overdue,
                "a key's time is over, and this node has no space for the entry that removes it; "
                "ask another one");
}

// Counts a hit or miss, and marks the key as read for the eviction policy. Lists do not call this,
// because a listed key is not necessarily in use.
void Cache::count_lookup(const Bytes& key, const std::optional<Item>& item) {
  if (item) refuse_if_overdue(item->expires);
  ++(item ? hits_ : misses_);
  if (item && item->is_evictable()) read_marks_.add(key, item->expires);
}

// Runs `look`, a read that may take milliseconds. If the store is on disk, `look` runs on a worker
// thread. Call this only during a scheduler turn of `job`.
Cache::Awaitable<> Cache::look_at_length(Access& access, Job& job, const Look& look) {
  if (!store_.machine().may_block()) {
    co_return co_await backend_.read(raft::ReadLevel::stale, access.time_left(), look);
  }
  co_await backend_.read(raft::ReadLevel::stale, access.time_left(), {});
  const std::function<void()> work = [&] {
    if (const auto looked = look(store_); !looked)
      throw Refusal(looked.error(), {.is_write = false});
  };
  co_await job.run_on_worker(work);
  co_await job.turn();
}

// Reserves memory for the values that `command` will read. The size is an estimate, because other
// writes may change the values before `command` is applied. If this node cannot read the values, it
// assumes 1 MiB for each. While it loads a snapshot, it uses the mean size of its earlier values.
Cache::Awaitable<> Cache::reserve_replies(Access& access, Job& job, const Command& command) {
  std::vector<Bytes> keys;
  for (const Operation& operation : command) {
    if (reads_value(operation)) keys.emplace_back(operation.key);
  }
  if (keys.empty()) co_return;
  const bool is_long = keys.size() > few_keys;
  if (is_long) co_await job.turn();
  const std::size_t body_bytes = job.bytes();
  const std::size_t unknown_bytes = keys.size() << 20;
  const Read measure = [&](const Store& store, Glance& glance) -> raft::Result<void> {
    const auto items = store.get(keys, &glance);
    if (items || glance.needed) return {};
    // A write waits for the disk, but not for the load of a snapshot.
    const bool is_busy = items.code() == raft::Errc::busy;
    if (is_busy && store.machine().may_block()) return raft::Errc::busy;
    glance.needed = is_busy ? keys.size() * likely_value_bytes(store.state()) : unknown_bytes;
    return {};
  };
  Glance glance{0};
  if (!is_readable()) {
    glance.needed = unknown_bytes;
  } else if (!glance_at(glance, measure)) {
    co_await read_from_disk(access, job, glance, is_long, measure);
  }
  if (glance.is_estimate) {
    co_await job.reserve(glance.needed.value_or(0), Job::Use::scan);
    glance = {0};
    co_await read_from_disk(access, job, glance, true, measure);
  }
  const std::size_t bytes = glance.needed.value_or(0);
  if (bytes <= Job::small_bytes) co_return;
  co_await job.reserve(std::max(bytes, body_bytes), Job::Use::write_reply);
}

}  // namespace kv
