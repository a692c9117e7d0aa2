// The watches and long polls that wait for changes.
#pragma once

#include <atomic>
#include <boost/asio/any_io_executor.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "kvserver/store/history.hpp"

namespace kv {

/// Wakes watches and long polls when their keys change. Use this object on a single executor.
/// That executor must not run any handler after this object is destroyed.
///
/// Any thread may publish changes to the ChangeHistory. If there are no watchers, publishing only
/// reads a flag. Otherwise it posts one handler, which processes all changes published before the
/// handler runs.
class Watchers {
 public:
  using Wake = std::function<void()>;

  /// A watch or long poll. The caller of add() treats it as an opaque handle. It may outlive the
  /// Watchers object that created it.
  struct Watcher {
    KeyFilter filter;
    Wake wake;
    std::shared_ptr<const void> place;  ///< Shared by all watchers; its use count gives size().
    bool is_asleep = false;
    /// The log index at which the watcher was last woken. It may skip ahead to this index, because
    /// none of the entries that it slept through matched its filter.
    Index woken_at{};
  };

  /// The history must outlive this object.
  Watchers(boost::asio::any_io_executor executor, ChangeHistory& history);
  ~Watchers() { history_.on_publish(nullptr); }
  Watchers(const Watchers&) = delete;
  Watchers& operator=(const Watchers&) = delete;

  const ChangeHistory& history() const { return history_; }

  /// Registers a watcher, which stays registered until the returned handle is destroyed. `wake` is
  /// always called asynchronously, on the executor, and must not call sleep(). Many watchers may be
  /// woken at once, so `wake` should only schedule the work.
  std::shared_ptr<Watcher> add(KeyFilter filter, Wake wake);
  /// Puts a watcher to sleep after it has read the whole history; `next` is the first index that it
  /// has not read. It is woken once: by the next change that matches its filter, by a gap in the
  /// history, or by notify().
  void sleep(const std::shared_ptr<Watcher>& watcher, Index next);
  /// Returns the log index at which `watcher` should resume reading the history. This is `next`,
  /// advanced past any non-matching entries that were applied while the watcher slept.
  Index skip_quiet(const Watcher& watcher, Index next) const;
  std::size_t size() const { return static_cast<std::size_t>(places_.use_count() - 1); }

  /// Posts a handler that wakes all sleeping watchers. Any thread may call this.
  void notify();
  /// Wakes all watchers at shutdown. They then see is_closed(), and end.
  void close();
  bool is_closed() const { return closed_; }

  /// Counts a watcher that was dropped because it fell too far behind the change history.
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
  Index next_;  // The first log index not yet checked against the sleeping watchers' filters.
  std::uint64_t overflows_ = 0;
  bool closed_ = false;
};

}  // namespace kv
