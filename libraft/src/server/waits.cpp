#include "server/waits.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <exception>
#include <optional>
#include <utility>
#include <vector>

namespace raft::detail {
namespace {

/// A query's first run needs a round trip to the leader, so it gets this long at any timeout.
constexpr Duration first_run_min = std::chrono::seconds(1);
/// The node's own error tells more than a timeout, so a caller waits this much longer for it.
constexpr Duration answer_delay_max = std::chrono::milliseconds(100);
/// The deadline of a request that is simply repeated when it times out.
constexpr Duration wait_slice = std::chrono::minutes(30);

}  // namespace

bool is_temporary(Errc code) {
  return may_retry(code) || code == Errc::timed_out || code == Errc::unknown_outcome ||
         code == Errc::version_too_old;
}

struct Waits::Waiter {
  Waiter(Term within, Time end, const Query* function = nullptr, const Notifier* changes = nullptr)
      : term(within), until(end), notifier(changes), query(function) {}

  bool is_due() const { return has_run && (notifier == nullptr || notifier->count() != seen); }

  const Term term;
  const Time until;
  const Notifier* const notifier;      ///< Valid while `place` or `query` is set.
  std::atomic<std::uint64_t> seen{0};  ///< The notifier's count before the last run.
  std::atomic<bool> has_run{false};

  // These two belong to Waits::mutex_.
  std::optional<Waiters::iterator> place;  ///< Absent: the wait has ended.
  Result<void> outcome;
  Latch ended;

  /// Held while the query runs. It is not Waits::mutex_, since a query may call Server::stop().
  util::Mutex running;
  const Query* query RAFT_GUARDED_BY(running);  ///< Null: it must not run any more.
  std::exception_ptr thrown RAFT_GUARDED_BY(running);
};

/// Keeps a waiter in the list. A simulated task may be unwound while it waits, so the destructor
/// also detaches the query, which refers to the caller's stack.
class Waits::Entry {
 public:
  Entry(Waits& waits, const WaiterPtr& waiter) : waits_(waits), waiter_(*waiter) {
    const util::MutexLock lock(waits_.mutex_);
    waiter_.place = waits_.waiters_.insert(waits_.waiters_.end(), waiter);
    if (waiter_.term != Term{} && waiter_.term != waits_.leading_) {
      waits_.end(waiter_, waits_.why_not_leading_);
    }
  }
  ~Entry() { leave(); }
  Entry(const Entry&) = delete;
  Entry& operator=(const Entry&) = delete;

  /// Ends the wait, unless it has ended already. Returns the query's exception, if any.
  std::exception_ptr leave() {
    const util::MutexLock running(waiter_.running);
    waiter_.query = nullptr;
    const util::MutexLock lock(waits_.mutex_);
    waits_.end(waiter_, {});
    return std::exchange(waiter_.thrown, nullptr);
  }

 private:
  Waits& waits_;
  Waiter& waiter_;
};

// --- on the caller's thread ---

Result<void> Waits::read_when(Term term, const Query& query, Duration timeout,
                              const Notifier* notifier) {
  const Time until = after(timeout);
  const Time first_run_until = std::max(until, after(first_run_min));
  bool has_run = false;
  while (true) {
    const auto waiter = std::make_shared<Waiter>(term, until, &query, notifier);
    Result<void> outcome = attempt(waiter, std::min(first_run_until, after(default_deadline)));
    has_run = has_run || waiter->has_run;
    if (outcome || !is_temporary(outcome.code())) return outcome;
    const Time last = has_run ? until : first_run_until;
    if (auto slept = sleep(term, std::min(wait_retry_pause, last - port_.now())); !slept) {
      return slept;
    }
    if (port_.now() >= last) return has_run ? Result<void>() : outcome;
  }
}

Result<void> Waits::attempt(const WaiterPtr& waiter, Time first_run_until) {
  Entry entry(*this, waiter);
  if (!waiter->ended.is_set()) {
    port_.start_read(
        ReadLevel::linearizable, first_run_until,
        [this, waiter](Index applied) { run(*waiter, applied); },
        [this, waiter](const Result<void>& read) {
          if (read) return watch();
          const util::MutexLock lock(mutex_);
          end(*waiter, read);
        });
  }
  port_.wait(waiter->ended, waiter->until);
  if (!waiter->has_run) port_.wait(waiter->ended, first_run_until + answer_delay_max);
  if (const std::exception_ptr thrown = entry.leave()) std::rethrow_exception(thrown);
  if (!waiter->outcome || waiter->has_run) return waiter->outcome;
  return Error{Errc::timed_out, "no answer within the deadline"};
}

Result<void> Waits::sleep(Term term, Duration duration) {
  const auto waiter = std::make_shared<Waiter>(term, after(duration));
  Entry entry(*this, waiter);
  port_.wait(waiter->ended, waiter->until);
  entry.leave();
  return waiter->outcome;
}

Result<Term> Waits::await_leadership() {
  Result<Term> term = port_.await_leadership(after(wait_slice));
  while (!term && is_temporary(term.code())) {
    port_.sleep(wait_retry_pause);
    term = port_.await_leadership(after(wait_slice));
  }
  if (!term) return term;
  {
    const util::MutexLock lock(mutex_);
    if (*term <= leading_) return term;  // Another job has asked for the end already.
    leading_ = *term;
    why_not_leading_ = {Errc::not_leader, "this node leads in a later term"};
  }
  port_.start_await_leadership_end(*term, [this, led = *term](const Result<void>& ended) {
    term_ended(led, ended ? Error{Errc::not_leader, "term " + to_string(led) + " has ended"}
                          : ended.error());
  });
  return term;
}

void Waits::end_all(const Error& error) {
  const util::MutexLock lock(mutex_);
  end_if([](const Waiter&) { return true; }, error);
}

Waits::Time Waits::after(Duration duration) const {
  const Time now = port_.now();
  return now + std::clamp<Duration>(duration, Duration{0}, Time::max() - now);
}

// --- on the state machine's thread ---

void Waits::run(Waiter& waiter, Index applied) {
  const util::MutexLock running(waiter.running);
  if (waiter.query == nullptr) return;
  if (waiter.notifier != nullptr) waiter.seen = waiter.notifier->count();
  // A caller whose timeout has passed waits only for the first run.
  bool is_over = !waiter.has_run.exchange(true) && port_.now() >= waiter.until;
  try {
    is_over = (*waiter.query)(applied) || is_over;
  } catch (...) {
    waiter.thrown = std::current_exception();
    is_over = true;
  }
  if (!is_over) return;
  waiter.query = nullptr;
  const util::MutexLock lock(mutex_);
  end(waiter, {});
}

// --- on the node's thread ---

void Waits::watch() {
  {
    const util::MutexLock lock(mutex_);
    if (waiters_.empty() || std::exchange(is_watching_, true)) return;
  }
  watch_from(Index{});
}

void Waits::watch_from(Index index) {
  port_.start_await_applied(index, [this, index](const Result<Index>& applied) {
    applied ? advanced(std::max(index, *applied)) : watcher_failed(applied.error());
  });
}

// The watcher continues after `applied`, and not after the index that its read gets. That index can
// be of a commit that waits for disk space, whose changes a query may not see yet.
void Waits::advanced(Index applied) {
  std::vector<WaiterPtr> due;
  {
    const util::MutexLock lock(mutex_);
    is_watching_ = !waiters_.empty();
    if (!is_watching_) return;
    for (const WaiterPtr& waiter : waiters_) {
      if (waiter->is_due()) due.push_back(waiter);
    }
  }
  if (due.empty()) return watch_from(applied.next());
  port_.start_read(
      ReadLevel::stale, after(wait_slice),
      [this, due = std::move(due)](Index at) {
        for (const WaiterPtr& waiter : due) run(*waiter, at);
      },
      [this, applied](const Result<void>& read) {
        read ? watch_from(applied.next()) : watcher_failed(read.error());
      });
}

// After a temporary error, such as `healing`, each caller begins again with a first run.
void Waits::watcher_failed(const Error& error) {
  const util::MutexLock lock(mutex_);
  is_watching_ = false;
  end_if([](const Waiter& waiter) { return waiter.has_run.load(); }, error);
}

void Waits::term_ended(Term term, const Error& error) {
  const util::MutexLock lock(mutex_);
  if (leading_ == term) {
    leading_ = {};
    why_not_leading_ = error;
  }
  end_if([term](const Waiter& waiter) { return waiter.term == term; }, error);
}

void Waits::end(Waiter& waiter, const Result<void>& outcome) {
  if (!waiter.place) return;
  waiter.outcome = outcome;
  waiter.ended.set();
  const Waiters::iterator place = *waiter.place;
  waiter.place.reset();
  waiters_.erase(place);
}

void Waits::end_if(const std::function<bool(const Waiter&)>& matches, const Error& error) {
  for (auto next = waiters_.begin(); next != waiters_.end();) {
    const WaiterPtr waiter = *next++;
    if (matches(*waiter)) end(*waiter, error);
  }
}

}  // namespace raft::detail
