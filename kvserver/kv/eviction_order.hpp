// The eviction policy from cluster version 2 on. It ranks keys by their use as recorded in the log.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <optional>

#include <libraft/ordered_map.hpp>
#include "kvserver/kv/features.hpp"
#include "kvserver/kv/records.hpp"

namespace kv {

/// There are two LRU queues: a new key enters `probation`, and each further use moves it to the end
/// of `proven`. The head of `proven` is evicted only if it has been idle `patience` times as long
/// as the head of `probation`, and never during a scan (a burst of new keys that are rarely
/// reused). Version 2 measures a scan in keys, and version 3 in bytes; see State::cost_of().
///
/// An evicted key leaves its hash behind, called a ghost. If that key is written again, `patience`
/// shifts in favour of the queue from which it was evicted.
///
/// Keys enter the queues only once the data is near its limit. A key in no queue has not been used
/// since then, or since version 2 began. Such keys are evicted first, in the order of expiry.
///
/// All state is in the machine's map and its State. It is part of the storage format, and so are
/// the constants. Calls change which key the map has selected.
class EvictionOrder {
 public:
  enum Queue : std::uint8_t { probation, proven };

  /// The next key to evict. It is spared if it expires within a minute.
  struct Candidate {
    Bytes key;
    LogTime expires;
    std::optional<Queue> queue;  ///< Absent if the key is in no queue.
  };

  /// Yields the keys to evict while one log entry is applied, except those that this entry has
  /// used. The caller must remove each candidate from the order, or mark it as used, before it
  /// calls next().
  class Candidates {
   public:
    /// Keys in no queue count only if they expire at `earliest` or later.
    Candidates(EvictionOrder& order, LogTime earliest) : order_(order), earliest_(earliest) {}

    /// Returns nothing if no candidate is left, or this entry has examined its maximum of records.
    std::optional<Candidate> next();
    /// After next() has returned nothing: whether a later log entry may still find a candidate.
    bool are_left() const { return are_left_; }
    /// Makes next() take keys from the queues even if unqueued keys remain.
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

  /// `map` and `state` must outlive this object.
  EvictionOrder(raft::OrderedMap& map, State& state) : map_(map), state_(state) {}

  /// Whether keys that are used enter the queues.
  bool is_kept() const {
    return has(state_.version, Feature::eviction_order) &&
           (queued() != 0 || state_.is_near_limit());
  }

  /// Removes a key from its queue and returns that queue, if any. `record` is the map key of its
  /// deadline record, which the caller must then erase or rewrite.
  std::optional<Queue> leave(BytesView record);
  /// These append an unqueued key to a queue, and return the value to store in its deadline record.
  /// `from` is the queue that the key has just left.
  Bytes enter_new(const Deadline& key, std::uint64_t cost);
  Bytes enter_used(const Deadline& key, std::uint64_t cost, std::optional<Queue> from);
  /// Returns the cost stored in a deadline record, or 0 if the key is in no queue or was queued in
  /// version 2.
  static std::uint64_t cost_in(BytesView value);
  /// Like cost_in(), but returns a small default if no cost is stored. Used from version 3 on.
  static std::uint64_t weight_in(BytesView value);
  /// Converts the counters from keys to bytes. Called when the cluster version is raised to 3.
  void begin_to_weigh();
  /// Records that an evictable key was written without being queued, because is_kept() was false.
  void note_unqueued();
  void note_evicted(const Candidate& victim);

 private:
  /// Describes an evicted key that is written again: the queue from which it was evicted, and how
  /// many ghosts its bucket holds, from the other queue and in total.
  struct Return {
    Queue lost_by;
    std::uint64_t of_other_queue;
    std::uint64_t all;
  };

  std::uint64_t queued() const {
    return state_.order.queued[probation] + state_.order.queued[proven];
  }
  /// The weights that detect a scan: of one key, of `probation`, and of all evictable keys. They
  /// count bytes from version 3 on, and keys before.
  std::uint64_t weight_of(std::uint64_t cost) const {
    return has(state_.version, Feature::weighed_eviction) ? cost : 1;
  }
  std::uint64_t probation_weight() const;
  std::uint64_t total_weight() const;

  Bytes enter(const Deadline& key, std::uint64_t cost, Queue queue);
  void note_reuse(std::uint64_t cost);
  bool is_scanning() const;
  std::optional<Return> take_ghost(BytesView key);
  void set_sweep(OrderState::Sweep sweep, BytesView after = {});

  raft::OrderedMap& map_;
  State& state_;
};

}  // namespace kv
