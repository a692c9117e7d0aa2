// The handle through which one request gets time slices and memory from the Scheduler.
#pragma once

#include <boost/asio/awaitable.hpp>
#include <cstddef>
#include <functional>
#include <memory>

#include "kvserver/cache/access.hpp"
#include "kvserver/cache/scheduler.hpp"

namespace kv {

/// One request's handle to the Scheduler. Every operation of unbounded cost takes a Job. An unused
/// Job costs nothing, and destroying a Job releases its reserved memory.
class Job {
 public:
  using Use = Scheduler::Use;

  /// Work on up to this many bytes of values bypasses the scheduler.
  static constexpr std::size_t small_bytes = std::size_t{16} << 10;

  /// `scheduler` and `access` must stay alive while the job is in use. The deadline of `access`
  /// limits how long the job waits for memory.
  Job(Scheduler& scheduler, Access& access) : scheduler_(scheduler), access_(access) {}
  Job(Job&&) = default;

  /// Returns how many bytes of values the job may hold now.
  std::size_t bytes() const { return reservation_ ? reserved_ : small_bytes; }
  /// Reserves `wanted` bytes (at most `values_read_max`), waiting first for the memory and then for
  /// a time slice. Does nothing if `wanted` <= `small_bytes`. Releases any earlier reservation
  /// before waiting for memory, so that two jobs cannot deadlock. Throws a Refusal at the deadline.
  boost::asio::awaitable<void> reserve(std::size_t wanted, Use use);
  /// Like reserve(), but never waits. Returns false if the memory is not available now.
  bool try_reserve(std::size_t wanted, Use use);
  /// Replaces the reservation with a smaller one of `wanted` bytes. Keeps the old reservation if
  /// the new one would have to wait. If `wanted` <= `small_bytes`, just releases the reservation.
  void shrink(std::size_t wanted);
  void release() { reservation_.reset(); }
  /// Returns a token that makes the scheduler count the reply's memory as in use. Hold it until the
  /// client has read the reply. Returns null if the job has no reservation.
  std::shared_ptr<const void> count_reply() {
    return reservation_ ? scheduler_.count_reply(reserved_, use_) : nullptr;
  }

  /// Waits for a time slice. bytes() decides whether the job queues as short or as long work.
  boost::asio::awaitable<void> turn() { return scheduler_.turn(Scheduler::queue_for(bytes())); }
  /// Adds `count` bytes of copying, encoding or decoding to the job's work. Returns true if the
  /// caller must now yield by awaiting turn().
  [[nodiscard]] bool spend(std::size_t count);

  /// Calls `work` on a thread where it may block.
  boost::asio::awaitable<void> run_on_worker(const std::function<void()>& work);

 private:
  Scheduler& scheduler_;
  Access& access_;
  Scheduler::Reservation reservation_;
  std::size_t reserved_ = 0;  // The size of `reservation_`, if there is one.
  Use use_ = Use::read;       // The purpose of `reservation_`.
  std::size_t spent_ = 0;     // The bytes counted since spend() last returned true.
};

}  // namespace kv
