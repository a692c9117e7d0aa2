// Chooses which keys to evict. Keys wait in two LRU queues: `probation` for new keys, and `proven`
// for reused ones. Loose keys are stored in the ordered map as these records (map key -> value):
//
// "q" place key -> expires:u64
//     A key in a queue.
// "e" deadline key -> (place cost:u32?)?
//     A key's expiry record (see records.cpp). `place` is present if the key is queued. `cost`, the
//     item's size in bytes, is present if the key was queued in cluster version 3 or later.
// "h" -> key
//     The cursor of sweep(): the map key of the last "e" record that it has visited.
//
// place := queue:u8 used:u64, where `used` is the index of the last log entry that used the key.
//
// `used` is big-endian, so that a queue sorts by it; other numbers are little-endian.
#include "kvserver/store/eviction_order.hpp"

#include <algorithm>
#include <boost/endian/conversion.hpp>
#include <utility>

#include <libraft/bytes.hpp>

namespace kv {
namespace {

constexpr BytesView queue_prefix = "q";
constexpr BytesView sweep_key = "h";
constexpr std::size_t place_bytes = 9;

constexpr std::size_t heads_read_ahead = 4;
// sweep() looks for keys that are in no eviction queue. To limit its work per log entry, it pauses
// after skipping this many keys that are already queued.
constexpr std::size_t swept_max = 1024;

// `patience` is how many times longer a key may stay idle in the `proven` queue (reused keys) than
// in the `probation` queue (new keys). A value of 1 gives plain LRU. It is a fixed-point number
// with 32 fractional bits, between 0.5 and 16. queue_for_new() adapts it to the workload; a larger
// `patience_step` makes it adapt faster.
constexpr std::uint64_t patience_min = std::uint64_t{1} << 31;
constexpr std::uint64_t patience_max = 32 * patience_min;
constexpr std::uint64_t patience_step = 64;

// A scan is a burst of new keys that are rarely reused. To keep it from displacing reused keys,
// eviction prefers the `probation` queue while all of these hold:
// - The burst exceeds 1/8 of all keys (`scan_share`).
// - Fewer than 1 in 8 of the new keys are reused (`new_keys_per_reuse`).
// - `probation` holds over 1/10 of all keys (`probation_share_min`).
// Each key counts with its weight_of().
constexpr std::uint64_t scan_share = 8;
constexpr std::uint64_t new_keys_per_reuse = 8;
constexpr std::uint64_t probation_share_min = 10;

Bytes place_of(Queue queue, std::uint64_t used) {
  Bytes place(1, static_cast<char>(queue));
  raft::util::Writer(place).u64(boost::endian::endian_reverse(used));
  return place;
}

Bytes queue_key(BytesView place, BytesView key) {
  return Bytes(queue_prefix).append(place).append(key);
}

}  // namespace

std::optional<Queue> EvictionOrder::leave(BytesView record) {
  if (queued() == 0) return std::nullopt;
  const BytesView value = map_.find(record).value_or(BytesView());
  if (value.size() < place_bytes) return std::nullopt;
  const Queue queue = value.front() == probation ? probation : proven;
  const Bytes in_queue = queue_key(value.substr(0, place_bytes), read_deadline(record).key);
  if (rules_.weighs_keys)
    state_.order.queued_bytes[queue] -= value.size() > place_bytes ? cost_in(value) : unknown_cost;
  map_.erase(in_queue);
  --state_.order.queued[queue];
  return queue;
}

std::uint64_t EvictionOrder::cost_in(BytesView value) {
  return value.size() > place_bytes ? raft::util::Reader(value.substr(place_bytes)).u32() : 0;
}

Queue EvictionOrder::queue_for_new(BytesView key, std::uint64_t cost) {
  OrderState& order = state_.order;
  const std::optional<Ghosts::Return> ghost = ghosts_->take(key);
  if (!ghost) {
    const std::uint64_t run_max = 2 * (total_weight() / scan_share + weight_of(cost));
    order.unused_run = std::min(order.unused_run + weight_of(cost), run_max);
    return probation;
  }
  // This key was evicted recently and is being written again. Make the queue that evicted it keep
  // keys longer: a higher `patience` favours `proven`, and a lower one favours `probation`.
  //
  // A queue that evicts more keys also sees more of them return. To cancel that bias, scale the
  // step by the other queue's share of the recent evictions. `patience` then settles where keys
  // evicted from either queue are equally likely to return.
  const std::uint64_t step = order.patience * (ghost->of_other_queue + 1) / (ghost->all + 1) /
                             std::max<std::uint64_t>(state_.expiring / patience_step, 4);
  if (ghost->lost_by == proven) {
    order.patience = std::min(order.patience + step, patience_max);
  } else {
    order.patience = std::max(order.patience - step, patience_min);
    note_reuse(cost);
  }
  return proven;
}

void EvictionOrder::note_use(std::uint64_t cost, std::optional<Queue> left) {
  if (left == probation) note_reuse(cost);
}

Bytes EvictionOrder::enter(const Deadline& key, std::uint64_t cost, Queue queue) {
  Bytes place = place_of(queue, state_.applied.value);
  const Bytes in_queue = queue_key(place, key.key);
  Bytes expires;
  raft::util::Writer(expires).u64(nanoseconds(key.at));
  map_.put(in_queue, expires).value();
  ++state_.order.queued[queue];
  if (rules_.weighs_keys) {
    raft::util::Writer(place).u32(static_cast<std::uint32_t>(cost));
    state_.order.queued_bytes[queue] += cost_in(place);
  }
  return place;
}

void EvictionOrder::note_reuse(std::uint64_t cost) {
  std::uint64_t& run = state_.order.unused_run;
  run -= std::min(run, new_keys_per_reuse * weight_of(cost));
}

std::uint64_t EvictionOrder::probation_weight() const {
  return (rules_.weighs_keys ? state_.order.queued_bytes : state_.order.queued)[probation];
}

std::uint64_t EvictionOrder::total_weight() const {
  const auto& bytes = state_.order.queued_bytes;
  return rules_.weighs_keys ? bytes[probation] + bytes[proven] : state_.expiring;
}

bool EvictionOrder::is_scanning() const {
  return state_.order.unused_run > total_weight() / scan_share &&
         probation_weight() > total_weight() / probation_share_min;
}

void EvictionOrder::note_evicted(const Candidate& victim) {
  ghosts_->add(victim.key, victim.queue.value_or(probation));
}

void EvictionOrder::note_unqueued() { set_sweep(OrderState::not_begun); }

void EvictionOrder::set_sweep(OrderState::Sweep sweep, BytesView after) {
  const std::uint64_t before = std::exchange(state_.order.sweep, sweep);
  if (sweep == OrderState::under_way) {
    map_.put(sweep_key, after).value();
  } else if (before == OrderState::under_way) {
    map_.erase(sweep_key);
  }
}

std::optional<EvictionOrder::Candidate> EvictionOrder::Candidates::next() {
  const State& state = order_.state_;
  if (state.order.sweep != OrderState::finished && !skips_sweep_) {
    if (auto unqueued = sweep()) return unqueued;
    are_left_ = state.order.sweep != OrderState::finished;
    if (are_left_) return std::nullopt;
  }
  const std::optional<Oldest> fresh = oldest_of(probation);
  const std::optional<Oldest> used = oldest_of(proven);
  if (fresh && used && !order_.is_scanning()) {
    // Evict from `proven` if its head has been idle more than `patience` times as long as the head
    // of `probation`. Idle time is measured in log entries.
    //
    // `patience` is fixed-point with 32 fractional bits. Only 8 are kept, so that the product fits
    // in 64 bits. `idle` is shifted to the same scale.
    const std::uint64_t idle = (state.applied.value - used->used.value) << 8;
    const std::uint64_t allowed =
        (state.applied.value - fresh->used.value) * (state.order.patience >> 24);
    if (idle > allowed) return take(proven, used->is_packed);
  }
  if (fresh) return take(probation, fresh->is_packed);
  if (used) return take(proven, used->is_packed);
  are_left_ =
      order_.queued() != 0 || state.segments.keys != 0 || state.order.sweep != OrderState::finished;
  return std::nullopt;
}

std::optional<EvictionOrder::Candidates::Oldest> EvictionOrder::Candidates::oldest_of(Queue queue) {
  const Head* const loose = loose_head_of(queue);
  const std::optional<Segments::Use> packed = order_.segments_.front(queue);
  const Index limit = loose != nullptr ? loose->used : order_.state_.applied;
  if (packed && packed->used < limit) return Oldest{packed->used, true};
  if (loose != nullptr) return Oldest{loose->used, false};
  return std::nullopt;
}

EvictionOrder::Candidate EvictionOrder::Candidates::take(Queue queue, bool is_packed) {
  if (is_packed) {
    const Segments::Use use = order_.segments_.front(queue).value_or(Segments::Use());
    Candidate candidate{Bytes(use.key), use.expires, queue, use.value_bytes};
    order_.segments_.pop_front(queue);
    return candidate;
  }
  Head head = std::move(heads_[queue].front());
  heads_[queue].pop_front();
  order_.state_.order.heads[queue] = head.used.value;
  return std::move(head.candidate);
}

// Returns the next evictable key that is in neither eviction queue, because it was written while
// queuing was off (see is_kept()). One pass over the expiry records finds all such keys: while
// queuing is on, writes create no more of them.
std::optional<EvictionOrder::Candidate> EvictionOrder::Candidates::sweep() {
  Bytes after = deadline_key(earliest_, {});
  if (order_.state_.order.sweep == OrderState::under_way) {
    after = std::max(after, Bytes(order_.map_.find(sweep_key).value_or(BytesView())));
  }
  std::optional<Candidate> found;
  Bytes last;
  bool is_at_end = true;
  order_.map_.walk({deadline_prefix, after}, [&](BytesView record, BytesView place) {
    last = record;
    if (place.empty()) {
      const Deadline deadline = read_deadline(record);
      found = Candidate{Bytes(deadline.key), deadline.at, std::nullopt};
    }
    is_at_end = !found && ++swept_ < swept_max;
    return is_at_end;
  });
  order_.set_sweep(is_at_end ? OrderState::finished : OrderState::under_way, last);
  return found;
}

const EvictionOrder::Candidates::Head* EvictionOrder::Candidates::loose_head_of(Queue queue) {
  std::deque<Head>& heads = heads_[queue];
  const State& state = order_.state_;
  if (heads.empty() && state.order.queued[queue] != 0) {
    // Seek to the queue's last known head, to avoid scanning the tombstones that precede it.
    const Bytes from = queue_key(place_of(queue, state.order.heads[queue]), {});
    const BytesView prefix = BytesView(from).substr(0, queue_prefix.size() + 1);
    order_.map_.walk({prefix, from}, [&](BytesView record, BytesView value) {
      raft::util::Reader in(record.substr(prefix.size()));
      const Index used{boost::endian::endian_reverse(in.u64())};
      // Each renewal leaves a tombstone, also in a queue that loses no key for a long time.
      if (heads.empty() && order_.rules_.notes_heads) order_.state_.order.heads[queue] = used.value;
      if (used == state.applied) return false;
      const raft::Duration expires(static_cast<std::int64_t>(raft::util::Reader(value).u64()));
      heads.push_back({used, {Bytes(in.take(in.remaining())), {expires}, queue}});
      return heads.size() < heads_read_ahead;
    });
  }
  return heads.empty() ? nullptr : &heads.front();
}

}  // namespace kv
