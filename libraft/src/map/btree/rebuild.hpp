// Builds new pages from the cells of old ones, for every split, merge and change of tree height.
#pragma once

#include <cstddef>
#include <forward_list>
#include <span>
#include <vector>

#include "map/btree/page.hpp"

namespace raft::btree {

/// Collects cells from old pages and builds new pages from them. The old pages are only read, so a
/// failed allocation leaves the tree unchanged.
class Rebuild {
 public:
  explicit Rebuild(std::size_t height) : height_(height) {}

  /// Appends the cells that a page would have after an edit. The page and the edit must stay alive
  /// until the pages are made.
  void add(const Page& page, const Edit& edit = {});

  /// Builds as many pages as the cells need, and returns one cell per page for the parent. The
  /// first returned cell has the key `lower_bound`. The result is valid as long as both this object
  /// and `lower_bound` are.
  std::span<const Cell> make_pages(BytesView lower_bound);
  /// Builds a whole tree from the cells, and returns its root. Call this instead of make_pages().
  PagePtr make_root();

 private:
  void add_cells(const Page& page, std::size_t begin, std::size_t end);
  void make_pages(std::size_t begin, std::size_t end);
  BytesView separator_before(std::size_t at) const;

  const std::size_t height_;
  std::vector<Cell> cells_;
  std::forward_list<Bytes> keys_;  // Owns the full keys of the cells taken from old pages.
  std::size_t run_end_ = 0;        // The index in `cells_` after the inserted cells; 0 if none.
  bool is_ascending_ = false;      // Whether the edit inserts right after the previous insertion.

  std::vector<PagePtr> pages_;
  std::vector<Cell> links_;  // The parent's cell for each page in `pages_`.
};

}  // namespace raft::btree
