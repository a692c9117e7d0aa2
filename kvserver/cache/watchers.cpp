#include "kvserver/cache/watchers.hpp"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <utility>

namespace kv {

Watchers::Watchers(boost::asio::any_io_executor executor, ChangeHistory& history)
    : executor_(std::move(executor)), history_(history) {
  history_.on_publish([this] { schedule(); });
}

std::shared_ptr<Watchers::Watcher> Watchers::add(KeyFilter filter, Wake wake) {
  std::erase_if(filter.is_prefix ? by_prefix_ : by_key_,
                [](const auto& sleeper) { return sleeper.second.expired(); });
  has_watchers_ = true;
  return std::make_shared<Watcher>(Watcher{std::move(filter), std::move(wake), places_});
}

void Watchers::sleep(const std::shared_ptr<Watcher>& watcher, Index next) {
  next_ = by_key_.empty() && by_prefix_.empty() ? next : std::min(next_, next);
  if (std::exchange(watcher->is_asleep, true)) return;
  (watcher->filter.is_prefix ? by_prefix_ : by_key_).emplace(watcher->filter.bytes, watcher);
}

Index Watchers::skip_quiet(const Watcher& watcher, Index next) const {
  return std::max(next, watcher.is_asleep ? next_ : watcher.woken_at);
}

void Watchers::close() {
  closed_ = true;
  notify();
}

void Watchers::notify() {
  wakes_all_ = true;
  schedule();
}

void Watchers::schedule() {
  if (!has_watchers_ || is_notified_.exchange(true)) return;
  boost::asio::post(executor_, [this] {
    is_notified_ = false;  // Cleared first, so that a later change posts another handler.
    has_watchers_ = size() != 0;
    if (has_watchers_ && match_changes() && !wakes_all_.exchange(false)) return;
    for (Sleepers* all : {&by_key_, &by_prefix_}) wake(*all, {all->begin(), all->end()});
  });
}

// Wakes the watchers whose filters match the new changes. Returns false if some of those changes
// have already been dropped from the history.
bool Watchers::match_changes() {
  while (!by_key_.empty() || !by_prefix_.empty()) {
    const auto page = history_.read(next_, {"", true}, ChangeHistory::bytes_max_usual);
    if (!page) return false;
    for (const auto& entry : page->entries) {
      next_ = entry->index;
      for (const Change& change : entry->changes) wake_watchers_of(change.key);
    }
    next_ = page->next;
    if (page->at_end) break;
  }
  return true;
}

void Watchers::wake_watchers_of(BytesView key) {
  wake(by_key_, by_key_.equal_range(key));
  // Wake the watchers of every prefix of `key`, longest first. `before` is the last watched prefix
  // that sorts at or before `key`. If `key` is "abd" and `before` is "abc", no match can be longer
  // than their common part "ab", so `key` is cut to that. wake() erases the entries that it wakes,
  // so the loop advances.
  while (!by_prefix_.empty() && by_prefix_.begin()->first <= key) {
    const Bytes& before = std::prev(by_prefix_.upper_bound(key))->first;
    key = BytesView(key.begin(), std::ranges::mismatch(key, before).in1);
    wake(by_prefix_, by_prefix_.equal_range(key));
  }
}

void Watchers::wake(Sleepers& sleepers, std::pair<Sleepers::iterator, Sleepers::iterator> range) {
  for (auto at = range.first; at != range.second; at = sleepers.erase(at)) {
    if (const auto watcher = at->second.lock()) {
      watcher->is_asleep = false;
      watcher->woken_at = next_;
      watcher->wake();
    }
  }
}

}  // namespace kv
