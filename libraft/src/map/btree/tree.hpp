// Write operations on the B+ tree. A page is modified in place only if no reader can reach it.
#pragma once

#include <array>
#include <cstddef>
#include <optional>

#include "storage/btree/page.hpp"

namespace raft::btree {

/// Aborts if a page cannot store a key or value of this size.
void assert_storable(const Cell& cell);

/// A copy-on-write B+ tree. Only one thread at a time may use it. If a write throws std::bad_alloc,
/// the content is unchanged.
class Tree {
 public:
  /// A copy of this pointer is an immutable snapshot, which any thread may keep and read.
  const PagePtr& root() const { return root_; }
  void swap(Tree& other) noexcept { root_.swap(other.root_); }

  /// As in OrderedMap, put() and erase() act on the key of the last find(). Each find() allows one
  /// such write.
  std::optional<BytesView> find(BytesView key);
  void put(BytesView value);
  void erase();

  /// Adds a leaf after the last one. `separator` must be greater than the keys of all pages in the
  /// tree, and not greater than the leaf's first key.
  void append(BytesView separator, const PagePtr& leaf);

 private:
  struct Step {
    Page* page = nullptr;
    std::size_t at = 0;  // The index of the next child on the path, or of the key in the leaf.
  };

  bool owns_path() const;
  void own_path();
  void apply(std::size_t height, const Edit& edit);

  PagePtr root_ = Page::make(0, {});

  // The result of the last find(). 64 steps suffice for `path_`: each level at least doubles the
  // number of pages, so a taller tree would not fit in memory.
  BytesView key_;
  bool is_found_ = false;
  std::array<Step, 64> path_;  // Indexed by height, so the leaf comes first.
  Bytes key_copy_;             // A buffer that put() reuses to avoid allocations.
};

}  // namespace raft::btree
