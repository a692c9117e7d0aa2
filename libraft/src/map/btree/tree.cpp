#include "map/btree/tree.hpp"

#include "map/btree/limits.hpp"
#include "map/btree/rebuild.hpp"
#include "util/assert.hpp"

namespace raft::btree {

std::optional<BytesView> Tree::find(BytesView key) {
  has_path_ = false;
  key_ = key;
  Page* page = root_.get();
  while (!page->is_leaf()) {
    const std::size_t at = page->route(key);
    path_[page->height()] = {page, at};
    page = page->child(at);
    page->prefetch();
  }
  const auto [at, is_equal] = page->search(key);
  path_[0] = {page, at};
  is_found_ = is_equal;
  has_path_ = true;
  if (!is_found_) return std::nullopt;
  return page->value(at);
}

void Tree::put(BytesView key, BytesView value) {
  RAFT_ASSERT(is_storable(key, value));
  begin_write(key);
  if (is_found_ && owns_path() && path_[0].page->try_overwrite(path_[0].at, value)) return;

  // The value is copied first, because it may point into the leaf that is about to change.
  std::array<char, inline_value_bytes_max> copy;
  const BlobPtr blob = value.size() > copy.size() ? Blob::make(value) : nullptr;
  if (!blob) value.copy(copy.data(), value.size());
  const Cell cell{key_, {blob ? blob->bytes() : copy.data(), value.size()}, blob.get()};
  own_path();
  apply(0, {.at = path_[0].at, .removed = is_found_ ? 1U : 0U, .added = {&cell, 1}});
}

void Tree::erase(BytesView key) {
  begin_write(key);
  if (!is_found_) return;
  own_path();
  apply(0, {.at = path_[0].at, .removed = 1});
}

void Tree::append(BytesView separator, const PagePtr& leaf) {
  const Cell link{.key = separator, .child = leaf.get()};
  if (root_->is_leaf()) {
    const std::array links{Cell{.child = root_.get()}, link};
    has_path_ = false;
    root_ = root_->size() == 0 ? leaf : Page::make(1, links);
    return;
  }
  begin_write(separator);
  own_path();
  apply(1, {.at = path_[1].page->size(), .added = {&link, 1}});
}

// Sets `path_` to the place of `key`, for one write.
void Tree::begin_write(BytesView key) {
  if (!has_path_ || key != key_) find(key);
  has_path_ = false;
}

// Whether all pages on `path_` are unshared, and so may be changed in place. Like own_path(), this
// must check the reference counts from the root down, for two reasons:
// - A page with one reference is still shared if its parent is shared.
// - A bottom-up check could miss a concurrent reader. It finds a child unshared; the reader then
//   takes a reference to the child and releases the parent; now the parent looks unshared too.

bool Tree::owns_path() const {
  for (std::size_t height = root_->height() + 1; height-- > 0;) {
    if (path_[height].page->is_shared()) return false;
  }
  return true;
}

void Tree::own_path() {
  const std::size_t top = root_->height();
  for (std::size_t height = top + 1; height-- > 0;) {
    if (!path_[height].page->is_shared()) continue;
    const PagePtr copy = path_[height].page->copy();
    path_[height].page = copy.get();
    if (height == top) {
      root_ = copy;
    } else {
      path_[height + 1].page->set_child(path_[height + 1].at, copy);
    }
  }
}

/// Applies `edit` to the page at `path_[height]`. If the edit does not fit in place, builds new
/// pages and recursively edits the parent to point to them. Only the deepest recursive call changes
/// the tree, after all allocations have succeeded.
void Tree::apply(std::size_t height, const Edit& edit) {
  Page& page = *path_[height].page;
  const Page::Fit fit = page.fit(edit);
  if (fit == Page::Fit::fits) return page.apply(edit);

  Rebuild rebuild(height);
  if (&page == root_.get()) {
    rebuild.add(page, edit);
    root_ = rebuild.make_root();
    return;
  }
  // A page that underflows is merged with a sibling. The result is split again if it is too large.
  const auto [parent, at] = path_[height + 1];
  const std::size_t count = fit == Page::Fit::underflows ? 2 : 1;
  const std::size_t first = count == 2 && at > 0 ? at - 1 : at;
  for (std::size_t each = first; each < first + count; ++each) {
    rebuild.add(*parent->child(each), each == at ? edit : Edit{});
  }
  const Bytes lower_bound = Bytes(parent->prefix()).append(parent->suffix(first));
  apply(height + 1, {.at = first, .removed = count, .added = rebuild.make_pages(lower_bound)});
}

}  // namespace raft::btree
