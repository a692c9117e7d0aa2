// The search for room passes over few erased records, which cost a store on disk a step each.
#include <iterator>
#include <set>

#include "bounded.hpp"

namespace kv::eviction_cases::tombstones {
namespace {

/// A map in memory that counts the erased keys in the ranges that its writer walks through.
class CountingMap final : public raft::OrderedMap {
 public:
  std::optional<BytesView> find(BytesView key) override { return map_->find(key); }
  Result<void> put(BytesView key, BytesView value) override { return map_->put(key, value); }
  void erase(BytesView key) override {
    erased_.emplace(key);
    map_->erase(key);
  }
  void walk(const Range& range, const Visitor& visit) override {
    Bytes end = Bytes(range.prefix) + '\xff';
    map_->walk(range, [&](BytesView key, BytesView value) {
      const bool goes_on = visit(key, value);
      if (!goes_on) end = key;
      return goes_on;
    });
    const auto first = erased_.upper_bound(Bytes(range.after.value_or(range.prefix)));
    passed += std::distance(first, erased_.upper_bound(end));
  }
  std::unique_ptr<View> view() override { return map_->view(); }
  std::unique_ptr<Replacement> replace() override { return map_->replace(); }
  Result<void> get(std::span<const Bytes> keys, const Visitor& visit) const override {
    return map_->get(keys, visit);
  }
  Result<void> skip_scan(const Range& range, const Visitor& visit,
                         const Skip& skip) const override {
    return map_->skip_scan(range, visit, skip);
  }

  std::ptrdiff_t passed = 0;

 private:
  const std::unique_ptr<OrderedMap> map_ = raft::make_memory_map();
  std::set<Bytes> erased_;
};

/// Two replicas far above their limit. One restarts before each entry, and so remembers nothing.
struct Replicas {
  Replicas() {
    apply({{Kind::put, "pinned", Bytes(100'000, 'v')}});
    for (std::uint64_t key = 0; key < 2000; ++key)
      apply({{Kind::put, name(key), "", Always{}, 1h}});
    apply({{Kind::set_limit, {}, "1000"}});
  }

  /// Returns false if both refuse the command.
  bool apply(const Command& command) {
    index = index.next();
    const Bytes bytes = encode(command);
    const raft::AppliedEntry entry{index, {1}, {1s}, bytes, {4, 4}};
    Machine restarted(*other_map, history);
    if (index.value > 1) REQUIRE(restarted.load());
    const Bytes replies = restarted.apply(entry);
    restarted.save(index);
    REQUIRE(machine.apply(entry) == replies);
    return !is_refusal(decode_replies(replies).value());
  }
  bool put(std::size_t bytes) {
    return apply({{Kind::put, "new/" + name(index.value), Bytes(bytes, 'v')}});
  }

  CountingMap map;
  const std::unique_ptr<raft::OrderedMap> other_map = raft::make_memory_map();
  ChangeHistory history{ChangeHistory::bytes_max_usual};
  Machine machine{map, history};
  Index index;
};

// Catches writes that get ever slower, since each passes over all keys that were evicted before.
TEST_CASE("above a lowered limit writes pass over an evicted key about once", "[kv][evict]") {
  Replicas replicas;
  for (int count = 0; count < 60; ++count) REQUIRE(replicas.put(4096));
  replicas.machine.publish();
  const auto evicted = static_cast<std::ptrdiff_t>(replicas.machine.published().state().evicted);
  CHECK(evicted > 900);
  CHECK(replicas.map.passed < 2 * evicted);
}

// Catches a search that misses the keys before the place where the last one has stopped.
TEST_CASE("whether a write finds room does not depend on earlier searches", "[kv][evict]") {
  Replicas replicas;
  for (int count = 0; count < 60; ++count) {
    CHECK_FALSE(replicas.put(600'000));
    CHECK(replicas.put(4096));
  }
  for (std::size_t bytes = 300'000; bytes > 4096; bytes -= bytes / 8) replicas.put(bytes);
  CHECK_FALSE(replicas.put(8192));
}

// Catches writes that each pass over the tombstones of all renewals.
TEST_CASE("beside a lock, writes pass over a renewal about once", "[kv][evict][pin]") {
  CountingMap map;
  ChangeHistory history{ChangeHistory::bytes_max_usual};
  Machine machine{map, history};
  Index index;
  raft::Duration time = 1s;
  const auto apply = [&](const Command& command) {
    index = index.next();
    machine.apply({index, {1}, {time += 1ms}, encode(command), {4, 5}});
  };
  const Bytes value(value_bytes, 'v');
  apply({{Kind::set_limit, {}, std::to_string(200 * key_cost)}});
  for (std::uint64_t key = 0; key < 400; ++key)
    apply({{Kind::put, name(key), value, Always{}, 9h}});
  for (int renewal = 0; renewal < 2000; ++renewal)
    apply({{Kind::put, "session", "", Always{}, 1h}});
  map.passed = 0;
  for (std::uint64_t key = 400; key < 500; ++key) {
    apply({{Kind::put, "lock", "", Unchanged{}, 1ms}});
    apply({{Kind::put, name(key), value, Always{}, 9h}});
  }
  CHECK(map.passed < 2 * 2000);
}

}  // namespace
}  // namespace kv::eviction_cases::tombstones
