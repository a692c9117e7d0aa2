// The eviction policy from cluster version 2 on. It ranks keys by their use as recorded in the log.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <optional>

#include <libraft/ordered_map.hpp>
#include "kvserver/store/records.hpp"
#include "kvserver/store/rules.hpp"

namespace kv {

/// Chooses the keys to evict, using two LRU queues. A new key enters `probation`. Each further use
/// moves it to the end of `proven`. An adaptive factor, `patience`, decides which queue's head is
/// evicted. At 2, for example, a key may stay idle twice as long in `proven` as in `probation`.
///
/// During a scan (a burst of new keys that are rarely reused), keys are evicted from `probation`
/// regardless of idle time. A scan's size is measured in keys in cluster version 2, and in bytes
/// (State::cost_of()) from version 3 on.
///
/// An evicted key leaves its hash behind, called a ghost. If that key is written again, `patience`
/// shifts in favour of the queue from which it was evicted.
///
/// Queuing starts once the cluster is at version 2 or later and the data is near its size limit.
/// Keys last used before that are in neither queue. They are evicted first, in order of expiry.
///
/// All state is in the machine's map and its State. That state and the policy's constants are part
/// of the storage format.
class EvictionOrder {
 public:
  enum Queue : std::uint8_t { probation, proven };

  /// A key proposed for eviction. The caller keeps the key if its rules protect that deadline.
  struct Candidate {
    Bytes key;
    LogTime expires;
    std::optional<Queue> queue;  ///< Absent if the key is in no queue.
  };

  /// Yields the keys to evict while one log entry is being applied. Keys used by that log entry are
  /// skipped. Before calling next() again, the caller must remove the previous candidate from the
  /// eviction order or mark it as used.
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

    std::optional<Candidate> sweep();
    const Head* head_of(Queue queue);

    EvictionOrder& order_;
    const LogTime earliest_;
    // The first keys of each queue. They are read ahead, because each seek on disk is expensive.
    std::array<std::deque<Head>, 2> heads_;
    bool are_left_ = false;
    bool skips_sweep_ = false;
    std::size_t swept_ = 0;
  };

  /// The arguments must outlive this object.
  EvictionOrder(raft::OrderedMap& map, State& state, const Rules& rules)
      : map_(map), state_(state), rules_(rules) {}

  /// Whether the eviction queues are maintained, so that a key is queued when it is used.
  bool is_kept() const { return rules_.evicts_by_use && (queued() != 0 || state_.is_near_limit()); }

  /// Removes a key from its eviction queue. Returns that queue, or nothing if the key was not
  /// queued. `record` identifies the key's deadline record (its entry in the expiry index). That
  /// record still names the queue, so the caller must erase or rewrite it afterwards.
  std::optional<Queue> leave(BytesView record);
  /// Appends a new key to `probation`, or to `proven` if the key was evicted recently. Returns the
  /// value to store in the key's deadline record (its entry in the expiry index).
  Bytes enter_new(const Deadline& key, std::uint64_t cost);
  /// Like enter_new(), but appends a reused key to `proven`. The key must be in neither queue.
  /// `from` is the queue that leave() just removed it from, if any.
  Bytes enter_used(const Deadline& key, std::uint64_t cost, std::optional<Queue> from);
  /// Returns the key's size (State::cost_of()) as stored in its deadline record `value`. Returns 0
  /// if the key is in no queue or was queued in cluster version 2.
  static std::uint64_t cost_in(BytesView value);
  /// Like cost_in(), but returns a small default size instead of 0 if `value` stores no size. Used
  /// since cluster version 3.
  static std::uint64_t weight_in(BytesView value);
  /// Converts the eviction counters from numbers of keys to bytes, assuming a default size for each
  /// key. Called on the upgrade to cluster version 3.
  void begin_to_weigh();
  /// Records that an evictable key was written while the eviction queues were not maintained (see
  /// is_kept()). Such a key is in neither queue.
  void note_unqueued();
  void note_evicted(const Candidate& victim);

 private:
  /// Describes a key that is written again after its eviction. Used to tune which queue is evicted
  /// from first. Evicted keys are remembered in a hash table, and the two counts describe this
  /// key's bucket, which serves as a sample of the recent evictions.
  struct Return {
    Queue lost_by;                 ///< The queue from which the key was evicted.
    std::uint64_t of_other_queue;  ///< How many keys in its bucket came from the other queue.
    std::uint64_t all;             ///< How many keys its bucket holds.
  };

  std::uint64_t queued() const {
    return state_.order.queued[probation] + state_.order.queued[proven];
  }
  /// Returns how much a key of `cost` bytes counts towards detecting a scan (a burst of new keys
  /// that are rarely reused). Cluster version 2 counts keys; later versions count bytes.
  std::uint64_t weight_of(std::uint64_t cost) const { return rules_.weighs_keys ? cost : 1; }
  std::uint64_t probation_weight() const;
  std::uint64_t total_weight() const;

  Bytes enter(const Deadline& key, std::uint64_t cost, Queue queue);
  void note_reuse(std::uint64_t cost);
  bool is_scanning() const;
  std::optional<Return> take_ghost(BytesView key);
  void set_sweep(OrderState::Sweep sweep, BytesView after = {});

  raft::OrderedMap& map_;
  State& state_;
  const Rules& rules_;
};

}  // namespace kv
