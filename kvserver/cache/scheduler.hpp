// Gives time and memory to all work whose cost grows with a request or a backlog, so that such work
// delays neither Raft nor small requests.
#pragma once

#include <array>
#include <atomic>
#include <boost/asio/any_completion_handler.hpp>
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>

namespace kv {

/// Time: work runs in steps on the executor that also serves Raft. A turn is a time slice of one
/// millisecond, and everything else on the executor runs between two turns. Short work has turns of
/// its own, so it waits for at most one step of long work.
///
/// Memory: work reserves the bytes of the values that it holds. Reservations wait in FIFO queues
/// called lanes, one for each Use and power-of-two size. The lanes share their limits, but each is
/// guaranteed a minimum, so that no size or Use starves another.
///
/// Used on one executor, and owned by a shared_ptr. A request uses it through its Job.
class Scheduler : public std::enable_shared_from_this<Scheduler> {
 public:
  using Clock = std::chrono::steady_clock;
  using Step = boost::asio::any_completion_handler<void()>;
  /// Holds its bytes until it is destroyed. It may outlive the scheduler.
  using Reservation = std::shared_ptr<const void>;

  /// Processing this many bytes takes about a millisecond.
  static constexpr std::size_t step_bytes = std::size_t{256} << 10;

  /// Long requests and watchers get turns alternately, so that a thousand watchers do not slow down
  /// one list.
  enum class Queue : std::uint8_t { requests, watchers, short_requests };
  /// Work of up to two steps is short.
  static Queue queue_for(std::size_t bytes) {
    return bytes <= 2 * step_bytes ? Queue::short_requests : Queue::requests;
  }

  enum class Use : std::uint8_t {
    read,         ///< The values in the reply to a read.
    write_reply,  ///< The values in the reply to a write. They are reserved while it waits for
                  ///< Raft.
    proposal,     ///< A write with a small reply. It does not wait for unread replies.
    scan,         ///< A read with a small reply. Its reserved bytes stand for work, not memory.
  };

  /// Once reservations and unread replies total `bytes_max`, the lanes of Use::read and
  /// Use::write_reply get only their guaranteed minimum.
  Scheduler(const boost::asio::any_io_executor& executor, std::size_t bytes_max);

  /// `bytes` is the size of all unread replies. Any thread may change it.
  void count_unread_replies(const std::atomic<std::uint64_t>& bytes) { unread_ = &bytes; }

  /// Runs the step in a turn, never within this call.
  void post(Queue queue, Step step);
  /// Suspends the caller, and resumes it in a turn of `queue`.
  boost::asio::awaitable<void> turn(Queue queue);
  /// Whether a step waits in Queue::requests.
  bool has_long_requests() const { return !long_turns_.queues[0].empty(); }

  /// Returns null if the caller would have to wait. `bytes` must not exceed `values_read_max`.
  Reservation try_reserve(std::size_t bytes, Use use);
  /// Waits for the memory, and resumes in a turn. Returns null if the deadline passes first.
  boost::asio::awaitable<Reservation> reserve(std::size_t bytes, Use use,
                                              Clock::time_point deadline);
  /// Returns a token that counts one unread reply against the guaranteed minimum of its lane. Any
  /// thread may destroy the token.
  std::shared_ptr<const void> count_reply(std::size_t bytes, Use use) {
    return lane_for(bytes, use).replies;
  }

  /// For work that may block. Small reads never wait for these threads.
  boost::asio::thread_pool& workers() { return workers_; }

 private:
  struct Waiter {
    std::size_t bytes;
    Use use;
    Clock::time_point deadline;
    Reservation& granted;
    Step resume;
  };
  struct Lane {
    std::size_t reserved = 0;
    // Each unread reply holds a copy, so the use count gives their number.
    std::shared_ptr<const void> replies = std::make_shared<char>();
    std::list<Waiter> waiting;
  };
  struct Turns {
    boost::asio::steady_timer pause;
    std::array<std::deque<Step>, 2> queues{};  // [0] holds requests, [1] watchers.
    std::size_t last_queue = 0;                // The queue that had the last turn.
    bool is_due = false;                       // A turn runs, or will run.
  };

  static constexpr std::size_t uses = 4;
  static constexpr std::size_t sizes = 8;  // Up to 32 KiB, 64 KiB, and so on to 4 MiB.

  void run_turn(Turns& turns);
  Lane& lane_for(std::size_t bytes, Use use);
  Reservation grant(std::size_t bytes, Use use);
  void admit_waiters();
  void check_waiters_soon();
  void check_waiters();

  Turns long_turns_;
  Turns short_turns_;

  const std::size_t bytes_max_;
  const std::atomic<std::uint64_t>* unread_ = nullptr;
  std::array<std::size_t, uses> reserved_{};  // The bytes reserved for each Use.
  std::array<Lane, uses * sizes> lanes_;
  std::size_t next_lane_ = 0;  // The lane that is served next, in round-robin order.
  bool is_check_due_ = false;
  boost::asio::steady_timer check_;

  // At most two scans of the largest size run at once, which leaves one thread free.
  boost::asio::thread_pool workers_{3};
};

}  // namespace kv
