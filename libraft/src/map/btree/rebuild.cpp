#include "map/btree/rebuild.hpp"

#include <algorithm>

namespace raft::btree {

void Rebuild::add(const Page& page, const Edit& edit) {
  cells_.reserve(cells_.size() + page.size() + edit.added.size());
  add_cells(page, 0, edit.at);
  cells_.insert(cells_.end(), edit.added.begin(), edit.added.end());
  if (edit.added.size() > edit.removed) {
    run_end_ = cells_.size();
    is_ascending_ = page.continues_run(edit);
  }
  add_cells(page, edit.at + edit.removed, page.size());
}

void Rebuild::add_cells(const Page& page, std::size_t begin, std::size_t end) {
  if (begin == end) return;
  std::size_t key_bytes = (end - begin) * page.prefix().size();
  for (std::size_t at = begin; at < end; ++at) key_bytes += page.suffix(at).size();
  char* next = keys_.emplace_front(key_bytes, '\0').data();
  for (std::size_t at = begin; at < end; ++at) {
    char* const key = next;
    next += page.prefix().copy(next, BytesView::npos);
    next += page.suffix(at).copy(next, BytesView::npos);
    cells_.emplace_back(page.content(at)).key = {key, next};
  }
}

std::span<const Cell> Rebuild::make_pages(BytesView lower_bound) {
  make_pages(0, cells_.size());
  links_.front().key = lower_bound;
  return links_;
}

PagePtr Rebuild::make_root() {
  if (height_ > 0 && cells_.size() == 1) return cells_.front().child;
  const std::span<const Cell> links = make_pages({});
  Rebuild above(height_ + 1);
  above.cells_.assign(links.begin(), links.end());
  return above.make_root();
}

void Rebuild::make_pages(std::size_t begin, std::size_t end) {
  const auto cells = std::span(cells_).subspan(begin, end - begin);
  if (Page::can_hold(cells)) {
    Page& page = *pages_.emplace_back(Page::make(height_, cells));
    if (begin < run_end_ && run_end_ <= end) page.set_run_end(run_end_ - begin);
    links_.push_back({.key = separator_before(begin), .child = &page});
    return;
  }
  // If keys are inserted in ascending order, the page is split at the newest key. That leaves full
  // pages, where a split in the middle would leave them half empty.
  const bool cuts_run = is_ascending_ && cells.size() == cells_.size();
  const std::size_t fewest = height_ == 0 ? 1 : Page::cells_min;
  const std::size_t cut =
      std::clamp(cuts_run ? run_end_ : (begin + end) / 2, begin + fewest, end - fewest);
  make_pages(begin, cut);
  make_pages(cut, end);
}

/// Returns the separator key that the parent stores for a page beginning with cell `at`.
BytesView Rebuild::separator_before(std::size_t at) const {
  if (at == 0) return {};
  const BytesView key = cells_[at].key;
  return height_ > 0 ? key : leaf_separator(key, cells_[at - 1].key);
}

}  // namespace raft::btree
