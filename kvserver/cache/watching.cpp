// Long polls, the waits for a lock's turn, and the admission of watches.
#include <algorithm>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/steady_timer.hpp>
#include <utility>

#include "kvserver/cache/cache.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;

Refusal too_many_watchers() {
  return {Refusal::Cause::crowded, "too many watches and long polls are open"};
}

}  // namespace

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
  // A client whose time is up must not give up on a free lock: those ahead may never come back.
  if (turn.is_last && !lookup.item) turn.ahead = 0;
  if (has_left || (turn.is_last && poll == nullptr)) co_return;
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

}  // namespace kv
