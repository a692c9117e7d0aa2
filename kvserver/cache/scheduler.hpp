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

/// Time: work runs in steps on the executor that also serves Raft. A turn is a millisecond of
/// steps, and everything else on the executor runs between two turns. Short work has turns of its
/// own, so it waits for one step of long work at most.
///
/// Memory: work reserves the bytes of the values that it holds. Each use has a lane for each power
/// of two, in which reservations wait in the order of arrival. The lanes share their limits, but
/// each may always hold a minimum, so that no size and no use starves another.
///
/// Used on one executor, and owned by a shared_ptr. A request uses it through its Job.
class Scheduler : public std::enable_shared_from_this<Scheduler> {
 public:
  using Clock = std::chrono::steady_clock;
  using Step = boost::asio::any_completion_handler<void()>;
  /// Holds its bytes until it is destroyed. It may outlive the scheduler.
  using Reservation = std::shared_ptr<const void>;

  /// Work on so many bytes takes about a millisecond.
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
    scan,         ///< A read with a small reply, which takes as long as so many bytes.
  };

  /// While reservations and unread replies together take `bytes_max`, a lane for replies gets only
  /// its minimum.
  Scheduler(const boost::asio::any_io_executor& executor, std::size_t bytes_max);

  /// `bytes` is the size of all unread replies. Any thread may change it.
  void count_unread_replies(const std::atomic<std::uint64_t>& bytes) { unread_ = &bytes; }

  /// Runs the step in a turn, never within this call.
  void post(Queue queue, Step step);
  /// Completes in a turn.
  boost::asio::awaitable<void> turn(Queue queue);
  /// Whether a step waits in Queue::requests.
  bool has_long_requests() const { return !long_turns_.queues[0].empty(); }

  /// Null: the caller would have to wait. A reservation has at most `values_read_max`.
  Reservation try_reserve(std::size_t bytes, Use use);
  /// Completes in a turn. Null: there was no room until the deadline.
  boost::asio::awaitable<Reservation> reserve(std::size_t bytes, Use use,
                                              Clock::time_point deadline);
  /// Counts an unread reply towards the minimum of its reservation's lane, until any thread
  /// destroys the result.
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
    std::shared_ptr<const void> replies = std::make_shared<char>();  // Each further owner is one.
    std::list<Waiter> waiting;
  };
  struct Turns {
    boost::asio::steady_timer pause;
    std::array<std::deque<Step>, 2> queues{};  // Of requests, and of watchers.
    std::size_t last_queue = 0;                // It had the last turn.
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
  std::array<std::size_t, uses> reserved_{};  // In all lanes of each use.
  std::array<Lane, uses * sizes> lanes_;
  std::size_t next_lane_ = 0;  // It gets the next room that several can use.
  bool is_check_due_ = false;
  boost::asio::steady_timer check_;

  boost::asio::thread_pool workers_{3};  // The two longest scans leave one free.
};

}  // namespace kv
