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
  std::erase_if(watchers_, [](const auto& watcher) { return watcher.expired(); });
  auto watcher = std::make_shared<const Wake>(std::move(wake));
  watchers_.push_back(watcher);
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
    std::erase_if(watchers_, [](const auto& watcher) { return watcher.expired(); });
    has_watchers_ = !watchers_.empty();
    for (const auto& watcher : watchers_) {
      if (const auto wake = watcher.lock()) (*wake)();
    }
  });
}

}  // namespace kv
