#include "kvserver/cache/scheduler.hpp"

#include <algorithm>
#include <bit>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <numeric>
#include <utility>

namespace kv {
namespace {

namespace asio = boost::asio;

constexpr auto turn_length = std::chrono::milliseconds(1);
constexpr auto long_step_pause_max = std::chrono::milliseconds(3);
constexpr auto check_interval = std::chrono::milliseconds(5);

// Reservations are queued by size class. This is the upper bound of the smallest class.
constexpr std::size_t first_lane_bytes = std::size_t{32} << 10;
// The limit on the bytes reserved for each purpose (Scheduler::Use), such as replies to reads.
// Actual memory use is higher, because reservations do not cover encoding a reply as text. The text
// is typically as large as the reservation, and at worst six times as large.
constexpr std::size_t use_bytes = std::size_t{8} << 20;
// Each lane (reservation queue) may reserve this many bytes regardless of the other lanes. A lane
// that holds nothing may also make one larger reservation.
constexpr std::size_t lane_bytes_min = std::size_t{512} << 10;

// Suspends the coroutine and calls `keep` with a Step that resumes the coroutine.
template <class Keep>
asio::awaitable<void> suspend(Keep keep) {
  return asio::async_initiate<const asio::use_awaitable_t<>&, void()>(
      [keep](auto handler) { keep(Scheduler::Step(std::move(handler))); }, asio::use_awaitable);
}

}  // namespace

Scheduler::Scheduler(const asio::any_io_executor& executor, std::size_t bytes_max)
    : long_turns_{asio::steady_timer(executor)},
      short_turns_{asio::steady_timer(executor)},
      bytes_max_(bytes_max),
      check_(executor) {}

// --- time ---

void Scheduler::post(Queue queue, Step step) {
  Turns& turns = queue == Queue::short_requests ? short_turns_ : long_turns_;
  turns.queues[queue == Queue::watchers ? 1 : 0].push_back(std::move(step));
  if (std::exchange(turns.is_due, true)) return;
  asio::post(turns.pause.get_executor(), [weak = weak_from_this(), &turns] {
    if (const auto self = weak.lock()) self->run_turn(turns);
  });
}

asio::awaitable<void> Scheduler::turn(Queue queue) {
  return suspend([this, queue](Step step) { post(queue, std::move(step)); });
}

void Scheduler::run_turn(Turns& turns) {
  auto& [pause, queues, last_queue, is_due] = turns;
  if (!queues[1 - last_queue].empty()) last_queue = 1 - last_queue;
  std::deque<Step>& steps = queues[last_queue];
  const auto begun = Clock::now();
  Clock::duration taken{};
  for (; !steps.empty() && taken < turn_length; taken = Clock::now() - begun) {
    Step step = std::move(steps.front());
    steps.pop_front();
    std::move(step)();
  }
  is_due = !queues[0].empty() || !queues[1].empty();
  if (!is_due) return;
  const auto next = [weak = weak_from_this(), &turns](const auto&...) {
    if (const auto self = weak.lock()) self->run_turn(turns);
  };
  if (taken < 2 * turn_length) return asio::post(pause.get_executor(), next);
  // Pause after a long step, so that small requests can finish. A small request runs as several
  // handlers on the executor. Without the pause, each handler would wait behind another long step.
  pause.expires_after(std::min<Clock::duration>(taken / 2, long_step_pause_max));
  pause.async_wait(next);
}

// --- memory ---

Scheduler::Reservation Scheduler::try_reserve(std::size_t bytes, Use use) {
  return lane_for(bytes, use).waiting.empty() ? grant(bytes, use) : nullptr;
}

asio::awaitable<Scheduler::Reservation> Scheduler::reserve(std::size_t bytes, Use use,
                                                           Clock::time_point deadline) {
  Reservation granted = try_reserve(bytes, use);
  const auto wait = [&](Step resume) {
    if (granted) return post(queue_for(bytes), std::move(resume));
    lane_for(bytes, use).waiting.push_back({bytes, use, deadline, granted, std::move(resume)});
    check_waiters_soon();
  };
  co_await suspend(wait);
  co_return granted;
}

Scheduler::Lane& Scheduler::lane_for(std::size_t bytes, Use use) {
  const auto size = static_cast<std::size_t>(std::bit_width((bytes - 1) / first_lane_bytes));
  return lanes_[static_cast<std::size_t>(use) * sizes + std::min(size, sizes - 1)];
}

// Reserves `bytes`, or returns null if the caller must wait. The check against `bytes_max_` ignores
// the new reservation's own size. Otherwise small reservations could keep memory use so near
// `bytes_max_` that a large reservation never fits.
Scheduler::Reservation Scheduler::grant(std::size_t bytes, Use use) {
  Lane& lane = lane_for(bytes, use);
  std::size_t& of_use = reserved_[static_cast<std::size_t>(use)];
  const auto is_within_minimum = [bytes](std::size_t held) {
    return held == 0 || held + bytes <= lane_bytes_min;
  };
  if (of_use + bytes > use_bytes && !is_within_minimum(lane.reserved)) return nullptr;
  if (use == Use::read || use == Use::write_reply) {
    const std::uint64_t unread = unread_ != nullptr ? unread_->load() : 0;
    const bool is_full = std::accumulate(reserved_.begin(), reserved_.end(), unread) >= bytes_max_;
    const auto replies = static_cast<std::size_t>(lane.replies.use_count() - 1);
    if (is_full && !is_within_minimum(lane.reserved + replies * bytes)) return nullptr;
  }
  lane.reserved += bytes;
  of_use += bytes;
  return {this, [weak = weak_from_this(), bytes, &lane, &of_use](const void*) {
            const auto self = weak.lock();
            if (!self) return;
            lane.reserved -= bytes;
            of_use -= bytes;
            // Defer admit_waiters() until the request that held this reservation has added its
            // reply to `unread_` (the bytes that clients have yet to read). A direct call would
            // count the reply's memory as free.
            if (self->is_check_due_)
              self->post(Queue::short_requests, [at = self.get()] { at->admit_waiters(); });
          }};
}

void Scheduler::admit_waiters() {
  for (std::size_t stuck = 0; stuck < lanes_.size();
       next_lane_ = (next_lane_ + 1) % lanes_.size()) {
    std::list<Waiter>& waiting = lanes_[next_lane_].waiting;
    Reservation granted =
        waiting.empty() ? nullptr : grant(waiting.front().bytes, waiting.front().use);
    stuck = granted ? 0 : stuck + 1;
    if (!granted) continue;
    waiting.front().granted = std::move(granted);
    post(queue_for(waiting.front().bytes), std::move(waiting.front().resume));
    waiting.pop_front();
  }
}

// Schedules a check of whether the waiting reservations now fit. Polling is needed because sending
// a reply frees memory on an arbitrary thread, without notifying the scheduler.
void Scheduler::check_waiters_soon() {
  if (std::ranges::all_of(lanes_, [](const Lane& lane) { return lane.waiting.empty(); })) return;
  if (std::exchange(is_check_due_, true)) return;
  check_.expires_after(check_interval);
  check_.async_wait([weak = weak_from_this()](const boost::system::error_code&) {
    const auto self = weak.lock();
    if (self) self->check_waiters();
  });
}

void Scheduler::check_waiters() {
  is_check_due_ = false;
  const auto now = Clock::now();
  for (Lane& lane : lanes_) {
    for (auto waiter = lane.waiting.begin(); waiter != lane.waiting.end();) {
      const bool is_late = now >= waiter->deadline;
      if (is_late) post(Queue::short_requests, std::move(waiter->resume));
      waiter = is_late ? lane.waiting.erase(waiter) : std::next(waiter);
    }
  }
  admit_waiters();
  check_waiters_soon();
}

}  // namespace kv
