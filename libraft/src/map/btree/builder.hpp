// Builds a tree from ascending keys, a leaf at a time, without searching it for each key.
#pragma once

#include <cstddef>
#include <vector>

#include "map/btree/page.hpp"
#include "map/btree/tree.hpp"

namespace raft::btree {

/// Collects records until they fill a leaf, and then appends that leaf to a new tree. A call that
/// throws std::bad_alloc loses no earlier record, and may be repeated.
class Builder {
 public:
  /// From the first key that is not greater than the previous one, each record is an ordinary write
  /// to the tree. So any order gives a valid tree, and a repeated key keeps its last value.
  void add(BytesView key, BytesView value);
  /// Returns the tree with all records. Do not call add() afterwards.
  Tree& finish();

 private:
  /// A record that waits for its leaf.
  struct Waiting {
    std::size_t at = 0;  // The offset in `bytes_` of the key. The value follows, or is in `blob`.
    std::size_t key_bytes = 0;
    std::size_t value_bytes = 0;
    BlobPtr blob;
  };

  void collect(BytesView key, BytesView value);
  void append_leaf();
  BytesView key_of(const Waiting& record) const;

  Tree tree_;
  bool is_ascending_ = true;
  Bytes last_key_;  // The greatest key of the appended leaves.

  // The next leaf. One page can always hold these records.
  std::vector<Waiting> waiting_;
  Bytes bytes_;
  Page::Load load_;

  std::vector<Cell> cells_;  // A buffer that append_leaf() reuses to avoid allocations.
};

}  // namespace raft::btree
