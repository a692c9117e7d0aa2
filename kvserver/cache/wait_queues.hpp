// The queues in which clients wait, one after another, for a key to become absent.
#pragma once

#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "kvserver/cache/watchers.hpp"

namespace kv {

/// Orders the waiters of each lock on this node, so that a release wakes only the first of them.
/// Nothing here is replicated: the waiter's conditional write still decides who holds the lock.
///
/// A queue is sorted by tickets, which the clients keep. So a waiter regains its rank with each
/// request, even on another node. Use this object on the executor of its Watchers.
class WaitQueues {
 public:
  using Clock = std::chrono::steady_clock;
  using Ticket = std::uint64_t;
  class Waiter;

  /// How long a place outlasts a response. The client needs this time to send its next poll, or to
  /// take the lock.
  static constexpr auto grace = std::chrono::milliseconds(500);

  /// Each place counts as a watcher, of which there may be `watchers_max`.
  WaitQueues(Watchers& watchers, std::size_t watchers_max)
      : watchers_(watchers), watchers_max_(watchers_max) {}

  /// Returns a ticket above all earlier ones. The log's time makes those of all nodes comparable.
  Ticket new_ticket(LogTime now);
  /// Removes the places whose grace has ended. Call it several times a second.
  void expire(Clock::time_point now);

 private:
  struct Place {
    std::shared_ptr<Watchers::Watcher> watcher{};  // Null if the node has too many watchers.
    boost::asio::steady_timer* request = nullptr;  // Wakes the open request, if there is one.
    Clock::time_point kept_until{};                // Applies while no request is open.
    // Set from the waiter's turn until the key is written: where to search the history for that.
    std::optional<Index> turn_from{};
  };
  using Queue = std::multimap<Ticket, Place>;
  using Queues = std::map<Bytes, Queue>;

  static void wake_first_or_erase(Queues& queues, Queues::iterator queue);

  Watchers& watchers_;
  const std::size_t watchers_max_;
  // No queue is empty. A Waiter shares them, since its coroutine may be destroyed after the cache.
  const std::shared_ptr<Queues> queues_ = std::make_shared<Queues>();
  Ticket last_ticket_ = 0;
};

/// One request's use of a place in a queue. The place ends with this object, unless it is kept.
class WaitQueues::Waiter {
 public:
  /// Cancels `timer` whenever the request may have become the first open one of its queue.
  Waiter(WaitQueues& owner, const Bytes& key, Ticket ticket, boost::asio::steady_timer& timer);
  ~Waiter();
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;

  /// False if the node has too many watchers. The request then must not wait, and keeps no place.
  bool is_admitted() const { return place_->second.watcher != nullptr; }
  bool is_alone() const { return queue_->second.size() == 1; }
  /// Only the first open request of a queue reads and watches the key.
  bool is_first_request() const;
  /// Counts the earlier places, including those that are kept between two requests.
  std::size_t count_ahead();

  /// Cancels the timer at the key's first change from the index `from` on. Returns false instead if
  /// the key has changed already.
  bool watch(Index from);

  /// Keeps the place for the client's next request.
  void keep();
  /// Keeps the place while the client tries to take the lock, which was free at index `as_of`.
  void keep_for_turn(Index as_of);

 private:
  void end_used_turns();

  Watchers& watchers_;
  const std::shared_ptr<Queues> queues_;
  const Queues::iterator queue_;
  Queue::iterator place_;
  bool is_kept_ = false;
};

}  // namespace kv
