#include "map/btree/builder.hpp"

#include <utility>

#include "map/btree/limits.hpp"
#include "util/assert.hpp"

namespace raft::btree {

void Builder::add(BytesView key, BytesView value) {
  // No record waits before the first one, and after a failed allocation.
  const bool is_first = waiting_.empty() && tree_.root()->size() == 0;
  const BytesView previous = waiting_.empty() ? last_key_ : key_of(waiting_.back());
  if (is_ascending_ && (is_first || key > previous)) return collect(key, value);
  append_leaf();
  is_ascending_ = false;
  tree_.put(key, value);
}

Tree& Builder::finish() {
  append_leaf();
  return tree_;
}

void Builder::collect(BytesView key, BytesView value) {
  RAFT_ASSERT(is_storable(key, value));
  BlobPtr blob = value.size() > inline_value_bytes_max ? Blob::make(value) : nullptr;
  const Cell cell{key, value, blob.get()};
  Page::Load load = load_.with(cell, waiting_.empty() ? key : key_of(waiting_.front()));
  if (!Page::can_hold(load)) {
    append_leaf();
    load = load_.with(cell, key);
  }
  const std::size_t at = bytes_.size();
  bytes_.append(key);
  if (!blob) bytes_.append(value);
  waiting_.push_back({at, key.size(), value.size(), std::move(blob)});
  load_ = load;
}

void Builder::append_leaf() {
  if (waiting_.empty()) return;
  cells_.clear();
  for (const Waiting& record : waiting_) {
    const BytesView key = key_of(record);
    const char* const value = record.blob ? record.blob->bytes() : key.data() + key.size();
    cells_.push_back({key, {value, record.value_bytes}, record.blob.get()});
  }
  last_key_.reserve(cells_.back().key.size());  // Nothing may fail once the tree has the leaf.
  tree_.append(leaf_separator(cells_.front().key, last_key_), Page::make(0, cells_));
  last_key_ = cells_.back().key;
  waiting_.clear();
  bytes_.clear();
  load_ = {};
}

BytesView Builder::key_of(const Waiting& record) const {
  return BytesView(bytes_).substr(record.at, record.key_bytes);
}

}  // namespace raft::btree
