// Read-only operations on the B+ tree. The caller must keep the root page alive during a call.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include <libraft/ordered_map.hpp>
#include "map/btree/page.hpp"

namespace raft::btree {

using Visitor = OrderedMap::Visitor;

std::optional<BytesView> lookup(const Page& root, BytesView key);
/// Prefetches the pages and values for these keys, so that their cache misses overlap.
void prefetch(const Page& root, std::span<const Bytes> keys);

/// Visits the keys that are not less than `begin`, in ascending order.
void ascend(const Page& root, BytesView begin, const Visitor& visit);
/// Visits the keys that are less than `end`, in descending order. Without `end`, visits all keys.
void descend(const Page& root, std::optional<BytesView> end, const Visitor& visit);

/// Iterates once over a copy-on-write snapshot of the tree. Each page is released as soon as it has
/// been read, so that writers no longer have to copy that page for this view. This also frees
/// obsolete pages gradually, instead of all at the end.
class View final : public OrderedMap::View {
 public:
  explicit View(const PagePtr& root) : unread_{root} {}
  Result<bool> next(const Visitor& visit) override;

 private:
  std::vector<PagePtr> unread_;  // A stack of the unread subtrees, with the lowest keys on top.
  std::size_t at_ = 0;           // The next cell to read, if the top of the stack is a leaf.
  Bytes key_;
};

}  // namespace raft::btree
