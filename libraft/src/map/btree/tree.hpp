// Write operations on the B+ tree. A page is modified in place only if no reader can reach it.
#pragma once

#include <array>
#include <cstddef>
#include <optional>

#include "map/btree/page.hpp"

namespace raft::btree {

/// A copy-on-write B+ tree. Only one thread at a time may use it. If a write throws std::bad_alloc,
/// the content is unchanged.
class Tree {
 public:
  /// A copy of this pointer is an immutable snapshot, which any thread may keep and read.
  const PagePtr& root() const { return root_; }
  void swap(Tree& other) noexcept {
    root_.swap(other.root_);
    has_path_ = other.has_path_ = false;
  }

  /// As in OrderedMap, but the record of put() must be storable. A write that follows the find() of
  /// its key reuses that search.
  std::optional<BytesView> find(BytesView key);
  void put(BytesView key, BytesView value);
  void erase(BytesView key);

  /// Adds a leaf after the last one. `separator` must be greater than the keys of all pages in the
  /// tree, and not greater than the leaf's first key.
  void append(BytesView separator, const PagePtr& leaf);

 private:
  struct Step {
    Page* page = nullptr;
    std::size_t at = 0;  // The index of the next child on the path, or of the key in the leaf.
  };

  void begin_write(BytesView key);
  bool owns_path() const;
  void own_path();
  void apply(std::size_t height, const Edit& edit);

  PagePtr root_ = Page::make(0, {});

  // The result of the last find(). 64 steps suffice for `path_`: each level at least doubles the
  // number of pages, so a taller tree would not fit in memory.
  bool has_path_ = false;  // False once the tree may have changed.
  Bytes key_;              // A copy, because the caller's key may be gone or lie in a leaf.
  bool is_found_ = false;
  std::array<Step, 64> path_;  // Indexed by height, so the leaf comes first.
};

}  // namespace raft::btree
