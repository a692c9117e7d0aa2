// The readers' side of the B+ tree. The caller holds a reference to the root that it passes.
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
/// Starts to load what the lookups of these keys will read, so that they wait for memory together.
void prefetch(const Page& root, std::span<const Bytes> keys);

/// Visits the keys that are not less than `begin`, in ascending order.
void ascend(const Page& root, BytesView begin, const Visitor& visit);
/// Visits the keys that are less than `end`, or all of them, in descending order.
void descend(const Page& root, std::optional<BytesView> end, const Visitor& visit);

/// Reads a tree once, and releases each page that it has passed: the writer need not copy those any
/// more, and the ones that it has copied are freed a few at a time.
class View final : public OrderedMap::View {
 public:
  explicit View(const PagePtr& root) : unread_{root} {}
  Result<bool> next(const Visitor& visit) override;

 private:
  std::vector<PagePtr> unread_;  // Subtrees in descending order, so the next one is the last.
  std::size_t at_ = 0;           // The next cell, if that subtree is a leaf.
  Bytes key_;
};

}  // namespace raft::btree
