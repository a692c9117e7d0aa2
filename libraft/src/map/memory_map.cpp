// The ordered map in memory: the public interface over the B+ tree of btree/.
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>

#include <libraft/ordered_map.hpp>
#include "map/btree/builder.hpp"
#include "map/btree/limits.hpp"
#include "map/btree/reading.hpp"
#include "map/btree/tree.hpp"
#include "util/mutex.hpp"

namespace raft {
namespace {

// The least key that is greater than all keys with the prefix, if there is one.
std::optional<Bytes> end_of_prefix(BytesView prefix) {
  while (prefix.ends_with('\xff')) prefix.remove_suffix(1);
  if (prefix.empty()) return std::nullopt;
  Bytes end(prefix);
  end.back() = static_cast<char>(static_cast<unsigned char>(end.back()) + 1);
  return end;
}

void visit_range(const btree::Page& root, const OrderedMap::Range& range,
                 const OrderedMap::Visitor& visit, const OrderedMap::Skip& skip) {
  if (range.before) {
    const std::optional<BytesView> value = btree::lookup(root, *range.before);
    if (value && !visit(*range.before, *value)) return;
  }
  bool is_stopped = false;  // By the visitor, and not by the end of the range.
  const auto visit_within_prefix = [&](BytesView key, BytesView value) {
    if (!key.starts_with(range.prefix)) return false;
    is_stopped = !visit(key, value);
    return !is_stopped;
  };
  const OrderedMap::Visitor within_prefix = std::cref(visit_within_prefix);  // No allocation.
  std::optional<BytesView> after = range.after;
  do {
    is_stopped = false;
    if (range.descending) {
      btree::descend(root, after ? Bytes(*after) : end_of_prefix(range.prefix), within_prefix);
    } else {
      btree::ascend(root, after ? Bytes(*after) + '\0' : Bytes(range.prefix), within_prefix);
    }
    after = is_stopped && skip ? skip() : std::nullopt;
  } while (after);
}

// The view of a map whose content is discarded. An empty view would pass for a valid snapshot.
class BusyView final : public OrderedMap::View {
 public:
  Result<bool> next(const OrderedMap::Visitor&) override { return Errc::busy; }
};

/// When a replacement frees the content that it replaces.
enum class Freeing { before_loading, after_loading };

class MemoryMap final : public OrderedMap {
 public:
  explicit MemoryMap(Freeing freeing) : freeing_(freeing) {}

  void expect(std::span<const Bytes> keys) override { btree::prefetch(*tree_.root(), keys); }
  std::optional<BytesView> find(BytesView key) override { return tree_.find(key); }
  Result<void> put(BytesView key, BytesView value) override {
    if (!btree::is_storable(key, value)) return btree::too_large(key, value);
    tree_.put(key, value);
    return {};
  }
  void erase(BytesView key) override { tree_.erase(key); }

  // walk(), get() and scan() hold a reference to the root page, because `visit` may write to the
  // map. While the root is shared, a write copies pages instead of changing those being read.

  void walk(const Range& range, const Visitor& visit) override {
    const Reader reader(*this);
    if (reader.root()) visit_range(*reader.root(), range, visit, {});
  }

  Result<void> get(std::span<const Bytes> keys, const Visitor& visit) const override {
    const Reader reader(*this);
    if (!reader.root()) return Errc::busy;
    btree::prefetch(*reader.root(), keys);
    for (const Bytes& key : keys) {
      const std::optional<BytesView> value = btree::lookup(*reader.root(), key);
      if (value && !visit(key, *value)) break;
    }
    return {};
  }

  Result<void> skip_scan(const Range& range, const Visitor& visit,
                         const Skip& skip) const override {
    const Reader reader(*this);
    if (!reader.root()) return Errc::busy;
    visit_range(*reader.root(), range, visit, skip);
    return {};
  }

  std::unique_ptr<View> view() override {
    const Reader reader(*this);
    if (!reader.root()) return std::make_unique<BusyView>();
    return std::make_unique<btree::View>(reader.root());
  }

  std::unique_ptr<Replacement> replace() override {
    if (freeing_ == Freeing::before_loading) discard();
    return std::make_unique<NewTree>(*this);
  }

 private:
  /// One running read. It keeps the content alive, and discard() waits for its end.
  class Reader {
   public:
    explicit Reader(const MemoryMap& map) : map_(map) {
      const util::MutexLock lock(map_.mutex_);
      if (map_.is_discarded_) return;
      root_ = map_.tree_.root();
      ++map_.readers_;
    }
    ~Reader() {
      if (!root_) return;
      root_.reset();
      const util::MutexLock lock(map_.mutex_);
      if (--map_.readers_ == 0) map_.readers_left_.notify();
    }
    Reader(const Reader&) = delete;
    Reader& operator=(const Reader&) = delete;

    /// Null if the content is discarded.
    const btree::PagePtr& root() const { return root_; }

   private:
    const MemoryMap& map_;
    btree::PagePtr root_;
  };

  class NewTree final : public Replacement {
   public:
    explicit NewTree(MemoryMap& map) : map_(map) {}

    Result<void> add(BytesView key, BytesView value) override {
      if (!btree::is_storable(key, value)) return btree::too_large(key, value);
      builder_.add(key, value);
      return {};
    }

    Result<void> finish(Index, std::span<const MetaRecord>) override {
      btree::Tree& tree = builder_.finish();
      const util::MutexLock lock(map_.mutex_);
      tree.swap(map_.tree_);
      map_.is_discarded_ = false;
      return {};
    }

   private:
    MemoryMap& map_;
    // After finish(), holds the map's old content until this object is freed.
    btree::Builder builder_;
  };

  // Frees the content on this thread. Without the wait, a reader on an event loop could hold the
  // last reference, and would stall that loop for seconds.
  void discard() {
    btree::Tree former;  // Declared first, so that it is freed after the mutex is released.
    const util::MutexLock lock(mutex_);
    former.swap(tree_);
    is_discarded_ = true;
    while (readers_ != 0) readers_left_.wait(mutex_);
  }

  const Freeing freeing_;
  btree::Tree tree_;
  // Also protects the root pointer of `tree_`, which a replacement may swap on another thread
  // during a read.
  mutable util::Mutex mutex_;
  bool is_discarded_ RAFT_GUARDED_BY(mutex_) = false;  // From discard() until the next finish().
  mutable std::size_t readers_ RAFT_GUARDED_BY(mutex_) = 0;
  mutable util::Condition readers_left_;
};

}  // namespace

std::unique_ptr<OrderedMap> make_memory_map() {
  return std::make_unique<MemoryMap>(Freeing::after_loading);
}

std::unique_ptr<OrderedMap> make_single_copy_memory_map() {
  return std::make_unique<MemoryMap>(Freeing::before_loading);
}

}  // namespace raft
