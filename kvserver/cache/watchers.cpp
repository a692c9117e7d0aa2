#include "kvserver/cache/watchers.hpp"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <utility>

namespace kv {

Watchers::Watchers(boost::asio::any_io_executor executor, ChangeHistory& history)
    : executor_(std::move(executor)), history_(history) {
  history_.on_publish([this] { notify(); });
}

std::shared_ptr<const Watchers::Wake> Watchers::add(Wake wake) {
  if (due_ == 0) std::erase_if(watchers_, [](const auto& watcher) { return watcher.expired(); });
  auto watcher = std::make_shared<const Wake>(std::move(wake));
  watchers_.push_back(watcher);
  if (due_ != 0) ++due_;  // It takes the turn of one that waits for its own.
  has_watchers_ = true;
  return watcher;
}

std::size_t Watchers::size() const {
  return static_cast<std::size_t>(std::count_if(
      watchers_.begin(), watchers_.end(), [](const auto& watcher) { return !watcher.expired(); }));
}

void Watchers::close() {
  closed_ = true;
  notify();
}

void Watchers::notify() {
  if (!has_watchers_ || is_notified_.exchange(true)) return;
  boost::asio::post(executor_, [this] {
    is_notified_ = false;  // First: what is published from here on notifies again.
    has_watchers_ = !watchers_.empty();
    const bool is_serving = due_ != 0;
    due_ = watchers_.size();
    if (!is_serving) serve();
  });
}

void Watchers::serve() {
  const auto until = std::chrono::steady_clock::now() + turn;
  while (due_ != 0 && !watchers_.empty() && std::chrono::steady_clock::now() < until) {
    --due_;
    if (next_ >= watchers_.size()) next_ = 0;
    if (const auto watcher = watchers_[next_].lock()) {
      ++next_;
      (*watcher)();
    } else {
      watchers_.erase(watchers_.begin() + static_cast<std::ptrdiff_t>(next_));
    }
  }
  if (watchers_.empty()) due_ = 0;
  if (due_ != 0) boost::asio::post(executor_, [this] { serve(); });
}

}  // namespace kv
