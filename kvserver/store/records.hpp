// What the store keeps in an ordered map: its keys, and the one encoding of an item and of the
// state.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace kv {

using raft::Bytes;
using raft::BytesView;
using raft::Index;
using raft::LogTime;
using raft::Result;

inline std::uint64_t nanoseconds(LogTime time) {
  return static_cast<std::uint64_t>(time.since_founding.count());
}

/// Saturates: both are below 2^63.
LogTime later(std::uint64_t time, raft::Duration by);

/// In place of a deadline, where there is none.
inline constexpr std::uint64_t never = ~std::uint64_t{0};

/// The two eviction queues; see EvictionOrder.
enum Queue : std::uint8_t { probation, proven };

/// Why a key was written or left the store.
enum class Event : std::uint8_t { put, erase, expire, evict };

/// What is stored under a client's key. `Value` owns the value's bytes or is a view of them.
template <class Value>
struct BasicItem {
  Value value{};
  Index create_index{};       ///< The entry that made the key appear.
  Index change_index{};       ///< The entry that wrote this value.
  std::uint64_t version = 0;  ///< How many writes since the key appeared; 1 for the first.
  LogTime expires{};          ///< 0: never.
  bool is_pinned = false;     ///< It expires, but is never evicted.
  bool is_lock = false;       ///< It is pinned only as a small lock, and while it looks like one.
  std::uint64_t segment = 0;  ///< Leads to the segment that lists a packed key. 0: it is loose.
  bool operator==(const BasicItem&) const = default;

  bool is_packed() const { return segment != 0; }
  bool is_evictable() const { return expires != LogTime{} && !is_pinned; }
};
using Item = BasicItem<Bytes>;
using ItemView = BasicItem<BytesView>;

/// For readers, who need no segment.
inline Item copy(const ItemView& item) {
  return {Bytes(item.value), item.create_index, item.change_index, item.version,
          item.expires,      item.is_pinned,    item.is_lock};
}

Bytes encode(const ItemView& item);
/// The view points into `bytes`, which encode() has made.
ItemView read_item(BytesView bytes);
/// Changes the segment in the bytes of a packed item.
void set_segment(Bytes& item, std::uint64_t segment);

/// The numbers of the eviction order (eviction_order.hpp). In version 1 they do not change.
struct OrderState {
  /// How far the keys that are in no queue have been evicted.
  enum Sweep : std::uint64_t { not_begun, under_way, finished };

  std::array<std::uint64_t, 2> queued{};            ///< Loose keys in each queue.
  std::array<std::uint64_t, 2> heads{};             ///< None of those was used before this entry.
  std::uint64_t ghost_records = 0;                  ///< Of versions 2 to 5.
  std::uint64_t patience = std::uint64_t{1} << 32;  ///< In units of 2^-32.
  /// New keys that no reuse has made up for: their number, and from version 3 on their bytes.
  std::uint64_t unused_run = 0;
  std::uint64_t sweep = not_begun;
  /// From version 3 on: the bytes in each queue, without the keys that entered it before.
  std::array<std::uint64_t, 2> queued_bytes{};
  bool operator==(const OrderState&) const = default;
};

/// From version 5 on: the numbers of the keys that cannot be evicted.
struct PinState {
  std::uint64_t next_deadline = ~std::uint64_t{0};  ///< No pinned key expires before.
  std::uint64_t keys = 0;                           ///< Pinned keys that have a time to live,
  std::uint64_t bytes = 0;                          ///< and their part of State::bytes.
  std::uint64_t permanent_bytes = 0;                ///< Of keys without a time to live.
  /// 1: `permanent_bytes` lacks the keys after the one in the record `counted_key`. Earlier
  /// versions did not keep that sum, so empty commands count their keys, a few at a time.
  std::uint64_t is_counting = 0;
  /// No key with a deadline up to this log time is evicted. Version 4 had promised that.
  std::uint64_t protected_until = 0;
  bool operator==(const PinState&) const = default;
};

/// From version 6 on: the numbers of the packed keys (segments.hpp).
struct SegmentState {
  std::uint64_t next_deadline = never;  ///< No packed key expires before.
  std::uint64_t count = 0;              ///< Of segments.
  std::uint64_t keys = 0;               ///< Packed keys,
  std::uint64_t bytes = 0;              ///< and their part of State::bytes.
  /// For each queue: no segment has a lower number, and the one that takes new keys has this.
  std::array<std::uint64_t, 2> first{1, 1};
  std::array<std::uint64_t, 2> last{1, 1};
  bool operator==(const SegmentState&) const = default;
};

/// From version 6 on: the numbers of the journal of evicted keys (ghosts.hpp).
struct GhostState {
  static constexpr std::uint64_t page_entries = 64;

  std::uint64_t entries = 0;            ///< That it has ever had.
  std::uint64_t first_page = 0;         ///< Earlier ones are erased.
  std::uint64_t slots = 256;            ///< Of the table in memory.
  std::array<std::uint64_t, 2> lost{};  ///< Recent evictions from each queue.
  bool operator==(const GhostState&) const = default;

  std::uint64_t pages() const { return (entries + page_entries - 1) / page_entries - first_page; }
};

/// From version 6 on: the numbers of the claims of fills (fill_claims.hpp).
struct ClaimState {
  std::uint64_t count = 0;
  std::uint64_t bytes = 0;  ///< They are no part of State::bytes.
  bool operator==(const ClaimState&) const = default;
};

/// What the data amounts to. Numbers only, a function of the log like all the rest.
struct State {
  /// What a key takes beside its bytes, roughly.
  static constexpr std::uint64_t key_overhead = 128;

  Index applied;           ///< The last entry whose effects are in the data.
  std::uint64_t time = 0;  ///< That entry's log time in nanoseconds.
  std::uint64_t next_deadline = ~std::uint64_t{0};  ///< No loose, unpinned key expires before.
  std::uint64_t keys = 0;      ///< With those whose time is over and that are still to be removed.
  std::uint64_t bytes = 0;     ///< Of keys and values, with the overhead.
  std::uint64_t expiring = 0;  ///< Keys with a time to live.
  std::uint64_t expired = 0;   ///< Keys that were removed since the cluster was founded,
  std::uint64_t evicted = 0;   ///< by their deadline and for want of room.
  std::uint64_t limit = 0;     ///< On `bytes`; 0: none.
  std::uint64_t full = 0;      ///< 1: above the limit, and no key may be evicted.
  std::uint32_t version = 1;   ///< Of the machine, at the last command.
  OrderState order{};
  /// From version 2 on: the index at which a restore or recovery last began a new cluster with this
  /// data. Lower ones were given out by a former cluster. 0: there was none.
  Index founded_at{};
  PinState pins{};
  SegmentState segments{};
  GhostState ghosts{};
  ClaimState claims{};
  bool operator==(const State&) const = default;

  /// No key expires before this log time.
  std::uint64_t first_deadline() const {
    return std::min({next_deadline, pins.next_deadline, segments.next_deadline});
  }
  /// The bytes of pinned and of permanent keys. Absent: they have not been counted yet.
  std::optional<std::uint64_t> unevictable_bytes() const;

  /// What a loose key adds to `bytes`. One that expires has a second record, that of its deadline.
  static std::uint64_t cost_of(BytesView key, std::size_t value_bytes, bool expires) {
    return (key_overhead + key.size()) * (expires ? 2 : 1) + value_bytes;
  }

  /// The same for a packed key, which its segment names a second time.
  static std::uint64_t packed_cost_of(BytesView key, std::size_t value_bytes) {
    return key_overhead + 2 * key.size() + value_bytes;
  }
  /// The same for a stored item.
  static std::uint64_t cost_of(BytesView key, const ItemView& item) {
    return item.is_packed() ? packed_cost_of(key, item.value.size())
                            : cost_of(key, item.value.size(), item.expires != LogTime{});
  }

  /// The least that a loose key with a deadline costs, for callers that have not read its value.
  static std::uint64_t cost_min_of(BytesView key) { return cost_of(key, 0, true); }

  /// How many records the map has, the state's own included.
  std::uint64_t records() const {
    const std::uint64_t sweeps = order.sweep == OrderState::under_way ? 1 : 0;
    return keys + (expiring - segments.keys) + order.queued[0] + order.queued[1] +
           order.ghost_records + sweeps + pins.is_counting + 2 * segments.count + ghosts.pages() +
           claims.count + 1;
  }

  /// Whether the data is so near its limit that the use of keys is worth writing down.
  bool is_near_limit() const { return limit != 0 && bytes >= limit / 2; }

  /// Whether the time of a key with this deadline is over. It is gone for everybody then, though
  /// its bytes may be removed later.
  bool is_over(LogTime deadline) const {
    return deadline != LogTime{} && nanoseconds(deadline) <= time;
  }
};

/// In the format of `state.version`.
Bytes encode(const State& state);
/// Errors: corrupt, newer_format.
Result<State> decode_state(BytesView bytes);

/// Under "d" the clients' keys, under "e" a record for each loose key's deadline, in their
/// order, under "p" the same for pinned keys, and the state.
inline constexpr BytesView data_prefix = "d";
inline constexpr BytesView deadline_prefix = "e";
inline constexpr BytesView pinned_prefix = "p";
inline constexpr BytesView counted_key = "c";
inline constexpr BytesView state_key = "s";

/// Overwrites `out`, whose memory is kept from call to call.
void set_data_key(BytesView key, Bytes& out);
Bytes deadline_key(LogTime deadline, BytesView key, BytesView prefix = deadline_prefix);

/// `prefix` and the number, so that the records sort as the numbers do.
Bytes numbered_key(BytesView prefix, std::uint64_t number);
/// The number in such a key.
std::uint64_t number_in(BytesView bytes);

struct Deadline {
  LogTime at;
  BytesView key;
};
Deadline read_deadline(BytesView deadline_key);

}  // namespace kv
