// What commands do to the map: nothing but a function of the log.
#pragma once

#include <mutex>
#include <optional>

#include <libraft/ordered_map.hpp>
#include "kvserver/store/command.hpp"
#include "kvserver/store/eviction_order.hpp"
#include "kvserver/store/history.hpp"
#include "kvserver/store/records.hpp"
#include "kvserver/store/rules.hpp"

namespace kv {

/// So many keys does a command erase at most by their prefix. A part of the format.
inline constexpr std::size_t erased_at_once = 256;
/// So many keys does an empty command remove at most. Few, for on a disk each takes as long as a
/// write, and others wait. A part of the format.
inline constexpr std::size_t removed_at_once = 64;
/// Writes make room for what they add, each time that State::bytes passes a multiple of this: it is
/// expensive on a disk to look for keys that may go. A part of the format.
inline constexpr std::uint64_t growth_step = std::uint64_t{4} << 10;
/// An empty command counts so many keys of earlier versions at most, and stops after
/// `values_read_max` bytes; see PinState::is_counting. A part of the format.
inline constexpr std::size_t counted_at_once = 1024;
/// One search for keys to evict passes over so many others at most. A part of the format.
inline constexpr std::size_t spared_at_once = 1024;

/// What an operation adds to State::bytes, as far as a full store has to refuse that; negative if
/// it shrinks the data. `old`: its key's item. A part of the format.
std::int64_t growth_of(const Operation& operation, const std::optional<ItemView>& old,
                       const State& state);

/// The map's writer. One thread at a time but for what says "any thread".
class Machine {
 public:
  /// Both outlive the machine.
  Machine(raft::OrderedMap& map, ChangeHistory& history) : map_(map), history_(history) {}

  /// Goes on from what the map holds. To be called first, unless that is nothing. `applied`: the
  /// last entry in it, if that is known from elsewhere. Errors: corrupt, newer_format, a disk's.
  Result<void> load(std::optional<Index> applied = {});

  /// The state has come from a snapshot that ends at `last`. If a new cluster has skipped indexes
  /// up to there, all earlier ones are the former cluster's, and no watcher may resume at them.
  void note_restored(Index last);

  /// As of a state machine.
  void expect(std::span<const BytesView> commands);
  /// Executes a command and encodes its replies. Throws raft::NewerFormat, and changes nothing, for
  /// a command that the version in force does not have.
  Bytes apply(const raft::AppliedEntry& entry);
  /// As of a state machine. Thus a new leader's first entry expires the keys whose time has run out
  /// in an outage, before any read.
  std::optional<raft::Deadline> next_deadline() const;
  /// Acts as an empty command.
  void on_time(raft::AppliedEntry entry);

  /// Stages the state record with the data; `applied` is the last entry in it.
  void save(Index applied);
  /// Shows readers and watchers what was applied.
  void publish();

  /// As of the last publish(). Any thread.
  Index applied() const;
  State state() const;
  /// The highest State::bytes that was published since the last call. Any thread.
  std::uint64_t take_peak_bytes();
  /// How many commands that write or erase keys this process has applied. As of the last publish().
  /// Any thread.
  std::uint64_t writes() const;
  /// The log's time: that of the last entry, and what has passed since by this node's clock. A
  /// hint, on which nothing that is replicated may depend. Any thread.
  LogTime now() const;

 private:
  using Found = std::optional<ItemView>;
  /// What an entry does with a key, for the eviction order.
  enum class Use : std::uint8_t { none, first, again };

  void publish_state();
  void raise_version(std::uint32_t version);
  Replies execute(const Command& command);
  bool is_short_of_room() const;
  bool may_not_fit(const Command& command) const;
  bool fits(std::uint64_t own_bytes, std::uint64_t growth);
  bool has_room(std::uint64_t bytes_before, std::int64_t growth, const Command& command);
  bool can_evict(std::uint64_t bytes, const Command& command);
  bool can_evict_after(BytesView after, std::uint64_t bytes, const Command& command);
  Reply check(const Operation& operation, const Found& item) const;
  Reply carry_out(const Operation& operation, const Found& item);
  Reply erase_prefix(BytesView prefix);
  void make_room(std::uint64_t bytes_before, const Command* command);
  bool may_remove(std::uint64_t bytes);
  bool is_above_limit() const { return state_.limit != 0 && state_.bytes > state_.limit; }
  void expire(BytesView prefix, std::uint64_t& next_deadline);
  void evict_by_deadline();  // In old_rules.cpp.
  void evict_by_use(std::span<const Operation> command);
  bool evict_from(EvictionOrder::Candidates& candidates);
  void evict_any_but(std::span<const Operation> command);
  bool spare(const EvictionOrder::Candidate& candidate, const ItemView& item);
  void mark_read(BytesView marks);
  void count_former_keys();

  Found find(BytesView key);
  ItemView with_lifetime(const Operation& operation, const Found& old) const;
  ItemView write(const Operation& operation, const Found& old, BytesView value);
  void store(BytesView key, const Found& old, const ItemView& item, BytesView bytes);
  void remove(BytesView key, const ItemView& item, Event event);
  void move_deadline(BytesView key, LogTime from, LogTime to, Use use, std::uint64_t cost);
  void move_pin(BytesView key, LogTime from, LogTime to);
  void count_unevictable(BytesView key, const ItemView& item, bool is_added);
  bool is_evictable(LogTime expires) const;
  LogTime first_evictable_deadline() const;
  Reply found_reply(const ItemView& item) const;

  raft::OrderedMap& map_;
  ChangeHistory& history_;
  State state_;
  Rules rules_ = rules_of(state_.version);
  EvictionOrder order_{map_, state_, rules_};
  ChangedEntry entry_;  // What the present entry has changed so far.
  // Of the last find() and the last expect(); they keep their memory from call to call.
  Bytes key_;
  std::vector<Bytes> expected_;
  // What the present entry may still remove: so many bytes, and then so many keys.
  std::uint64_t bytes_owed_ = 0;
  std::size_t removals_left_ = 0;
  std::uint64_t writes_ = 0;
  Bytes counted_last_;  // The deadline's record at which can_evict() stopped. No answer depends on
                        // it.

  mutable std::mutex mutex_;
  State published_;
  std::uint64_t published_writes_ = 0;
  std::uint64_t peak_bytes_ = 0;
  raft::Duration published_at_{0};  // When its time was new, since the computer was booted.
};

}  // namespace kv
