// The tables and timers of one typed state machine, on either kind of map.
#pragma once

#include "typed/codec.hpp"
#include "typed/records.hpp"

namespace raft::typed {

using detail::TableType;

class Store {
 public:
  /// Connects the tables of `state` to the map.
  Store(const detail::Schema& schema, void* state, OrderedMap& map, bool stages_changes);

  Bytes apply(const AppliedEntry& entry);
  void on_time(const AppliedEntry& entry);
  std::optional<Deadline> next_deadline();

  /// Checks the first record of the map or of a snapshot. Errors: as Schema::check().
  Result<void> adopt(BytesView key, BytesView value);
  /// Changes nothing if the snapshot's schema does not fit.
  Result<void> restore(SnapshotReader& snapshot, Index applied, std::span<const MetaRecord> meta);
  /// Drops what it knows about the content, which was replaced by one of this version.
  void reset(std::uint32_t version);

  /// The key of a row. Valid until the next call.
  BytesView key_of(const TableType& table, const void* key);
  /// Either pointer may be null. Throws corrupt.
  void decode_row(const TableType& table, BytesView key, void* key_object, BytesView value,
                  void* value_object) const;
  /// A null value erases the row. Does nothing while the version in force lacks the table.
  void write(const TableType& table, const void* key, const void* value);
  /// Returns whether the key had a timer.
  bool set_timer(const TableType& table, const void* key, std::optional<LogTime> due);

  const detail::Schema& schema() const { return schema_; }
  /// The time of the entry that is being applied.
  LogTime now() const { return now_; }

  Records records;

 private:
  struct Timer {
    LogTime due;
    Bytes row;  ///< Its key in its table.
  };

  void begin(const AppliedEntry& entry);
  std::optional<Timer> first_timer();
  void queue(LogTime due, BytesView row, bool is_set);

  const detail::Schema& schema_;
  void* const state_;
  OrderedMap& map_;
  std::uint32_t version_ = 0;  ///< That of the stored schema, and of new rows. 0: the map is empty.
  LogTime now_;

  // next_deadline() is asked after each batch, and a scan of the disk map is slow.
  bool knows_earliest_ = false;
  std::optional<LogTime> earliest_;

  Bytes key_;
  Bytes value_;
};

}  // namespace raft::typed
