// The ordered map in memory: the public interface over the B+ tree of btree/.
#include <memory>
#include <optional>

#include <libraft/ordered_map.hpp>
#include "storage/btree/reading.hpp"
#include "storage/btree/tree.hpp"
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

class MemoryMap final : public OrderedMap {
 public:
  void expect(std::span<const Bytes> keys) override { btree::prefetch(*tree_.root(), keys); }
  std::optional<BytesView> find(BytesView key) override { return tree_.find(key); }
  void select(BytesView key) override { tree_.find(key); }
  void put(BytesView value) override { tree_.put(value); }
  void erase() override { tree_.erase(); }
  void walk(const Range& range, const Visitor& visit) override { scan(range, visit).value(); }

  std::unique_ptr<View> view() override { return std::make_unique<btree::View>(tree_.root()); }
  std::unique_ptr<Replacement> replace() override { return std::make_unique<NewTree>(*this); }

  // get() and scan() hold a reference to the root page, because `visit` may write to the map. While
  // the root is shared, a write copies pages instead of changing those being read.

  Result<void> get(std::span<const Bytes> keys, const Visitor& visit) const override {
    const btree::PagePtr root = present_root();
    btree::prefetch(*root, keys);
    for (const Bytes& key : keys) {
      const std::optional<BytesView> value = btree::lookup(*root, key);
      if (value && !visit(key, *value)) break;
    }
    return {};
  }

  Result<void> scan(const Range& range, const Visitor& visit) const override {
    const btree::PagePtr root = present_root();
    if (!range.before.empty()) {
      const std::optional<BytesView> value = btree::lookup(*root, range.before);
      if (value && !visit(range.before, *value)) return {};
    }
    const Visitor within_prefix = [&](BytesView key, BytesView value) {
      return key.starts_with(range.prefix) && visit(key, value);
    };
    if (range.descending) {
      const auto end = range.after ? Bytes(*range.after) : end_of_prefix(range.prefix);
      btree::descend(*root, end, within_prefix);
    } else {
      const Bytes begin = range.after ? Bytes(*range.after) + '\0' : Bytes(range.prefix);
      btree::ascend(*root, begin, within_prefix);
    }
    return {};
  }

 private:
  class NewTree final : public Replacement {
   public:
    explicit NewTree(MemoryMap& map) : map_(map) {}

    Result<void> add(BytesView key, BytesView value) override {
      tree_.find(key);
      tree_.put(value);
      return {};
    }

    Result<void> finish(Index, std::span<const MetaRecord>) override {
      const util::MutexLock lock(map_.replacing_);
      tree_.swap(map_.tree_);
      return {};
    }

   private:
    MemoryMap& map_;
    btree::Tree tree_;  // After finish(), holds the map's old content until this object is freed.
  };

  btree::PagePtr present_root() const {
    const util::MutexLock lock(replacing_);
    return tree_.root();
  }

  btree::Tree tree_;
  // Protects the root pointer of `tree_`. Replacement::finish() may swap the root on another thread
  // during a read.
  mutable util::Mutex replacing_;
};

}  // namespace

std::unique_ptr<OrderedMap> make_memory_map() { return std::make_unique<MemoryMap>(); }

}  // namespace raft
