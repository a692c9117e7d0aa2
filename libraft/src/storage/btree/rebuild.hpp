// Makes new pages from the cells of old ones: every split, merge and change of height.
#pragma once

#include <cstddef>
#include <forward_list>
#include <span>
#include <vector>

#include "storage/btree/page.hpp"

namespace raft::btree {

/// It only reads the old pages, so a failed allocation leaves their tree as it was.
class Rebuild {
 public:
  explicit Rebuild(std::size_t height) : height_(height) {}

  /// Appends the cells that a page would have after an edit. Both must live until the pages are
  /// made.
  void add(const Page& page, const Edit& edit = {});

  /// Makes as many pages as the cells need, and returns the cells for their parent. The first of
  /// those has `lower_bound` as its key. They are valid as long as this object and `lower_bound`.
  std::span<const Cell> make_pages(BytesView lower_bound);
  /// Makes a whole tree of the cells instead.
  PagePtr make_root();

 private:
  void add_cells(const Page& page, std::size_t begin, std::size_t end);
  void make_pages(std::size_t begin, std::size_t end);
  BytesView separator_before(std::size_t at) const;

  const std::size_t height_;
  std::vector<Cell> cells_;
  std::forward_list<Bytes> keys_;  // The bytes of the keys from old pages.
  std::size_t run_end_ = 0;        // The index after the cells that the edit inserted, or 0.
  bool is_ascending_ = false;      // Whether the insertion before ended where these begin.

  std::vector<PagePtr> pages_;
  std::vector<Cell> links_;  // One for each page.
};

}  // namespace raft::btree
