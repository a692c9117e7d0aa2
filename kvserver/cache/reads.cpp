// The cache's read operations, including their consistency levels and deadlines, and the admission
// of watches and long polls.
#include <algorithm>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/steady_timer.hpp>
#include <utility>

#include "kvserver/cache/cache.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;

constexpr std::size_t page_bytes = std::size_t{1} << 20;
constexpr std::size_t page_bytes_max = 2 * page_bytes;  // The last value may overshoot the page.
// The maximum bytes that one scan reserves in the scheduler. Two scans of this size can run
// concurrently and still leave capacity for short scans.
constexpr std::size_t scan_bytes_max = std::size_t{3} << 20;
constexpr long backups_max = 4;
// The leader removes an expired key within this time, provided that the log can be written.
constexpr raft::Duration expiry_delay_max = std::chrono::milliseconds(500);

// At most this many keys are buffered before their reads are recorded for the eviction policy.
// Reads of further keys are not recorded.
constexpr std::size_t unmarked_max = 1024;
constexpr auto marking_patience = std::chrono::seconds(1);
// The scheduler cost of one store lookup. The unit of cost is the work of encoding one byte.
constexpr std::size_t lookup_bytes = 1024;
// A request that reads more than this many keys goes through the scheduler, even if the values are
// small.
constexpr std::size_t few_keys = Job::small_bytes / lookup_bytes;
// The approximate size of a key's entry in a list response, excluding its name and value.
constexpr std::size_t listed_bytes = 64;
// Reading large values from an on-disk store can stall the executor. This limits the total bytes of
// such reads between two time slices of the request scheduler (kv::Scheduler). At the limit, reads
// move to other threads until the next slice. Looking up a value's size counts as reading the
// value, because RocksDB still copies it.
constexpr std::size_t glanced_bytes_max = std::size_t{16} << 20;
// A disk read of unknown size reserves this many bytes if they are available. A value that fits is
// then read once, instead of once for its size and again for its content.
constexpr std::size_t guessed_bytes = std::size_t{1} << 20;

// Pass this as Glance::known to read only a key's metadata. A read skips copying the value if the
// key's version is listed in Glance::known, and index 0 matches every version.
constexpr Index any_change[] = {Index{0}};

// A listing with a delimiter groups keys into folders: "a/x" and "a/y" appear once, as "a/". A page
// ends after visiting this many keys inside folders. The next page starts after the current folder.
constexpr std::size_t folded_max = 10'000;

// Decides when a listing jumps over the rest of a folder. It first visits keys for about as long as
// a jump would take, so that small folders cost no search.
class FolderJump {
 public:
  explicit FolderJump(bool is_on_disk) : is_on_disk_(is_on_disk) {}

  // Call this for each key that is not in the folder of the previous key.
  void reset() { keys_ = bytes_ = 0; }
  // Counts a further key of the same folder.
  void count(const ItemView& item) {
    ++keys_;
    bytes_ += item.value.size();
  }
  bool is_due() const { return is_on_disk_ ? keys_ >= 64 || bytes_ >= (32U << 10) : keys_ >= 16; }

 private:
  const bool is_on_disk_;
  std::size_t keys_ = 0;
  std::size_t bytes_ = 0;
};

// Returns the key's folder: the key up to and including the first `delimiter` after `prefix`. For
// example, "a/b/c" with prefix "a/" is in folder "a/b/". Returns an empty view if there is none.
BytesView folder_of(BytesView key, BytesView prefix, BytesView delimiter) {
  if (delimiter.empty() || !key.starts_with(prefix)) return {};
  const std::size_t at = key.find(delimiter, prefix.size());
  return at == key.npos ? BytesView() : key.substr(0, at + delimiter.size());
}

// If the cursor `range.after` is inside a folder, returns `range` with the cursor moved past that
// folder. The parameter `after` is the buffer for the new cursor, and must outlive the result.
Range beyond_folder(Range range, BytesView delimiter, Bytes& after) {
  after = folder_of(range.after.value_or(""), range.prefix, delimiter);
  if (after.empty()) return range;
  if (!range.descending) after.resize(key_bytes_max, '\xff');
  range.after = after;
  return range;
}

// The mean size of a value. The lower bound limits how many writes can be under way on this guess,
// in case they read larger values.
std::size_t likely_value_bytes(const State& state) {
  return std::max<std::size_t>(64 << 10, state.keys == 0 ? 0 : state.bytes / state.keys);
}

// The cost of one page of a list, in bytes.
struct PageCost {
  std::size_t work = 0;  // Bytes read, including those of keys that are only counted.
  std::size_t held = 0;  // Bytes returned.

  bool exceeds(const PageCost& allowed) const { return work > allowed.work || held > allowed.held; }
};

constexpr std::size_t unlimited = ~std::size_t{0};

// Returns a larger budget for retrying a page whose cost, `found`, exceeded the previous budget,
// `last`. A page's cost is unknown until it is read, so a busy node starts with a small budget and
// increases it as needed.
PageCost next_allowance(const PageCost& last, const PageCost& found) {
  std::size_t work = last.work;
  while (work < found.work) work = work < Scheduler::step_bytes ? 4 * work : unlimited;
  return {work, std::max(last.held, found.held) > Job::small_bytes ? work : Job::small_bytes};
}

// Tries to reserve enough bytes for the largest possible page, so that the page is read only once.
// Returns null if the scheduler is busy. Waiting is not worthwhile, because a far smaller
// reservation may be enough for the actual page.
Scheduler::Reservation try_whole_page(Scheduler& scheduler, Job& job, Listing::Shown shown) {
  if (scheduler.has_long_requests()) return nullptr;
  Scheduler::Reservation scan = scheduler.try_reserve(scan_bytes_max, Job::Use::scan);
  if (!scan || shown == Listing::Shown::count) return scan;
  return job.try_reserve(page_bytes_max, Job::Use::read) ? scan : nullptr;
}

// Reads one page into `listing`, and returns its cost. If the cost exceeds `allowed`, the page is
// incomplete.
raft::Result<PageCost> fill(const Store& store, const Range& range, std::size_t limit,
                            BytesView delimiter, const PageCost& allowed, Listing& listing) {
  Bytes last;
  Bytes bound;
  std::size_t bytes = 0;
  std::size_t folded = 0;
  PageCost cost;
  FolderJump jump(store.machine().may_block());
  const bool reads_values = listing.shown == Listing::Shown::items || store.machine().may_block();
  const auto add = [&](std::size_t more) {
    bytes += more;
    cost.held += listed_bytes + more;
    return !cost.exceeds(allowed);
  };
  const auto is_listed = [&](BytesView folder) {
    return !listing.folders.empty() && listing.folders.back() == folder;
  };
  const auto visit = [&](BytesView key, const ItemView& item) {
    const BytesView folder = folder_of(key, range.prefix, delimiter);
    const bool is_folded = is_listed(folder) && ++folded < folded_max;
    if (!is_folded && (listing.count + listing.folders.size() == limit || bytes >= page_bytes ||
                       folded == folded_max)) {
      listing.next = std::move(last);
      return false;
    }
    cost.work += listed_bytes + key.size() + (reads_values ? item.value.size() : 0);
    if (is_folded) {
      jump.count(item);
      return !jump.is_due() && !cost.exceeds(allowed);
    }
    jump.reset();
    last = key;
    if (!folder.empty()) return add(listing.folders.emplace_back(folder).size());
    ++listing.count;
    const bool expires = item.expires != LogTime{};
    const std::uint64_t size = State::cost_of(key, item);
    listing.bytes += size;
    if (expires && (++listing.expiring == 1 || item.expires < listing.first_deadline)) {
      listing.first_deadline = item.expires;
    }
    if (listing.shown == Listing::Shown::count) return !cost.exceeds(allowed);
    listing.keys.emplace_back(key);
    listing.sizes.push_back({size, item.expires, item.is_pinned});
    if (listing.shown == Listing::Shown::keys) return add(key.size());
    if (!add(key.size() + item.value.size())) return false;
    listing.items.emplace_back(copy(item));
    return true;
  };
  Bytes folder_end;
  const auto skip_folder = [&]() -> std::optional<BytesView> {
    if (!jump.is_due() || cost.exceeds(allowed)) return std::nullopt;
    jump.reset();
    return beyond_folder({range.prefix, last, range.descending}, delimiter, folder_end).after;
  };
  const std::size_t expired_max = std::min(allowed.work / listed_bytes, passed_over_max);
  auto resume_after =
      store.scan(beyond_folder(range, delimiter, bound), visit, expired_max, skip_folder);
  if (!resume_after) return resume_after.error();
  if (!*resume_after) return cost;
  if (expired_max < passed_over_max) return PageCost{allowed.work + 1, cost.held};
  listing.next = **std::move(resume_after);
  // The scan stopped at its limit of expired keys, possibly inside a folder that is not listed yet.
  // That folder would be lost, because the next page starts after the folder that contains the
  // cursor. So list the folder now or, if this page is full, move the cursor back before it.
  const BytesView folder = folder_of(*listing.next, range.prefix, delimiter);
  if (folder.empty() || is_listed(folder)) return cost;
  if (listing.count + listing.folders.size() < limit) {
    listing.folders.emplace_back(folder);
  } else {
    listing.next = std::move(last);
  }
  return cost;
}

raft::Result<void> look_up(const Store& store, Lookup& lookup, Glance& glance) {
  const Index applied = store.applied();
  auto found = store.get(lookup.key, &glance);
  if (!found) return found.error();
  lookup.item = *std::move(found);
  lookup.access.as_of = lookup.item ? std::max(applied, lookup.item->change_index) : applied;
  return {};
}

// Returns whether the read succeeded. False means that it must be retried with disk access, with
// more memory, or after the store has loaded a snapshot. Throws on any other error.
bool has_succeeded(const raft::Result<void>& looked) {
  if (looked || looked.code() == raft::Errc::busy) return looked.has_value();
  throw Refusal(looked.error(), {.is_write = false});
}

Refusal too_many_watchers() {
  return {Refusal::Cause::crowded, "too many watches and long polls are open"};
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

Cache::Awaitable<> Cache::poll(Lookup& lookup, Job& job, const Poll& poll) {
  Access& access = lookup.access;
  co_await backend_.read(access.level, access.time_left(), {});
  // Record the history position before reading the key, so that the wait sees every later change.
  const Index next = watchers_.history().next();
  co_await read_key(lookup, job, raft::ReadLevel::stale, Purpose::check);
  const std::optional<Item>& item = lookup.item;
  // Reply at once if the client may hold a value that was lost in a restore or recovery. Example:
  // the client saw the key change at index 90 (`poll.after`), but the backup had only its change at
  // 50. The restored cluster's first log index, `founded_at`, is above both.
  //
  // Cluster version 1 does not record `founded_at`, so `skipped` estimates it. A restore or
  // recovery normally moves the log index to the time in microseconds since 1970, which exceeds
  // 2^50. Ordinary writes never get that far. So once the applied index has reached 2^50,
  // that number is a lower bound for `founded_at`.
  const State state = store_.state();
  const Index skipped{state.applied.value >> 50 != 0 ? std::uint64_t{1} << 50 : 0};
  const bool may_be_lost =
      item && item->change_index < poll.after && poll.after < std::max(state.founded_at, skipped);
  if (may_be_lost || is_foreign(access, poll.after) || (item && item->change_index > poll.after)) {
    co_return co_await read_key(lookup, job, raft::ReadLevel::stale, Purpose::reply);
  }
  // Choose where to start reading the change history. If the key exists, its `change_index` was
  // checked above, so only new changes matter. If it is absent, search from `poll.after`, because
  // the key may have been deleted since then.
  const Index from = item ? std::max(next, poll.after.next()) : poll.after.next();
  admit_watcher(access, from);
  co_await wait_for_key(lookup.key, from, poll);
  refuse_if_draining();
  refuse_if_cut_off();
  access.begun = {};
  co_await read_key(lookup, job, raft::ReadLevel::stale, Purpose::reply);
}

Cache::Awaitable<> Cache::wait_for_key(const Bytes& key, Index from, const Poll& poll) {
  const KeyFilter filter{key};
  asio::steady_timer timer(backend_.executor(), poll.wait);
  const auto registration = watchers_.add(filter, [&timer] { timer.cancel(); });
  bool is_over = false;
  const auto leave = [&timer, &is_over] {
    is_over = true;
    timer.cancel();
  };
  if (!poll.on_leaving(leave)) co_return;
  for (;;) {
    co_await scheduler_->turn(Scheduler::Queue::watchers);
    if (is_over || draining() || is_cut_off()) break;
    const auto page =
        watchers_.history().read(watchers_.skip_quiet(*registration, from), filter, 1);
    if (!page || !page->entries.empty()) break;
    from = page->next;
    if (!page->at_end) continue;
    watchers_.sleep(registration, from);
    const auto [cancelled] = co_await timer.async_wait(asio::as_tuple(asio::deferred));
    is_over = is_over || !cancelled;
  }
  poll.on_leaving(nullptr);
}

Cache::Awaitable<> Cache::get_in_turn(Lookup& lookup, Job& job, Turn& turn, const Poll* poll) {
  Access& access = lookup.access;
  if (!turn.ticket) turn.ticket = wait_queues_.new_ticket(now());
  asio::steady_timer timer(backend_.executor());
  WaitQueues::Waiter waiter(wait_queues_, lookup.key, *turn.ticket, timer);
  bool has_left = false;
  if (poll == nullptr) {
    co_await read_key(lookup, job, level_for(access), Purpose::turn);
  } else {
    if (!waiter.is_admitted()) throw too_many_watchers();
    timer.expires_after(poll->wait);
    has_left = !poll->on_leaving([&timer, &has_left] {
      has_left = true;
      timer.cancel();
    });
    try {
      co_await backend_.read(access.level, access.time_left(), {});
      co_await wait_for_turn(lookup, job, waiter, timer, has_left);
    } catch (...) {
      poll->on_leaving(nullptr);
      throw;
    }
    poll->on_leaving(nullptr);
  }
  turn.ahead = waiter.count_ahead();
  if (has_left) co_return;
  if (lookup.item || turn.ahead != 0) {
    if (!turn.is_last) waiter.keep();
  } else if (poll != nullptr || !waiter.is_alone()) {  // An idle lock needs no queue.
    waiter.keep_for_turn(*access.as_of);
  }
}

// Reads the key into `lookup` once it is the waiter's turn, `timer` expires or the client leaves.
Cache::Awaitable<> Cache::wait_for_turn(Lookup& lookup, Job& job, WaitQueues::Waiter& waiter,
                                        asio::steady_timer& timer, const bool& has_left) {
  const auto is_over = [&] { return has_left || Access::Clock::now() >= timer.expiry(); };
  for (;;) {
    bool may_sleep = true;
    if (is_over() || waiter.is_first_request()) {
      const Index next = watchers_.history().next();
      lookup.access.begun = {};
      co_await read_key(lookup, job, raft::ReadLevel::stale, Purpose::turn);
      if (is_over() || (waiter.count_ahead() == 0 && !lookup.item)) co_return;
      lookup.item.reset();
      job.release();
      may_sleep = waiter.watch(next);
    }
    refuse_if_draining();
    refuse_if_cut_off();
    if (may_sleep) co_await timer.async_wait(asio::as_tuple(asio::deferred));
    co_await scheduler_->turn(Scheduler::Queue::watchers);
  }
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

// Tells the eviction policy which keys with a TTL a command has read through get or touch. This is
// needed because the state machine does not record such reads while the cache is far below its size
// limit.
void Cache::count_reads(const Shape& shape, const Replies& replies, Index entry) {
  for (const auto& [at, key] : shape.reads) {
    if (replies[at].ttl.count() == 0 || replies[at].is_pinned || unmarked_.size() >= unmarked_max)
      continue;
    unmarked_.push_back(key);
    last_reader_ = std::max(last_reader_, entry);
  }
  if (unmarked_.empty() || std::exchange(is_marking_, true)) return;
  asio::co_spawn(backend_.executor(), mark_read_keys(), asio::detached);
}

// Records the keys in `unmarked_` as read, for the eviction policy. Each key is added to
// `read_marks_` with its expiry time from the store. A command that read a key may also have
// changed that time, so this first waits until the last such command (`last_reader_`) is applied.
//
// On an error the keys are dropped, which only makes the policy underestimate their use.
Cache::Awaitable<> Cache::mark_read_keys() {
  Access access;
  Job job(*scheduler_, access);
  while (!unmarked_.empty()) {
    const std::vector<Bytes> keys = std::exchange(unmarked_, {});
    try {
      if (store_.applied() < last_reader_) {
        co_await backend_.read(raft::ReadLevel::linearizable, marking_patience, {});
      }
      for (const Bytes& key : keys) {
        Lookup lookup{access, key};
        Glance glance{0, any_change, true};
        const Look look = [&](const Store& store) { return look_up(store, lookup, glance); };
        co_await backend_.read(raft::ReadLevel::stale, marking_patience, look);
        const std::optional<Item>& item = lookup.item;
        if (item && item->is_evictable()) read_marks_.add(key, item->expires);
        if (job.spend(lookup_bytes)) co_await job.turn();
      }
    } catch (const Refusal&) {
      unmarked_.clear();
    }
  }
  is_marking_ = false;
}

Cache::Awaitable<Listing> Cache::list(Access& access, Job& job, const Range& range,
                                      Listing::Shown shown, std::size_t limit,
                                      BytesView delimiter) {
  // A stale list waits here too, so that it holds no reservation while the store loads a snapshot.
  co_await backend_.read(level_for(access), access.time_left(), {});
  Listing listing;
  PageCost allowed{Job::small_bytes, Job::small_bytes};
  PageCost cost;
  const Look look = [&](const Store& store) -> raft::Result<void> {
    listing.shown = shown;
    access.as_of = store.applied();
    const auto filled = fill(store, range, limit, delimiter, allowed, listing);
    if (!filled) return filled.error();
    cost = *filled;
    return {};
  };
  if (const Scheduler::Reservation scan = try_whole_page(*scheduler_, job, shown)) {
    allowed = {unlimited, unlimited};
    co_await scheduler_->turn(Scheduler::Queue::requests);
    co_await look_at_length(access, job, look);
    job.shrink(cost.held);
  } else {
    co_await job.turn();
    co_await look_at_length(access, job, look);
  }
  while (cost.exceeds(allowed)) {
    listing = {};
    allowed = next_allowance(allowed, cost);
    if (allowed.held > Job::small_bytes) {
      co_await job.reserve(std::min(allowed.held, page_bytes_max), Job::Use::read);
    } else {
      co_await job.reserve(std::min(allowed.work, scan_bytes_max), Job::Use::scan);
    }
    co_await look_at_length(access, job, look);
  }
  refuse_if_overdue(listing.first_deadline);
  co_return listing;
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

// Admits a watch, and returns the log index at which it starts. If `from` is absent or this node
// has not reached it, the node first catches up as `access.level` requires. A node that has reached
// `from` needs no read barrier, because all nodes apply the same changes in the same order.
Cache::Awaitable<Index> Cache::begin_watch(Access& access, std::optional<Index> from) {
  const ChangeHistory& history = watchers_.history();
  const bool is_known = from && *from <= history.next();
  co_await backend_.read(is_known ? raft::ReadLevel::stale : access.level, access.time_left(), {});
  const Index first = from.value_or(history.next());
  admit_watcher(access, first);
  co_return first;
}

void Cache::admit_watcher(const Access& access, Index from) const {
  refuse_if_draining();
  refuse_if_cut_off();
  if (watchers_.size() >= limits_.watchers_max) throw too_many_watchers();
  const Index oldest = watchers_.history().oldest();
  if (from >= oldest && !is_foreign(access, from.prev())) return;
  Refusal refusal(Refusal::Cause::forgotten,
                  "changes are held from index " + raft::to_string(oldest) + " on");
  refusal.index = oldest;
  throw std::move(refusal);
}

// Whether the client got `index` from an earlier cluster at the same address. That is assumed if
// this node has caught up with the leader and still has not applied `index`. A `stale` read does
// not wait to catch up, so the result is then false.
//
// The store and libraft each track an applied index. Both are checked, because either can be ahead:
// an on-disk store advances first, but libraft also counts entries that never reach the store.
bool Cache::is_foreign(const Access& access, Index index) const {
  return access.level != raft::ReadLevel::stale && index > store_.applied() &&
         index > backend_.status().applied;
}

Cache::Awaitable<Backup> Cache::back_up(Access& access) {
  refuse_if_draining();
  // An in-memory store allows only one backup at a time, because the store must retain overwritten
  // values for each open backup.
  const long places = store_.machine().may_block() ? backups_max : 1;
  if (backup_places_.use_count() > places) {
    throw Refusal(Refusal::Cause::crowded, "no more backups can be read at once");
  }
  Backup backup;
  backup.place = backup_places_;
  backup.bytes = co_await backend_.back_up(access.level, access.time_left());
  co_return backup;
}

}  // namespace kv
