// The eviction policy. It ranks keys by their use as recorded in the log.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include <libraft/ordered_map.hpp>
#include "kvserver/store/ghosts.hpp"
#include "kvserver/store/records.hpp"
#include "kvserver/store/rules.hpp"
#include "kvserver/store/segments.hpp"

namespace kv {

/// Chooses the keys to evict, using two LRU queues. A new key enters `probation`. Each further use
/// moves it to the end of `proven`. An adaptive factor, `patience`, decides which queue's head is
/// evicted. At 2, for example, a key may stay idle twice as long in `proven` as in `probation`.
///
/// During a scan (a burst of new keys that are rarely reused), keys are evicted from `probation`
/// regardless of idle time.
///
/// An evicted key leaves its hash behind, called a ghost. If that key is written again, `patience`
/// shifts in favour of the queue from which it was evicted.
///
/// A queue has packed keys in its segments, and loose keys in records of their own. Loose keys are
/// queued once the data is near its size limit. Those last used before that are in neither queue.
/// They are evicted first, in order of expiry.
///
/// All state is in the machine's map and its State. That state and the policy's constants are part
/// of the storage format.
class EvictionOrder {
 public:
  /// The size assumed for a key that was queued in cluster version 2, which did not store sizes. A
  /// tiny key costs about this much.
  static constexpr std::uint64_t unknown_cost = 256;

  /// A key proposed for eviction. The caller keeps the key if its rules protect that deadline.
  struct Candidate {
    Bytes key;
    LogTime expires;
    std::optional<Queue> queue;  ///< Absent if the key is in no queue.
    /// Of a packed key, which has already been cut out of its segment.
    std::optional<std::size_t> packed_value_bytes{};
  };

  /// Yields the keys to evict while one log entry is being applied. Keys used by that log entry are
  /// skipped. Before calling next() again, the caller must remove the previous candidate, or mark a
  /// loose one as used.
  class Candidates {
   public:
    /// A key that is in neither queue is a candidate only if it expires at `earliest` or later.
    Candidates(EvictionOrder& order, LogTime earliest) : order_(order), earliest_(earliest) {}

    /// Returns the next key to evict. Returns nothing if there is none, or if the limit on records
    /// examined per log entry has been reached.
    std::optional<Candidate> next();
    /// After next() has returned nothing, tells whether evictable keys may still remain. If so, the
    /// search can continue when a later log entry is applied.
    bool are_left() const { return are_left_; }
    /// Makes next() go straight to the eviction queues. Normally it first searches for keys that
    /// are in neither queue.
    void skip_sweep() { skips_sweep_ = true; }

   private:
    struct Head {
      Index used;
      Candidate candidate;
    };

    /// The least recently used key of a queue.
    struct Oldest {
      Index used;
      bool is_packed;
    };

    std::optional<Candidate> sweep();
    const Head* loose_head_of(Queue queue);
    std::optional<Oldest> oldest_of(Queue queue);
    Candidate take(Queue queue, bool is_packed);

    EvictionOrder& order_;
    const LogTime earliest_;
    // The first loose keys of each queue. They are read ahead, because each seek on disk is
    // expensive.
    std::array<std::deque<Head>, 2> heads_;
    bool are_left_ = false;
    bool skips_sweep_ = false;
    std::size_t swept_ = 0;
  };

  /// The arguments must outlive this object.
  EvictionOrder(raft::OrderedMap& map, State& state, const Rules& rules, Segments& segments)
      : map_(map), state_(state), rules_(rules), segments_(segments) {}

  /// Call it before all else, and when the map has other content.
  void use(std::unique_ptr<Ghosts> ghosts) { ghosts_ = std::move(ghosts); }
  /// Stages what is kept in memory.
  void save() { ghosts_->save(); }

  /// Whether reads count as uses, and loose keys are queued.
  bool is_kept() const { return rules_.keeps_order && (queued() != 0 || state_.is_near_limit()); }

  /// The queue for a new key: `probation`, or `proven` if the key was evicted recently.
  Queue queue_for_new(BytesView key, std::uint64_t cost);
  /// Records that a key is about to enter a queue. `left` is the one that it has left for that.
  void note_use(std::uint64_t cost, std::optional<Queue> left);

  /// Removes a loose key from its eviction queue. Returns that queue, or nothing if the key was not
  /// queued. `record` identifies the key's deadline record (its entry in the expiry index). That
  /// record still names the queue, so the caller must erase or rewrite it afterwards.
  std::optional<Queue> leave(BytesView record);
  /// Appends a loose key that is in neither queue. Returns the value to store in the key's deadline
  /// record.
  Bytes enter(const Deadline& key, std::uint64_t cost, Queue queue);
  /// Returns the key's size (State::cost_of()) as stored in its deadline record `value`. Returns 0
  /// if the key is in no queue or was queued in cluster version 2.
  static std::uint64_t cost_in(BytesView value);
  /// Records that a loose key was written while the eviction queues were not maintained (see
  /// is_kept()). Such a key is in neither queue.
  void note_unqueued();
  void note_evicted(const Candidate& victim);

 private:
  std::uint64_t queued() const {
    return state_.order.queued[probation] + state_.order.queued[proven];
  }
  /// Returns how much a key of `cost` bytes counts towards detecting a scan (a burst of new keys
  /// that are rarely reused). Cluster version 2 counts keys; later versions count bytes.
  std::uint64_t weight_of(std::uint64_t cost) const { return rules_.weighs_keys ? cost : 1; }
  std::uint64_t probation_weight() const;
  std::uint64_t total_weight() const;

  void note_reuse(std::uint64_t cost);
  bool is_scanning() const;
  void set_sweep(OrderState::Sweep sweep, BytesView after = {});

  raft::OrderedMap& map_;
  State& state_;
  const Rules& rules_;
  Segments& segments_;
  std::unique_ptr<Ghosts> ghosts_;
};

}  // namespace kv
