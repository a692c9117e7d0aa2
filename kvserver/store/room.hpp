// Keeps the data within its limit: which commands fit, and which keys expire or are evicted.
#pragma once

#include <cstdint>
#include <span>

#include "kvserver/store/keys.hpp"

namespace kv {

/// So many keys does an empty command remove at most. Few, for on a disk each takes as long as a
/// write, and others wait. A part of the format.
inline constexpr std::size_t removed_at_once = 64;
/// Writes make room for what they add, each time that State::bytes passes a multiple of this: it is
/// expensive on a disk to look for keys that may go. A part of the format.
inline constexpr std::uint64_t growth_step = std::uint64_t{4} << 10;
/// One search for keys to evict passes over so many others at most. A part of the format.
inline constexpr std::size_t spared_at_once = 1024;

/// What a command would do to the size of the data.
struct Demand {
  std::uint64_t bytes_before =
      0;  ///< State::bytes, before the command's own due keys were removed.
  std::int64_t growth = 0;
  std::uint64_t own_evictable_bytes = 0;  ///< Of the keys that it names,
  std::uint64_t own_packed_bytes = 0;     ///< and of the packed ones among those.
  bool writes_evictable = false;
};

class Room {
 public:
  /// All must outlive the room.
  struct Parts {
    raft::OrderedMap& map;
    State& state;
    const Rules& rules;
    Keys& keys;
    EvictionOrder& order;
    Segments& segments;
  };

  explicit Room(const Parts& parts)
      : map_(parts.map),
        state_(parts.state),
        rules_(parts.rules),
        keys_(parts.keys),
        order_(parts.order),
        segments_(parts.segments) {}
  virtual ~Room() = default;

  /// Whether a command has to ask has_room().
  virtual bool is_short() const;
  /// Whether the command's values may be too large for the room that eviction can free. Then it has
  /// to ask is_futile().
  virtual bool may_not_fit(const Command& command) const;
  /// Whether the next entry would evict all other keys, and then the command's own.
  bool is_futile(const Demand& demand);
  /// Whether the data would not grow, or make_room() could evict as much as the command adds.
  bool has_room(const Demand& demand, const Command& command);

  /// Follows each entry. A malformed `command` is null.
  void make_room(std::uint64_t bytes_before, const Command* command);

 protected:
  /// How many keys an entry may remove beyond what it owes.
  virtual std::size_t removals_for(bool is_tick) const;
  /// How much of the entry's debt the eviction of a loose key pays.
  virtual std::uint64_t worth_of(BytesView key, const ItemView& item) const;
  virtual void evict(std::span<const Operation> command);

  bool is_above_limit() const { return state_.limit != 0 && state_.bytes > state_.limit; }
  bool may_remove(std::uint64_t bytes);
  /// Whether eviction leaves the entry's removals to the keys that are due.
  bool waits_for_expiry() const;
  /// False: the search has ended early, and there may be keys left that can be evicted.
  bool evict_from(EvictionOrder::Candidates& candidates);

  raft::OrderedMap& map_;
  State& state_;
  const Rules& rules_;
  Keys& keys_;
  EvictionOrder& order_;

 private:
  bool can_evict(std::uint64_t bytes, const Command& command);
  bool can_evict_after(BytesView after, std::uint64_t bytes, const Command& command);
  void expire_loose(BytesView prefix, std::uint64_t& next_deadline);
  void evict_any_but(std::span<const Operation> command);
  bool spare(const EvictionOrder::Candidate& candidate, const ItemView& item);

  Segments& segments_;
  // What the present entry may still remove: so many bytes, and then so many keys.
  std::uint64_t bytes_owed_ = 0;
  std::size_t removals_left_ = 0;
  Bytes counted_last_;  // The deadline's record at which can_evict() stopped. No answer depends on
                        // it.
};

}  // namespace kv
