// Lets a few operations at a time do expensive work, and the others wait in the order of arrival.
#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstddef>
#include <deque>
#include <memory>
#include <utility>

#include <libraft/types.hpp>

namespace kv {

/// Used on one executor. A pass may outlive it.
class Turnstile {
 public:
  /// Holds a place until it is destroyed.
  using Pass = std::shared_ptr<const void>;

  Turnstile(boost::asio::any_io_executor executor, std::size_t places)
      : executor_(std::move(executor)), queue_(std::make_shared<Queue>(Queue{places, {}})) {}

  /// Null: no place has become free in time.
  boost::asio::awaitable<Pass> enter(raft::Duration patience) {
    if (queue_->free > 0) {
      --queue_->free;
      co_return make_pass(queue_);
    }
    const auto waiter = std::make_shared<Waiter>(executor_, patience);
    queue_->waiting.push_back(waiter);
    co_await waiter->timer.async_wait(boost::asio::as_tuple(boost::asio::deferred));
    co_return std::move(waiter->pass);
  }

 private:
  struct Waiter {
    Waiter(const boost::asio::any_io_executor& executor, raft::Duration patience)
        : timer(executor, patience) {}

    boost::asio::steady_timer timer;
    Pass pass;
  };
  struct Queue {
    std::size_t free;
    std::deque<std::weak_ptr<Waiter>> waiting;  ///< Expired: it has given up.
  };

  static Pass make_pass(const std::shared_ptr<Queue>& queue) {
    return {queue.get(), [weak = std::weak_ptr(queue)](const void*) {
              if (const auto alive = weak.lock()) pass_on(alive);
            }};
  }

  static void pass_on(const std::shared_ptr<Queue>& queue) {
    while (!queue->waiting.empty()) {
      const auto waiter = queue->waiting.front().lock();
      queue->waiting.pop_front();
      if (!waiter) continue;
      waiter->pass = make_pass(queue);
      waiter->timer.cancel();
      return;
    }
    ++queue->free;
  }

  boost::asio::any_io_executor executor_;
  std::shared_ptr<Queue> queue_;
};

}  // namespace kv
