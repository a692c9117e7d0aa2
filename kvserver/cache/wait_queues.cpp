#include "kvserver/cache/wait_queues.hpp"

#include <algorithm>
#include <iterator>

namespace kv {
namespace {

// Whether the history has a change of `key` that `counts`, or a gap, from the index `from` on.
// Otherwise it moves `from` to the history's end.
template <class Predicate>
bool has_change(const ChangeHistory& history, const Bytes& key, Index& from, Predicate counts) {
  const KeyFilter filter{key};
  while (const auto page = history.read(from, filter, ChangeHistory::bytes_max_usual)) {
    for (const auto& entry : page->entries) {
      for (const Change& change : entry->changes) {
        if (change.key == key && counts(change)) return true;
      }
    }
    from = page->next;
    if (page->at_end) return false;
  }
  return true;
}

}  // namespace

WaitQueues::Ticket WaitQueues::new_ticket(LogTime now) {
  const auto time = std::chrono::duration_cast<std::chrono::microseconds>(now.since_founding);
  last_ticket_ = std::max(last_ticket_ + 1, static_cast<Ticket>(time.count()));
  return last_ticket_;
}

void WaitQueues::expire(Clock::time_point now) {
  const auto has_expired = [now](const Queue::value_type& each) {
    return each.second.request == nullptr && each.second.kept_until <= now;
  };
  for (auto next = queues_->begin(); next != queues_->end();) {
    const auto queue = next++;
    if (std::erase_if(queue->second, has_expired) != 0) wake_first_or_erase(*queues_, queue);
  }
}

void WaitQueues::wake_first_or_erase(Queues& queues, Queues::iterator queue) {
  for (auto& [ticket, place] : queue->second) {
    if (place.request == nullptr) continue;
    place.request->cancel();
    return;
  }
  if (queue->second.empty()) queues.erase(queue);
}

WaitQueues::Waiter::Waiter(WaitQueues& owner, const Bytes& key, Ticket ticket,
                           boost::asio::steady_timer& timer)
    : watchers_(owner.watchers_), queues_(owner.queues_), queue_(queues_->try_emplace(key).first) {
  const auto [first, end] = queue_->second.equal_range(ticket);
  place_ = std::find_if(first, end, [](const auto& each) { return !each.second.request; });
  if (place_ == end) place_ = queue_->second.emplace(ticket, Place{});
  Place& place = place_->second;
  place.request = &timer;
  if (place.watcher || watchers_.size() >= owner.watchers_max_) return;
  place.watcher = watchers_.add({key}, [&place] {
    if (place.request != nullptr) place.request->cancel();
  });
}

// NOLINTNEXTLINE(bugprone-exception-escape): cancelling a timer cannot fail.
WaitQueues::Waiter::~Waiter() {
  place_->second.request = nullptr;
  if (!is_kept_ || !is_admitted()) queue_->second.erase(place_);
  wake_first_or_erase(*queues_, queue_);
}

bool WaitQueues::Waiter::is_first_request() const {
  return std::none_of(queue_->second.begin(), place_,
                      [](const auto& each) { return each.second.request != nullptr; });
}

std::size_t WaitQueues::Waiter::count_ahead() {
  end_used_turns();
  return static_cast<std::size_t>(std::distance(queue_->second.begin(), place_));
}

// A turn ends when any client writes the key. The node cannot tell whether the waiter has won,
// since its write may go through another node. A loser comes back with its ticket.
void WaitQueues::Waiter::end_used_turns() {
  const auto is_put = [](const Change& change) { return change.event == Event::put; };
  for (auto next = queue_->second.begin(); next != queue_->second.end();) {
    const auto place = next++;
    std::optional<Index>& from = place->second.turn_from;
    if (!from || !has_change(watchers_.history(), queue_->first, *from, is_put)) continue;
    from.reset();
    if (place->second.request == nullptr) queue_->second.erase(place);
  }
}

bool WaitQueues::Waiter::watch(Index from) {
  const auto any = [](const Change&) { return true; };
  if (has_change(watchers_.history(), queue_->first, from, any)) return false;
  watchers_.sleep(place_->second.watcher, from);
  return true;
}

void WaitQueues::Waiter::keep() {
  is_kept_ = true;
  // A client that asks again and again, but never writes, must not prolong its turn.
  if (!place_->second.turn_from) place_->second.kept_until = Clock::now() + grace;
}

void WaitQueues::Waiter::keep_for_turn(Index as_of) {
  keep();
  place_->second.turn_from = as_of.next();
}

}  // namespace kv
