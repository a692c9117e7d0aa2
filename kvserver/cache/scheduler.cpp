#include "kvserver/cache/scheduler.hpp"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <utility>

namespace kv {
namespace {

namespace asio = boost::asio;

constexpr auto turn_length = std::chrono::milliseconds(1);
constexpr auto check_interval = std::chrono::milliseconds(5);

constexpr std::size_t first_lane_bytes_max = std::size_t{1} << 20;  // Of one reservation.
// Of all reservations in a lane. Their text takes as much again, and six times as much at worst.
constexpr std::size_t lane_bytes = std::size_t{8} << 20;

// Completes when the step that `keep` receives is run.
template <class Keep>
asio::awaitable<void> suspend(Keep keep) {
  return asio::async_initiate<const asio::use_awaitable_t<>&, void()>(
      [keep](auto handler) { keep(Scheduler::Step(std::move(handler))); }, asio::use_awaitable);
}

}  // namespace

Scheduler::Scheduler(const asio::any_io_executor& executor, std::size_t bytes_max)
    : pause_(executor), bytes_max_(bytes_max), check_(executor) {}

// --- time ---

void Scheduler::post(Queue queue, Step step) {
  queues_[static_cast<std::size_t>(queue)].push_back(std::move(step));
  if (std::exchange(is_turn_due_, true)) return;
  asio::post(pause_.get_executor(), [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->run_turn();
  });
}

asio::awaitable<void> Scheduler::turn(Queue queue) {
  return suspend([this, queue](Step step) { post(queue, std::move(step)); });
}

void Scheduler::run_turn() {
  if (!queues_[1 - last_queue_].empty()) last_queue_ = 1 - last_queue_;
  std::deque<Step>& steps = queues_[last_queue_];
  const auto begun = Clock::now();
  Clock::duration taken{};
  for (; !steps.empty() && taken < turn_length; taken = Clock::now() - begun) {
    Step step = std::move(steps.front());
    steps.pop_front();
    std::move(step)();
  }
  is_turn_due_ = !queues_[0].empty() || !queues_[1].empty();
  if (!is_turn_due_) return;
  const auto next = [weak = weak_from_this()](const auto&...) {
    if (const auto self = weak.lock()) self->run_turn();
  };
  if (taken < 2 * turn_length) return asio::post(pause_.get_executor(), next);
  // A small request takes several handlers. Without a pause, each would wait for one long step.
  pause_.expires_after(turn_length);
  pause_.async_wait(next);
}

// --- memory ---

Scheduler::Reservation Scheduler::try_reserve(std::size_t bytes, Use use) {
  return lane_for(bytes, use).waiting.empty() ? grant(bytes, use) : nullptr;
}

asio::awaitable<Scheduler::Reservation> Scheduler::reserve(std::size_t bytes, Use use,
                                                           Clock::time_point deadline) {
  Reservation granted = try_reserve(bytes, use);
  const auto wait = [&](Step resume) {
    if (granted) return post(Queue::requests, std::move(resume));
    lane_for(bytes, use).waiting.push_back({bytes, use, deadline, granted, std::move(resume)});
    check_waiters_soon();
  };
  co_await suspend(wait);
  co_return granted;
}

Scheduler::Lane& Scheduler::lane_for(std::size_t bytes, Use use) {
  const bool is_large_read = use == Use::read && bytes > first_lane_bytes_max;
  return is_large_read ? lanes_.back() : lanes_[static_cast<std::size_t>(use)];
}

// The total may exceed its limit by one reservation. Otherwise small ones could keep it so near the
// limit that a large one never fits.
Scheduler::Reservation Scheduler::grant(std::size_t bytes, Use use) {
  Lane& lane = lane_for(bytes, use);
  std::uint64_t total = unread_ != nullptr ? unread_->load() : 0;
  for (const Lane& each : lanes_) total += each.reserved;
  if (use != Use::proposal && total >= bytes_max_) return nullptr;
  if (lane.reserved + bytes > lane_bytes) return nullptr;
  lane.reserved += bytes;
  return {this, [weak = weak_from_this(), bytes, use](const void*) {
            const auto self = weak.lock();
            if (!self) return;
            self->lane_for(bytes, use).reserved -= bytes;
            // In a step, since the reply of the work that has just ended is not counted yet.
            if (self->is_check_due_)
              self->post(Queue::requests, [at = self.get()] { at->admit_waiters(); });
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
    post(Queue::requests, std::move(waiting.front().resume));
    waiting.pop_front();
  }
}

// No event tells that a client has read its reply, since that happens on any thread.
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
      if (is_late) post(Queue::requests, std::move(waiter->resume));
      waiter = is_late ? lane.waiting.erase(waiter) : std::next(waiter);
    }
  }
  admit_waiters();
  check_waiters_soon();
}

}  // namespace kv
