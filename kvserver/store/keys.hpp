// The clients' keys in the map. Each change of a key keeps its other records and the sums in step.
#pragma once

#include <optional>

#include <libraft/ordered_map.hpp>
#include "kvserver/store/eviction_order.hpp"
#include "kvserver/store/history.hpp"
#include "kvserver/store/lifetime.hpp"
#include "kvserver/store/segments.hpp"

namespace kv {

/// A small evictable key is *packed*: a segment has its deadline and its place in the eviction
/// order. Any other key is *loose*, and has records of its own for these.
class Keys {
 public:
  /// What an entry does with a key, for the eviction order.
  enum class Use : std::uint8_t { none, first, again };

  /// The arguments must outlive this object.
  Keys(raft::OrderedMap& map, State& state, const Rules& rules, EvictionOrder& order,
       Segments& segments)
      : map_(map), state_(state), rules_(rules), order_(order), segments_(segments) {}

  /// The value's view is valid until the next call.
  Found find(BytesView key);

  // These four need the key that was found last, and `old` is its item.

  /// Gives the key a new value.
  void write(BytesView key, const Found& old, const ItemView& item);
  /// Gives the key the deadline and the pin of `item`, which has the old value, and counts a use.
  void touch(BytesView key, const ItemView& old, const ItemView& item);
  void remove(BytesView key, const ItemView& old, Event event);
  /// Puts a loose key at the end of its eviction queue.
  void enqueue(BytesView key, const ItemView& old, Use use);

  /// Removes a key that is being cut out of its segment.
  void remove(const Segments::Use& packed, Event event);
  /// Counts a read, unless the key has got another deadline since.
  void mark_read(const Mark& mark);

  /// What was changed since the last call.
  ChangedEntry take_changes();

 private:
  Bytes store(BytesView key, const Found& old, ItemView item);
  void count_removal(BytesView key, std::size_t value_bytes, Event event);
  void count_packing(BytesView key, bool is_added);
  std::optional<Queue> move_deadline(BytesView key, LogTime from, LogTime to, Use use,
                                     std::uint64_t cost, std::optional<Queue> left = {});
  void move_pin(BytesView key, LogTime from, LogTime to);
  void count_unevictable(BytesView key, const ItemView& item, bool is_added);

  raft::OrderedMap& map_;
  State& state_;
  const Rules& rules_;
  EvictionOrder& order_;
  Segments& segments_;
  ChangedEntry changes_;
  Bytes key_;  // The record of the last find(). It keeps its memory from call to call.
};

}  // namespace kv
