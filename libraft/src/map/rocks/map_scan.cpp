#include "map/rocks/map_scan.hpp"

#include <algorithm>

#include "storage/rocks/rocks_iterator.hpp"

namespace raft::storage {

Bytes start_of(BytesView generation, const OrderedMap::Range& range) {
  Bytes start(generation);
  return range.after ? start.append(*range.after) + '\0' : start.append(range.prefix);
}

MapScan::MapScan(const MapDatabase& database, BytesView generation, const OrderedMap::Range& range,
                 const rocksdb::Snapshot* snapshot, StagedChanges* staged,
                 SharedGaps::Search* search)
    : db_(database.get()),
      staged_(staged),
      prefix_(Bytes(generation).append(range.prefix)),
      end_(end_of(prefix_)),
      end_slice_(to_slice(end_)),
      is_descending_(range.descending) {
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  options.iterate_upper_bound = &end_slice_;
  // One long list must not push out what many clients read. A state machine's walks are short, and
  // each would read the same blocks again, which may hold large values.
  options.fill_cache = staged != nullptr;
  // A replacement flushes its tombstones before the keys beneath them are read again.
  at_ = open_iterator(*db_, options, RangeTombstones::in_tables_only);
  if (staged != nullptr) {
    // Without the bound in `options`, the scan would pass over all staged erasures after its end.
    at_.reset(
        staged->batch().NewIteratorWithBase(db_->DefaultColumnFamily(), at_.release(), &options));
  }
  if (search != nullptr) {
    at_->Seek(search->start());
    if (at_->status().ok()) search->found(at_->Valid() ? to_view(at_->key()) : end_);
  } else if (range.after) {
    move_after(*range.after);
  } else {
    is_descending_ ? at_->SeekToLast() : seek(prefix_);
  }
}

void MapScan::move_after(BytesView key) {
  Bytes from = prefix_.substr(0, 1).append(key);
  if (!is_descending_) return seek(from += '\0');  // The next possible key.
  at_->SeekForPrev(from);
  if (at_->Valid() && to_view(at_->key()) == from) next();
}

void MapScan::next() {
  if (is_descending_) return at_->Prev();
  const bool is_in_gap = looked_up_ || (staged_ != nullptr && staged_->gaps().holds(full_key()));
  is_in_gap ? seek(Bytes(full_key()) + '\0') : at_->Next();
}

void MapScan::seek(BytesView from) {
  if (staged_ == nullptr) return at_->Seek(to_slice(from));
  const BytesView first = staged_->gaps().skip(from);
  if (first < end_ && staged_->gaps().holds(first)) {
    Record& record = looked_up_.emplace(Record{Bytes(first)});
    record.status = staged_->batch().GetFromBatchAndDB(db_, {}, record.key, &record.value);
  } else {
    looked_up_.reset();
    at_->Seek(to_slice(first));
  }
  // The iterator may show a staged key beyond its bound, even an erased one, but no committed key.
  const BytesView next = looked_up_ || at_->Valid() ? full_key() : end_;
  if (status().ok()) staged_->gaps().add(from, std::min<BytesView>(next, end_));
}

}  // namespace raft::storage
