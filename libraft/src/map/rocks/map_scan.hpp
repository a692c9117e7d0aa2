// Scans a range of a map on disk. It brings RocksDB with it.
#pragma once

#include <memory>
#include <optional>

#include <rocksdb/iterator.h>

#include "map/rocks/gaps.hpp"
#include "map/rocks/map_database.hpp"
#include "map/rocks/staged_changes.hpp"

namespace raft::storage {

/// The least stored key that an ascending range can have.
Bytes start_of(BytesView generation, const OrderedMap::Range& range);

/// Keys with a prefix, in the order of a range, from where that begins.
class MapScan {
 public:
  /// Of a generation, or of libraft's records. As of a snapshot or now; together with what is
  /// staged, if that is given, for ascending ranges. A `search` must have begun at start_of().
  MapScan(const MapDatabase& database, BytesView generation, const OrderedMap::Range& range,
          const rocksdb::Snapshot* snapshot = nullptr, StagedChanges* staged = nullptr,
          SharedGaps::Search* search = nullptr);
  // RocksDB keeps the address of the bound.
  MapScan(const MapScan&) = delete;
  MapScan& operator=(const MapScan&) = delete;

  bool valid() const {
    return (looked_up_ ? looked_up_->status.ok() : at_->Valid()) && full_key().starts_with(prefix_);
  }
  void next();
  /// Continues with the first key after this one, in the order of the range.
  void move_after(BytesView key);
  BytesView key() const { return full_key().substr(1); }
  BytesView value() const { return looked_up_ ? looked_up_->value : to_view(at_->value()); }
  rocksdb::Status status() const { return looked_up_ ? looked_up_->status : at_->status(); }

 private:
  struct Record {
    Bytes key;
    Bytes value{};
    rocksdb::Status status{};
  };

  BytesView full_key() const { return looked_up_ ? looked_up_->key : to_view(at_->key()); }
  void seek(BytesView from);

  rocksdb::DB* const db_;
  StagedChanges* const staged_;
  const Bytes prefix_;
  const Bytes end_;
  const rocksdb::Slice end_slice_;
  const bool is_descending_;
  std::unique_ptr<rocksdb::Iterator> at_;
  // In a gap, the scan looks each key up. If a key is only staged, `at_` would read all tombstones
  // up to the next stored key.
  std::optional<Record> looked_up_;
};

}  // namespace raft::storage
