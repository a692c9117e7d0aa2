#include "kvserver/cache/job.hpp"

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <utility>

#include "kvserver/cache/refusal.hpp"
#include "kvserver/store/command.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;

}  // namespace

asio::awaitable<void> Job::reserve(std::size_t wanted, Use use) {
  if (wanted <= small_bytes) co_return;
  if (try_reserve(wanted, use)) co_return co_await turn();
  const auto deadline = Access::Clock::now() + access_.time_left();
  reservation_ = co_await scheduler_.reserve(reserved_, use, deadline);
  if (reservation_) co_return;
  throw Refusal(Refusal::Cause::crowded, "too many large requests or unread replies are under way");
}

bool Job::try_reserve(std::size_t wanted, Use use) {
  wanted = std::min(wanted, values_read_max);
  if (wanted <= (use == use_ ? bytes() : small_bytes)) return true;
  release();
  reserved_ = wanted;
  use_ = use;
  reservation_ = scheduler_.try_reserve(wanted, use);
  return reservation_ != nullptr;
}

void Job::shrink(std::size_t wanted) {
  if (wanted <= small_bytes) return release();
  if (wanted >= bytes()) return;
  if (Scheduler::Reservation smaller = scheduler_.try_reserve(wanted, use_)) {
    reservation_ = std::move(smaller);
    reserved_ = wanted;
  }
}

bool Job::spend(std::size_t count) {
  spent_ += count;
  if (spent_ < Scheduler::step_bytes) return false;
  spent_ = 0;
  return true;
}

asio::awaitable<void> Job::run_on_worker(const std::function<void()>& work) {
  const auto run = [&work]() -> asio::awaitable<void> {
    work();
    co_return;
  };
  co_await asio::co_spawn(scheduler_.workers(), run, asio::use_awaitable);
}

}  // namespace kv
