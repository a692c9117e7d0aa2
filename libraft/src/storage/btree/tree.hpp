// The writer's side of the B+ tree. It changes a page in place only if no reader can reach it.
#pragma once

#include <array>
#include <cstddef>
#include <optional>

#include "storage/btree/page.hpp"

namespace raft::btree {

/// For one thread at a time. If put() or erase() throws std::bad_alloc, the content is as before.
class Tree {
 public:
  /// A copy of this pointer keeps the present content, for any thread and any time.
  const PagePtr& root() const { return root_; }
  void swap(Tree& other) noexcept { root_.swap(other.root_); }

  /// As in OrderedMap: put() and erase() write the key that was looked up last, once.
  std::optional<BytesView> find(BytesView key);
  void put(BytesView value);
  void erase();

 private:
  struct Step {
    Page* page = nullptr;
    std::size_t at = 0;  // The child that leads on, or the key's index in the leaf.
  };

  bool owns_path() const;
  void own_path();
  void apply(std::size_t height, const Edit& edit);

  PagePtr root_ = Page::make(0, {});

  // The last lookup. Each level at least doubles the number of pages, so no memory holds more.
  BytesView key_;
  bool is_found_ = false;
  std::array<Step, 64> path_;  // By height.
  Bytes key_copy_;             // For put(), which reuses its memory.
};

}  // namespace raft::btree
