#include "map/btree/reading.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace raft::btree {
namespace {

// Each visiting function returns false as soon as the visitor does. `key` is a reused buffer in
// which the full key is assembled.

bool visit_cell(const Page& leaf, std::size_t at, Bytes& key, const Visitor& visit) {
  constexpr std::size_t ahead = 4;
  if (at + ahead < leaf.size()) fetch_line(leaf.value(at + ahead).data());
  return visit(key.assign(leaf.prefix()).append(leaf.suffix(at)), leaf.value(at));
}

bool visit_up(const Page& page, std::optional<BytesView> begin, Bytes& key, const Visitor& visit) {
  std::size_t at = 0;
  if (begin) at = page.is_leaf() ? page.search(*begin).at : page.route(*begin);
  for (; at < page.size(); ++at, begin.reset()) {
    const bool continues = page.is_leaf() ? visit_cell(page, at, key, visit)
                                          : visit_up(*page.child(at), begin, key, visit);
    if (!continues) return false;
  }
  return true;
}

bool visit_down(const Page& page, std::optional<BytesView> end, Bytes& key, const Visitor& visit) {
  for (std::size_t at = end ? page.search(*end).at : page.size(); at-- > 0; end.reset()) {
    const bool continues = page.is_leaf() ? visit_cell(page, at, key, visit)
                                          : visit_down(*page.child(at), end, key, visit);
    if (!continues) return false;
  }
  return true;
}

const Page* child_for(const Page& page, BytesView key) {
  const Page* const child = page.child(page.route(key));
  child->prefetch();
  return child;
}

void prefetch_value(BytesView value) {
  constexpr std::size_t line_bytes = 64;
  const std::size_t bytes = std::min(value.size(), 4 * line_bytes);
  for (std::size_t offset = 0; offset < bytes; offset += line_bytes) {
    fetch_line(value.data() + offset);
  }
}

}  // namespace

std::optional<BytesView> lookup(const Page& root, BytesView key) {
  const Page* page = &root;
  while (!page->is_leaf()) page = child_for(*page, key);
  const auto [at, is_equal] = page->search(key);
  if (!is_equal) return std::nullopt;
  return page->value(at);
}

void prefetch(const Page& root, std::span<const Bytes> keys) {
  // Skip prefetching for a tree below this height. Such a tree fits in the CPU cache, so the extra
  // traversal would cost more than it saves.
  constexpr std::size_t height_min = 3;
  if (root.height() < height_min || keys.size() < 2) return;
  std::array<const Page*, 8> pages{};
  while (!keys.empty()) {
    const std::size_t count = std::min(keys.size(), pages.size());
    pages.fill(&root);
    for (std::size_t height = root.height(); height > 0; --height) {
      for (std::size_t i = 0; i < count; ++i) pages[i] = child_for(*pages[i], keys[i]);
    }
    for (std::size_t i = 0; i < count; ++i) {
      if (const auto value = lookup(*pages[i], keys[i])) prefetch_value(*value);
    }
    keys = keys.subspan(count);
  }
}

void ascend(const Page& root, BytesView begin, const Visitor& visit) {
  Bytes key;
  visit_up(root, begin, key, visit);
}

void descend(const Page& root, std::optional<BytesView> end, const Visitor& visit) {
  Bytes key;
  visit_down(root, end, key, visit);
}

Result<bool> View::next(const Visitor& visit) {
  while (!unread_.empty()) {
    const Page& page = *unread_.back();
    if (page.is_leaf()) {
      while (at_ < page.size()) {
        const bool continues = visit_cell(page, at_, key_, visit);
        ++at_;
        if (!continues) return true;
      }
      at_ = 0;
      unread_.pop_back();
    } else {
      // Reserves first, so that no allocation can fail while the stack is half updated.
      unread_.reserve(unread_.size() + page.size());
      const PagePtr parent = std::move(unread_.back());
      unread_.pop_back();
      for (std::size_t at = parent->size(); at-- > 0;) unread_.emplace_back(parent->child(at));
    }
  }
  return false;
}

}  // namespace raft::btree
