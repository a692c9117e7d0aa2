// One request's use of the scheduler.
#pragma once

#include <boost/asio/awaitable.hpp>
#include <cstddef>
#include <functional>
#include <memory>

#include "kvserver/cache/access.hpp"
#include "kvserver/cache/scheduler.hpp"

namespace kv {

/// Every operation whose cost is not bounded takes a job. It costs nothing until it is used, and
/// holds its memory until it is destroyed.
class Job {
 public:
  using Use = Scheduler::Use;

  /// So many bytes of values need neither a reservation nor a turn.
  static constexpr std::size_t small_bytes = std::size_t{16} << 10;

  /// Both outlive its use. The job waits for memory until the deadline of `access`.
  Job(Scheduler& scheduler, Access& access) : scheduler_(scheduler), access_(access) {}
  Job(Job&&) = default;

  /// How many bytes of values it may hold now.
  std::size_t bytes() const { return reservation_ ? reserved_ : small_bytes; }
  /// Waits until it may hold so many, or `values_read_max`, and then for a turn, unless they are
  /// `small_bytes` at most. It gives up another reservation first, so that two jobs never wait for
  /// each other. Throws a Refusal.
  boost::asio::awaitable<void> reserve(std::size_t wanted, Use use);
  /// The same without waiting, and without a turn. False: there is no room now.
  bool try_reserve(std::size_t wanted, Use use);
  /// Exchanges the reservation for one of fewer bytes, if their lane has room.
  void shrink(std::size_t wanted);
  void release() { reservation_.reset(); }
  /// To be held until the client has read the reply; see Scheduler::count_reply(). Null: the job
  /// has no reservation.
  std::shared_ptr<const void> count_reply() {
    return reservation_ ? scheduler_.count_reply(reserved_, use_) : nullptr;
  }

  /// Completes in a turn of short or long work, by bytes().
  boost::asio::awaitable<void> turn() { return scheduler_.turn(Scheduler::queue_for(bytes())); }
  /// Counts bytes that were copied, encoded or decoded. True: wait for a turn() before more.
  [[nodiscard]] bool spend(std::size_t count);

  /// Calls `work` on a thread where it may block.
  boost::asio::awaitable<void> run_on_worker(const std::function<void()>& work);

 private:
  Scheduler& scheduler_;
  Access& access_;
  Scheduler::Reservation reservation_;
  std::size_t reserved_ = 0;  // By `reservation_`, if there is one,
  Use use_ = Use::read;       // and for what.
  std::size_t spent_ = 0;     // Since spend() last returned true.
};

}  // namespace kv
