// The watches and long polls that wait for changes.
#pragma once

#include <atomic>
#include <boost/asio/any_io_executor.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "kvserver/kv/history.hpp"

namespace kv {

/// It is used on one executor, which runs no handler after this is destroyed. The writer of the
/// history may be on any thread. While nothing watches, that writer only reads a counter. Otherwise
/// it posts one handler, which covers all changes that are published until the handler runs.
class Watchers {
 public:
  using Wake = std::function<void()>;

  /// The history outlives it.
  Watchers(boost::asio::any_io_executor executor, ChangeHistory& history);
  ~Watchers() { history_.on_publish(nullptr); }
  Watchers(const Watchers&) = delete;
  Watchers& operator=(const Watchers&) = delete;

  const ChangeHistory& history() const { return history_; }

  /// Called after changes were published, until the result is destroyed; not from within any call
  /// made here. All are woken together, so `wake` only asks the scheduler for a turn.
  std::shared_ptr<const Wake> add(Wake wake);
  std::size_t size() const;

  /// Wakes all soon. Any thread.
  void notify();
  /// Wakes all, for the last time: there will be nothing more to wait for.
  void close();
  bool is_closed() const { return closed_; }

  /// Counts a watcher that was dropped because its next change has left the history.
  void count_overflow() { ++overflows_; }
  std::uint64_t overflows() const { return overflows_; }

 private:
  const boost::asio::any_io_executor executor_;
  ChangeHistory& history_;
  std::atomic<bool> has_watchers_{false};
  std::atomic<bool> is_notified_{false};

  std::vector<std::weak_ptr<const Wake>> watchers_;
  std::uint64_t overflows_ = 0;
  bool closed_ = false;
};

}  // namespace kv
