// Reads of the cache: their freshness, their deadlines, and who may wait for changes.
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
constexpr std::size_t page_bytes_max = 2 * page_bytes;  // The last value may exceed a whole page.
// The most that one scan reserves. Two such scans can run at once, and leave room for short ones.
constexpr std::size_t scan_bytes_max = std::size_t{3} << 20;
constexpr long backups_max = 4;
// The leader's entries let a key expire within this time, if the log can be written.
constexpr raft::Duration expiry_delay_max = std::chrono::milliseconds(500);

// At most this many keys wait to be marked as read. Further keys are not marked.
constexpr std::size_t unmarked_max = 1024;
constexpr auto marking_patience = std::chrono::seconds(1);
// A look-up in the store takes as long as encoding so many bytes.
constexpr std::size_t lookup_bytes = 1024;
// A request that reads more keys is long work, whatever their values are.
constexpr std::size_t few_keys = Job::small_bytes / lookup_bytes;
// A listed key's text has about so many bytes beside its name and value.
constexpr std::size_t listed_bytes = 64;
// RocksDB copies a value even to tell its size. Between two turns it copies about so many bytes of
// large values on the executor, and further reads go to the readers.
constexpr std::size_t glanced_bytes_max = std::size_t{16} << 20;
// A read of unknown size reserves so much if there is room, so that it reads its files only once.
constexpr std::size_t guessed_bytes = std::size_t{1} << 20;

constexpr Index any_change[] = {Index{0}};  // See Glance::known.

// A page ends when it has skipped this many keys inside folders. The next page begins after the
// folder.
constexpr std::size_t folded_max = 10'000;

// Returns the folder that contains the key, or an empty view if the key is in none.
BytesView folder_of(BytesView key, BytesView prefix, BytesView delimiter) {
  if (delimiter.empty() || !key.starts_with(prefix)) return {};
  const std::size_t at = key.find(delimiter, prefix.size());
  return at == key.npos ? BytesView() : key.substr(0, at + delimiter.size());
}

// If the range resumes at a key inside a folder, makes it resume after that whole folder. The
// result points into `after`.
Range beyond_folder(Range range, BytesView delimiter, Bytes& after) {
  after = folder_of(range.after.value_or(""), range.prefix, delimiter);
  if (after.empty()) return range;
  if (!range.descending) after.resize(key_bytes_max, '\xff');
  range.after = after;
  return range;
}

// The cost of one page of a list, in bytes.
struct PageCost {
  std::size_t work = 0;  // Bytes read, including those of keys that are only counted.
  std::size_t held = 0;  // Bytes returned.

  bool exceeds(const PageCost& allowed) const { return work > allowed.work || held > allowed.held; }
};

constexpr std::size_t unlimited = ~std::size_t{0};

// A page's cost is unknown until it is read, so on a busy node a list retries with growing limits.
PageCost next_allowance(const PageCost& last, const PageCost& found) {
  std::size_t work = last.work;
  while (work < found.work) work = work < Scheduler::step_bytes ? 4 * work : unlimited;
  return {work, std::max(last.held, found.held) > Job::small_bytes ? work : Job::small_bytes};
}

// Reserves the time and memory of the largest page, so that a list reads its keys only once.
// Returns null if it would have to wait, since the page may turn out to be cheap.
Scheduler::Reservation try_whole_page(Scheduler& scheduler, Job& job, Listing::Shown shown) {
  if (scheduler.has_long_requests()) return nullptr;
  Scheduler::Reservation scan = scheduler.try_reserve(scan_bytes_max, Job::Use::scan);
  if (!scan || shown == Listing::Shown::count) return scan;
  return job.try_reserve(page_bytes_max, Job::Use::read) ? scan : nullptr;
}

// The page is incomplete if the cost that it returns exceeds `allowed`.
raft::Result<PageCost> fill(const Store& store, const Range& range, std::size_t limit,
                            BytesView delimiter, const PageCost& allowed, Listing& listing) {
  Bytes last;
  Bytes bound;
  std::size_t bytes = 0;
  std::size_t folded = 0;
  PageCost cost;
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
    if (is_folded) return !cost.exceeds(allowed);
    last = key;
    if (!folder.empty()) return add(listing.folders.emplace_back(folder).size());
    ++listing.count;
    const bool expires = item.expires != LogTime{};
    const std::uint64_t size = State::cost_of(key, item.value.size(), expires);
    listing.bytes += size;
    if (expires && (++listing.expiring == 1 || item.expires < listing.first_deadline)) {
      listing.first_deadline = item.expires;
    }
    if (listing.shown == Listing::Shown::count) return !cost.exceeds(allowed);
    listing.keys.emplace_back(key);
    listing.sizes.push_back({size, item.expires});
    if (listing.shown == Listing::Shown::keys) return add(key.size());
    if (!add(key.size() + item.value.size())) return false;
    listing.items.emplace_back(copy(item));
    return true;
  };
  const std::size_t expired_max = std::min(allowed.work / listed_bytes, passed_over_max);
  auto resume_after = store.scan(beyond_folder(range, delimiter, bound), visit, expired_max);
  if (!resume_after) return resume_after.error();
  if (!*resume_after) return cost;
  if (expired_max < passed_over_max) return PageCost{allowed.work + 1, cost.held};
  listing.next = **std::move(resume_after);
  // The scan has ended among expired keys, and the next page will skip their folder.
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

// Returns false if the read needs the disk or more memory than its Glance allows. Throws on errors.
bool has_succeeded(const raft::Result<void>& looked) {
  if (looked || looked.code() == raft::Errc::busy) return looked.has_value();
  throw Refusal(looked.error(), {.is_write = false});
}

}  // namespace

// A store that is being replaced may have a lower applied index than at the last read barrier.
raft::ReadLevel Cache::level_for(const Access& access) const {
  const bool is_fresh = access.fresh_at && store_.applied() >= *access.fresh_at;
  return is_fresh ? raft::ReadLevel::stale : access.level;
}

Cache::Awaitable<> Cache::get(Lookup& lookup, Job& job) {
  return read_key(lookup, job, level_for(lookup.access), Purpose::reply);
}

// Tries the read on the executor. Returns false if it needs the disk or more memory, or if the
// executor has copied too much since its last turn.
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

// A small value that is in memory or in a cache is read at once.
Cache::Awaitable<> Cache::read_key(Lookup& lookup, Job& job, raft::ReadLevel level,
                                   Purpose purpose) {
  co_await backend_.read(level, lookup.access.time_left(), {});
  Glance glance{job.bytes(), purpose == Purpose::reply ? lookup.known : std::span(any_change)};
  const auto read = [&](const Store& store, Glance& at) { return look_up(store, lookup, at); };
  if (!glance_at(glance, read)) {
    const Read again = read;
    co_await finish_read(lookup.access, job, glance, false, again);
  }
  if (purpose == Purpose::reply) count_lookup(lookup.key, lookup.item);
}

// Completes a read for which glance_at() has returned false. Large values are read again once the
// job has reserved memory for them.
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
    co_await backend_.read(raft::ReadLevel::stale, access.time_left(), {});  // Throws if healing.
    glance = {job.bytes(), glance.known};
    if (!has_succeeded(read(store_, glance)) && !glance.needed) {
      co_await read_from_disk(access, job, glance, true, read);
    }
  }
}

// Repeats a read on a thread that may block. If the values are too large, it only finds their size.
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
  // Taken before the key is read, so that the wait finds every change that the read has missed.
  const Index next = watchers_.history().next();
  co_await read_key(lookup, job, raft::ReadLevel::stale, Purpose::check);
  const std::optional<Item>& item = lookup.item;
  // The client may have seen a change of a former cluster that this one has never had.
  // Data of version 1 has no founded_at, but only a restore or recovery skips beyond index 2^50.
  const State state = store_.state();
  const Index skipped{state.applied.value >> 50 != 0 ? std::uint64_t{1} << 50 : 0};
  const bool may_be_lost =
      item && item->change_index < poll.after && poll.after < std::max(state.founded_at, skipped);
  if (may_be_lost || is_foreign(access, poll.after) || (item && item->change_index > poll.after)) {
    co_return co_await read_key(lookup, job, raft::ReadLevel::stale, Purpose::reply);
  }
  // An existing key records its own last change. For an absent key, only the history knows whether
  // it was deleted since.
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
    co_await backend_.read(raft::ReadLevel::stale, access.time_left(), {});  // Throws if healing.
  }
  Glance glance{job.bytes()};
  if (!glance_at(glance, read)) co_await finish_read(access, job, glance, is_long, read);
  for (std::size_t at = 0; at < listing.keys.size(); ++at) {
    count_lookup(listing.keys[at], listing.items[at]);
    if (listing.items[at]) ++listing.count;
  }
  co_return listing;
}

// Without disk space the log's clock stands still, so an overdue key is refused. Hiding it instead
// would let it reappear, since only an entry can remove it on all nodes.
void Cache::refuse_if_overdue(LogTime expires) const {
  if (expires == LogTime{}) return;
  const raft::Duration late = store_.now().since_founding - expires.since_founding;
  if (late <= expiry_delay_max || !backend_.status().shortage) return;
  throw Refusal(Refusal::Cause::overdue,
                "a key's time is over, and this node has no space for the entry that removes it; "
                "ask another one");
}

// Lists do not call this, because listing a key is no sign that it is wanted.
void Cache::count_lookup(const Bytes& key, const std::optional<Item>& item) {
  if (item) refuse_if_overdue(item->expires);
  ++(item ? hits_ : misses_);
  if (item && item->expires != LogTime{}) read_marks_.add(key, item->expires);
}

// A touch and a get in a batch are reads too. Far below the data limit, applying them does not mark
// their keys as read, so this node does.
void Cache::count_reads(const Shape& shape, const Replies& replies, Index entry) {
  for (const auto& [at, key] : shape.reads) {
    if (replies[at].ttl.count() == 0 || unmarked_.size() >= unmarked_max) continue;
    unmarked_.push_back(key);
    last_reader_ = std::max(last_reader_, entry);
  }
  if (unmarked_.empty() || std::exchange(is_marking_, true)) return;
  asio::co_spawn(backend_.executor(), mark_read_keys(), asio::detached);
}

// A read mark contains its key's expiry time, so a follower first waits until it has applied the
// entry. A lost mark only makes a key look less used.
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
        if (item && item->expires != LogTime{}) read_marks_.add(key, item->expires);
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
  if (level_for(access) != raft::ReadLevel::stale) {
    co_await backend_.read(access.level, access.time_left(), {});
  }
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

// Runs a read that may take milliseconds, on a worker if the store is on disk. Call it in the job's
// turn of the scheduler.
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

// The reserved size is an estimate, since other entries may be applied first. A value that this
// node cannot read counts as a mebibyte.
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
    if (items.code() == raft::Errc::busy) return raft::Errc::busy;
    glance.needed = unknown_bytes;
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

// Every node applies the same changes in the same order. But only the leader knows where "from now
// on" begins, and whether an index is still to come.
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
  if (watchers_.size() >= limits_.watchers_max) {
    throw Refusal(Refusal::Cause::crowded, "too many watches and long polls are open");
  }
  const Index oldest = watchers_.history().oldest();
  if (from >= oldest && !is_foreign(access, from.prev())) return;
  Refusal refusal(Refusal::Cause::forgotten,
                  "changes are held from index " + raft::to_string(oldest) + " on");
  refusal.index = oldest;
  throw std::move(refusal);
}

// Whether the index comes from a former cluster at the same address. That is so if it lies beyond
// all that this node has applied after catching up. Both the store's and libraft's applied index
// count: a store on disk shows an entry before libraft counts it, and libraft counts entries that
// the store never sees.
bool Cache::is_foreign(const Access& access, Index index) const {
  return access.level != raft::ReadLevel::stale && index > store_.applied() &&
         index > backend_.status().applied;
}

Cache::Awaitable<Backup> Cache::back_up(Access& access) {
  refuse_if_draining();
  // A store in memory allows one backup at a time, because it keeps the overwritten values for each
  // open backup.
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
