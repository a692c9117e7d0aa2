// The threads that wait in Server::read_when(), or for the end of a Leadership.
#pragma once

#include <chrono>
#include <functional>
#include <list>
#include <memory>

#include <libraft/notifier.hpp>
#include "server/port.hpp"
#include "util/mutex.hpp"

namespace raft::detail {

/// The pause after a temporary error. Thousands of callers may wait, so it is not a short one.
inline constexpr Duration wait_retry_pause = std::chrono::milliseconds(100);

/// Whether a call that has failed with this code may succeed later on the same node.
bool is_temporary(Errc code);

/// One chain of asynchronous requests, the watcher, serves all waiting queries. After each applied
/// batch it runs those that are due in a single read, and wakes only the threads whose query holds.
///
/// Any thread may call it. It must outlive the port's pending requests.
class Waits {
 public:
  using Query = std::function<bool(Index)>;

  explicit Waits(ServerPort& port) : port_(port) {}

  /// As Server::read_when(), and rethrows the query's exception. After a success the query has run
  /// at least once. Unless `term` is 0, it fails once this node no longer leads in that term.
  Result<void> read_when(Term term, const Query& query, Duration timeout, const Notifier* notifier);
  /// Fails as read_when() does at the end of `term`, and at end_all().
  Result<void> sleep(Term term, Duration duration);
  /// Waits without a deadline until this node leads, and lets later calls wait within that term.
  Result<Term> await_leadership();
  void end_all(const Error& error);

 private:
  using Time = ServerPort::Time;
  struct Waiter;
  using WaiterPtr = std::shared_ptr<Waiter>;
  using Waiters = std::list<WaiterPtr>;
  class Entry;

  Time after(Duration duration) const;
  Result<void> attempt(const WaiterPtr& waiter, Time first_run_until);
  void run(Waiter& waiter, Index applied);
  void watch();
  void watch_from(Index index);
  void advanced(Index applied);
  void watcher_failed(const Error& error);
  void term_ended(Term term, const Error& error);
  void end(Waiter& waiter, const Result<void>& outcome) RAFT_REQUIRES(mutex_);
  void end_if(const std::function<bool(const Waiter&)>& matches, const Error& error)
      RAFT_REQUIRES(mutex_);

  ServerPort& port_;

  util::Mutex mutex_;
  Waiters waiters_ RAFT_GUARDED_BY(mutex_);  ///< Those that have not ended, the oldest first.
  bool is_watching_ RAFT_GUARDED_BY(mutex_) = false;
  /// The term whose end the node will report; 0: none, and `why_not_leading_` gives the reason.
  Term leading_ RAFT_GUARDED_BY(mutex_);
  Error why_not_leading_ RAFT_GUARDED_BY(mutex_);
};

}  // namespace raft::detail
