// In which order keys are evicted from version 2 on: by their use, as the log records it.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <optional>

#include <libraft/ordered_map.hpp>
#include "kvserver/kv/features.hpp"
#include "kvserver/kv/records.hpp"

namespace kv {

/// Two queues in the order of last use: a new key enters `probation`, and each further use moves it
/// to the end of `proven`. The head of `proven` is evicted only if it has been idle `patience`
/// times as long as the head of `probation`, and never during a scan. Evicted keys leave a
/// fingerprint, a ghost; when one returns, `patience` moves in favour of the queue that lost it.
/// Version 2 measures a scan in keys, and version 3 in bytes: a key's `cost`, see State::cost_of().
///
/// Keys enter the queues only once the data is near its limit. Those that are in none, as all are
/// when version 2 begins, have not been used since; they are evicted first, by their deadlines.
///
/// All of it is records in the machine's map and numbers in its State, and all of it, constants
/// included, is a part of the format. Calls change which key the map has selected.
class EvictionOrder {
 public:
  enum Queue : std::uint8_t { probation, proven };

  /// The next key to go, unless it has come into its last minute.
  struct Candidate {
    Bytes key;
    LogTime expires;
    std::optional<Queue> queue;  ///< Absent: it is in none.
  };

  /// The candidates for one entry. Each has to leave the order, or to be used, before the next one
  /// is asked for. Keys that this entry has used are left out.
  class Candidates {
   public:
    /// Keys in no queue count only if they expire at `earliest` or later.
    Candidates(EvictionOrder& order, LogTime earliest) : order_(order), earliest_(earliest) {}

    /// Absent: there is none, or this entry has looked at enough records.
    std::optional<Candidate> next();
    /// After next() gave none: whether a later entry may find one.
    bool are_left() const { return are_left_; }
    /// Makes next() take from the queues although keys in no queue may be left.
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
    std::array<std::deque<Head>, 2> heads_;  // Read ahead: on a disk each walk is expensive.
    bool are_left_ = false;
    bool skips_sweep_ = false;
    std::size_t swept_ = 0;
  };

  /// Both outlive it.
  EvictionOrder(raft::OrderedMap& map, State& state) : map_(map), state_(state) {}

  /// Whether keys that are used enter the queues.
  bool is_kept() const {
    return has(state_.version, Feature::eviction_order) &&
           (queued() != 0 || state_.is_near_limit());
  }

  /// Takes a key out of its queue, if it is in one; `record` is its deadline's key. Returns that
  /// queue. The caller then erases or rewrites that record.
  std::optional<Queue> leave(BytesView record);
  /// These put a key that is in no queue at the end of one, and return the value for its deadline's
  /// record. `from` is the queue that it has just left.
  Bytes enter_new(const Deadline& key, std::uint64_t cost);
  Bytes enter_used(const Deadline& key, std::uint64_t cost, std::optional<Queue> from);
  /// The cost that such a value records. 0: the key is in no queue, or entered it in version 2.
  static std::uint64_t cost_in(BytesView value);
  /// What such a value counts for in version 3: its cost, or a small one if that is not known.
  static std::uint64_t weight_in(BytesView value);
  /// At the raise to version 3: what was counted in keys is counted in bytes from now on.
  void begin_to_weigh();
  /// An evictable key was written while the order is not kept.
  void note_unqueued();
  void note_evicted(const Candidate& victim);

 private:
  /// An evicted key that is written again, and the number of ghosts in its bucket.
  struct Return {
    Queue lost_by;
    std::uint64_t of_other_queue;
    std::uint64_t all;
  };

  std::uint64_t queued() const {
    return state_.order.queued[probation] + state_.order.queued[proven];
  }
  /// What a scan is measured in: one key, those in probation, and all that may be evicted.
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
