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

/// Time: long work runs in steps on the executor that also serves Raft. A turn is a millisecond of
/// steps, and everything else on the executor runs between two turns.
///
/// Memory: work reserves the bytes of the values that it holds. Each use has a lane, in which
/// reservations wait in the order of arrival, so that work which waits for Raft keeps no read out.
/// Reads above a mebibyte have a further lane, so that neither size starves the other.
///
/// Used on one executor, and owned by a shared_ptr. A request uses it through its Job.
class Scheduler : public std::enable_shared_from_this<Scheduler> {
 public:
  using Clock = std::chrono::steady_clock;
  using Step = boost::asio::any_completion_handler<void()>;
  /// Holds its bytes until it is destroyed. It may outlive the scheduler.
  using Reservation = std::shared_ptr<const void>;

  /// The queues get turns alternately, so that a thousand watchers do not slow down one list.
  enum class Queue : std::uint8_t { requests, watchers };

  enum class Use : std::uint8_t {
    read,         ///< The values in the reply to a read.
    write_reply,  ///< The values in the reply to a write. They are reserved while it waits for
                  ///< Raft.
    proposal,     ///< A write with a small reply. It does not wait for unread replies.
  };

  /// No reply is reserved while reservations and unread replies together take `bytes_max`.
  Scheduler(const boost::asio::any_io_executor& executor, std::size_t bytes_max);

  /// `bytes` is the size of all unread replies. Any thread may change it.
  void count_unread_replies(const std::atomic<std::uint64_t>& bytes) { unread_ = &bytes; }

  /// Runs the step in a turn, never within this call.
  void post(Queue queue, Step step);
  /// Completes in a turn.
  boost::asio::awaitable<void> turn(Queue queue);

  /// Null: the caller would have to wait.
  Reservation try_reserve(std::size_t bytes, Use use);
  /// Completes in a turn. Null: there was no room until the deadline.
  boost::asio::awaitable<Reservation> reserve(std::size_t bytes, Use use,
                                              Clock::time_point deadline);

  /// For long work that may block. Small reads never wait for these threads.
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
    std::list<Waiter> waiting;
  };

  void run_turn();
  Lane& lane_for(std::size_t bytes, Use use);
  Reservation grant(std::size_t bytes, Use use);
  void admit_waiters();
  void check_waiters_soon();
  void check_waiters();

  std::array<std::deque<Step>, 2> queues_;  // By Queue.
  std::size_t last_queue_ = 0;              // It had the last turn.
  bool is_turn_due_ = false;                // A turn runs, or will run.
  boost::asio::steady_timer pause_;

  const std::size_t bytes_max_;
  const std::atomic<std::uint64_t>* unread_ = nullptr;
  std::array<Lane, 4> lanes_;  // By Use, and then that of large reads.
  std::size_t next_lane_ = 0;  // It gets the next room that several can use.
  bool is_check_due_ = false;
  boost::asio::steady_timer check_;

  boost::asio::thread_pool workers_{2};
};

}  // namespace kv
