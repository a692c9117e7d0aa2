#include "core/read_queue.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "util/assert.hpp"

namespace raft::core {
namespace {

/// Below this round trip, more rounds would cost more processor time than they save waiting.
constexpr Duration far_round_trip = std::chrono::milliseconds(4);
constexpr int rounds_per_trip = 16;

}  // namespace

std::uint64_t ReadQueue::join(std::uint64_t fresh) {
  if (!waiting_) waiting_ = fresh;
  return *waiting_;
}

std::optional<ReadQueue::Round> ReadQueue::under_way() const {
  return under_way_.empty() ? std::nullopt : std::optional(under_way_.front());
}

bool ReadQueue::may_begin(Instant now) const {
  if (under_way_.empty()) return true;
  if (!round_trip_ || *round_trip_ < far_round_trip) return false;
  return std::ssize(under_way_) < 2 * rounds_per_trip &&
         now - under_way_.back().begun >= *round_trip_ / rounds_per_trip;
}

void ReadQueue::begin(Index commit, Instant now) {
  RAFT_ASSERT(may_begin(now));
  ++newest_.value;
  under_way_.push_back({newest_, commit, now, std::exchange(waiting_, std::nullopt)});
}

ReadQueue::Round ReadQueue::confirm(std::optional<Instant> now) {
  RAFT_ASSERT(!under_way_.empty());
  const Round round = under_way_.front();
  under_way_.erase(under_way_.begin());
  const Duration took = now.value_or(round.begun) - round.begun;
  const Duration known = round_trip_.value_or(took);
  round_trip_ = std::min(took, known + (took - known) / 64);
  return round;
}

std::vector<std::uint64_t> ReadQueue::abandon() {
  std::vector<std::uint64_t> tickets;
  for (const Round& round : std::exchange(under_way_, {})) {
    if (round.ticket) tickets.push_back(*round.ticket);
  }
  if (waiting_) tickets.push_back(*waiting_);
  waiting_.reset();
  return tickets;
}

}  // namespace raft::core
