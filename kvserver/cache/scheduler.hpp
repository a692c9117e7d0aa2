// Schedules CPU time and memory for expensive work, such as large requests and backlogs, so that it
// does not delay Raft or small requests.
#pragma once

#include <array>
#include <atomic>
#include <boost/asio/any_completion_handler.hpp>
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>

#include "kvserver/cache/thread_pool.hpp"

namespace kv {

/// Shares CPU time and memory among expensive requests and watchers.
///
/// Time: their work runs in steps on the executor that also serves Raft. The steps run in time
/// slices (turns) of one millisecond, and the executor's other handlers run between the slices.
/// Short requests (see queue_for()) get separate slices, so they do not queue behind long ones.
///
/// Memory: a request reserves the bytes of the values that it holds. Reservations wait in FIFO
/// queues called lanes, one for each purpose (Use) and power-of-two size. The lanes share the
/// memory limits, but each lane is guaranteed a minimum, so that none starves.
///
/// A Scheduler must be owned by a shared_ptr and used on one executor. Requests access it through
/// the class Job.
class Scheduler : public std::enable_shared_from_this<Scheduler> {
 public:
  using Clock = std::chrono::steady_clock;
  using Step = boost::asio::any_completion_handler<void()>;
  /// A handle that releases the reserved bytes when destroyed. It may outlive the scheduler.
  using Reservation = std::shared_ptr<const void>;

  /// Processing this many bytes takes about a millisecond.
  static constexpr std::size_t step_bytes = std::size_t{256} << 10;

  /// Time slices alternate between long requests and watchers, so that a thousand watchers do not
  /// slow down one list request.
  enum class Queue : std::uint8_t { requests, watchers, short_requests };
  /// Work counts as short if it processes at most twice `step_bytes`.
  static Queue queue_for(std::size_t bytes) {
    return bytes <= 2 * step_bytes ? Queue::short_requests : Queue::requests;
  }

  enum class Use : std::uint8_t {
    read,         ///< The values in the reply to a read.
    write_reply,  ///< The values in a write's reply, reserved while the write is replicated.
    /// A write with a small reply. Its reservation is granted even if unread replies have reached
    /// the memory limit.
    proposal,
    scan,  ///< A read with a small reply. It reserves the bytes that it scans, to limit the load.
  };

  /// `bytes_max` limits the total size of reservations and unread replies. At that limit, each lane
  /// of Use::read and Use::write_reply may still reserve its guaranteed minimum, but no more.
  Scheduler(const boost::asio::any_io_executor& executor, std::size_t bytes_max);

  /// Registers the counter that holds the total size of the replies not yet read by clients. Any
  /// thread may update the counter.
  void count_unread_replies(const std::atomic<std::uint64_t>& bytes) { unread_ = &bytes; }

  /// Queues `step` to run in a later time slice. It never runs inline.
  void post(Queue queue, Step step);
  /// Suspends the calling coroutine until the scheduler gives `queue` a time slice to run it.
  boost::asio::awaitable<void> turn(Queue queue);
  /// Whether any long-running request is waiting for a time slice.
  bool has_long_requests() const { return !long_turns_.queues[0].empty(); }

  /// Reserves `bytes` without waiting, or returns null if they are not available. `bytes` must not
  /// exceed `values_read_max`.
  Reservation try_reserve(std::size_t bytes, Use use);
  /// Waits until `bytes` are reserved, then resumes the caller in a time slice. Returns null if the
  /// deadline passes first.
  boost::asio::awaitable<Reservation> reserve(std::size_t bytes, Use use,
                                              Clock::time_point deadline);
  /// Returns a token that the caller holds until the client has read a reply. While the token
  /// exists, the reply counts against the guaranteed memory of its lane (the reservation queue for
  /// `bytes` and `use`). Any thread may destroy the token.
  std::shared_ptr<const void> count_reply(std::size_t bytes, Use use) {
    return lane_for(bytes, use).replies;
  }

  /// Returns the thread pool for work that may block. Small reads do not use this pool.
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
    // Counts unread replies through its use_count(): each unread reply holds a copy of this
    // pointer.
    std::shared_ptr<const void> replies = std::make_shared<char>();
    std::list<Waiter> waiting;
  };
  struct Turns {
    boost::asio::steady_timer pause;
    std::array<std::deque<Step>, 2> queues{};  // [0] holds requests, [1] watchers.
    std::size_t last_queue = 0;                // The queue that had the last time slice.
    bool is_due = false;                       // A time slice is running or scheduled.
  };

  static constexpr std::size_t uses = 4;
  // The number of size classes of reservations: up to 32 KiB, 64 KiB, and so on to 4 MiB.
  static constexpr std::size_t sizes = 8;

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

  // Three threads, so that one remains free when two maximum-size scans run. The limit on
  // reservations allows no third scan of that size.
  ThreadPool workers_{3};
};

}  // namespace kv
