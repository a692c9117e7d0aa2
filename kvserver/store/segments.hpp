// The deadlines and the eviction order of small keys, in records that they share.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include <libraft/ordered_map.hpp>
#include "kvserver/store/records.hpp"

namespace kv {

/// Each eviction queue has a sequence of segments, and a segment lists about 20 keys in the order
/// of their last use. Such a key is *packed*: its item is its only record, and names its segment.
/// Only a segment has a record in the order of deadlines.
///
/// A key that goes or is used again is cut out. A segment that has become thin joins the next one,
/// so an item's key is in the first segment from the one on that the item names.
///
/// A few segments are kept in memory, and reach the map with save(). No result depends on which.
class Segments {
 public:
  /// A key as its segment lists it.
  struct Use {
    BytesView key;
    std::size_t value_bytes = 0;
    LogTime expires{};
    Index used{};

    std::uint64_t cost() const { return State::packed_cost_of(key, value_bytes); }
  };

  /// The arguments must outlive this object.
  Segments(raft::OrderedMap& map, State& state) : map_(map), state_(state) {}

  static Queue queue_of(std::uint64_t segment) { return segment >> 63 == 0 ? probation : proven; }

  /// The segment that takes the queue's next key.
  std::uint64_t tail_of(Queue queue);
  /// Lists a key in the segment that tail_of() has returned.
  void append(std::uint64_t segment, const Use& use);
  /// Cuts a key out. `segment` is the one that its item names.
  void remove(std::uint64_t segment, BytesView key);

  /// The queue's least recently used key. The view is valid until the next call that changes a key.
  std::optional<Use> front(Queue queue);
  void pop_front(Queue queue);

  /// Offers keys that are due to `take`, and cuts out those for which it returns true. Ends at the
  /// first refusal.
  void expire(const std::function<bool(const Use&)>& take);

  /// Stages what is kept in memory.
  void save();
  /// The map has other content now.
  void forget();

 private:
  struct Open {
    std::uint64_t segment = 0;  // 0: the slot is free.
    Bytes bytes;
    bool is_changed = false;
    bool is_in_map = false;
    bool has_other_deadline = false;  // Its header may not be the earliest deadline of its keys.
    std::uint64_t last_use = 0;
  };

  Open* kept(std::uint64_t segment);
  Open* open(std::uint64_t segment);
  Open* open_from(std::uint64_t segment);
  Open& open_or_create(std::uint64_t segment);
  Open* open_head(Queue queue);
  Open& free_slot();
  Open& fill(Open& slot, std::uint64_t segment, BytesView bytes);
  void write(Open& slot);

  bool expire_in(Open& slot, const std::function<bool(const Use&)>& take);
  void count(Open& slot, const Use& use, bool is_added);
  void write_deadline(Open& slot);
  void settle(Open& slot);
  void drop(Open& slot);
  void expect_keys(const Open& slot, std::uint64_t due_by);

  raft::OrderedMap& map_;
  State& state_;
  std::array<Open, 8> slots_;
  std::uint64_t uses_ = 0;
  std::array<std::uint64_t, 2> expected_heads_{};
  std::vector<Bytes> expected_;
};

}  // namespace kv
