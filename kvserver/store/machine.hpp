// What commands do to the map: nothing but a function of the log.
#pragma once

#include <memory>
#include <optional>

#include <libraft/ordered_map.hpp>
#include "kvserver/store/fill_claims.hpp"
#include "kvserver/store/published_state.hpp"
#include "kvserver/store/room.hpp"

namespace kv {

/// So many keys does a command erase at most by their prefix. A part of the format.
inline constexpr std::size_t erased_at_once = 256;

/// The map's writer. One thread at a time, but for published().
class Machine {
 public:
  /// Both outlive the machine.
  Machine(raft::OrderedMap& map, ChangeHistory& history);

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

  /// Stages the state record, and the records that are kept in memory, with the data; `applied` is
  /// the last entry in it.
  void save(Index applied);
  /// Shows readers and watchers what was applied.
  void publish();
  PublishedState& published() { return published_; }
  const PublishedState& published() const { return published_; }

 private:
  void take_rules();
  Replies execute(const Command& command);
  void add_demand(const Operation& operation, const Found& item, Demand& demand) const;
  bool holds(const Operation& operation, const Found& item);
  Reply check(const Operation& operation, const Found& item);
  Reply carry_out(const Operation& operation, const Found& item);
  ItemView write(const Operation& operation, const Found& old, BytesView value);
  Reply erase(BytesView key, const Found& item);
  Reply erase_prefix(BytesView prefix);
  Reply touch(const Operation& operation, const Found& item);
  void mark_read(BytesView marks);
  Reply found_reply(const ItemView& item) const;

  raft::OrderedMap& map_;
  ChangeHistory& history_;
  State state_;
  Rules rules_;
  Segments segments_{map_, state_};
  EvictionOrder order_{map_, state_, rules_, segments_};
  Keys keys_{map_, state_, rules_, order_, segments_};
  FillClaims claims_{map_, state_};
  std::unique_ptr<Room> room_;
  std::vector<Bytes> expected_;  // Of the last expect(); they keep their memory from call to call.
  std::uint64_t writes_ = 0;
  PublishedState published_;
};

}  // namespace kv
