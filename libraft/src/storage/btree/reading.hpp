// Read-only operations on the B+ tree. The caller must keep the root page alive during a call.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include <libraft/ordered_map.hpp>
#include "storage/btree/page.hpp"

namespace raft::btree {

using Visitor = OrderedMap::Visitor;

std::optional<BytesView> lookup(const Page& root, BytesView key);
/// Prefetches the pages and values for these keys, so that their cache misses overlap.
void prefetch(const Page& root, std::span<const Bytes> keys);

/// Visits the keys that are not less than `begin`, in ascending order.
void ascend(const Page& root, BytesView begin, const Visitor& visit);
/// Visits the keys that are less than `end`, or all of them, in descending order.
void descend(const Page& root, std::optional<BytesView> end, const Visitor& visit);

/// Iterates over a tree once, and releases each page after reading it. Releasing pages early saves
/// the writer from copying them on write. It also gradually frees the pages that the writer has
/// already replaced.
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
