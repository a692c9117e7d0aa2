// The watches and long polls that wait for changes.
#pragma once

#include <atomic>
#include <boost/asio/any_io_executor.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "kvserver/kv/history.hpp"

namespace kv {

/// Use it on one executor, which must run no handler after this object is destroyed. Any thread may
/// publish changes to the history. Without watchers, publishing only reads a flag. Otherwise it
/// posts one handler, which covers all changes that are published until the handler runs.
class Watchers {
 public:
  using Wake = std::function<void()>;

  /// A watch or long poll. Its owner only passes it back, and may keep it longer than this object.
  struct Watcher {
    KeyFilter filter;
    Wake wake;
    std::shared_ptr<const void> place;  ///< Counts it in size().
    bool is_asleep = false;
    Index woken_at{};  ///< No entry before this one concerned it while it last slept.
  };

  /// The history must outlive this object.
  Watchers(boost::asio::any_io_executor executor, ChangeHistory& history);
  ~Watchers() { history_.on_publish(nullptr); }
  Watchers(const Watchers&) = delete;
  Watchers& operator=(const Watchers&) = delete;

  const ChangeHistory& history() const { return history_; }

  /// Registers a watcher until the result is destroyed. Many may be woken together, so `wake` only
  /// asks the scheduler for a turn. It runs in a handler of this object, and must not call sleep().
  std::shared_ptr<Watcher> add(KeyFilter filter, Wake wake);
  /// The watcher has just read the history to its end, `next`. It is woken once, by the next change
  /// that passes its filter, by a gap in the history, or by notify().
  void sleep(const std::shared_ptr<Watcher>& watcher, Index next);
  /// Advances `next` past the entries that the watcher has slept through.
  Index skip_quiet(const Watcher& watcher, Index next) const;
  std::size_t size() const { return static_cast<std::size_t>(places_.use_count() - 1); }

  /// Posts a handler that wakes all sleeping watchers. Any thread may call this.
  void notify();
  /// Wakes all watchers at shutdown. They then see is_closed(), and end.
  void close();
  bool is_closed() const { return closed_; }

  /// Counts a watcher that was dropped because its next change has left the history.
  void count_overflow() { ++overflows_; }
  std::uint64_t overflows() const { return overflows_; }

 private:
  using Sleepers = std::multimap<Bytes, std::weak_ptr<Watcher>, std::less<>>;

  void schedule();
  bool match_changes();
  void wake_watchers_of(BytesView key);
  void wake(Sleepers& sleepers, std::pair<Sleepers::iterator, Sleepers::iterator> range);

  const boost::asio::any_io_executor executor_;
  ChangeHistory& history_;
  std::atomic<bool> has_watchers_{false};
  std::atomic<bool> is_notified_{false};
  std::atomic<bool> wakes_all_{false};

  const std::shared_ptr<const void> places_ = std::make_shared<char>();
  Sleepers by_key_;
  Sleepers by_prefix_;
  Index next_;  // The first entry that has not been matched against the sleepers.
  std::uint64_t overflows_ = 0;
  bool closed_ = false;
};

}  // namespace kv
