// What the tests of eviction share.
#pragma once

#include "support.hpp"

namespace kv::eviction_cases {

using namespace std::chrono_literals;
using test::Driver;
using test::TemporaryFolder;

inline constexpr std::size_t value_bytes = 1000;
inline constexpr std::uint64_t key_cost = 2 * (State::key_overhead + 7) + value_bytes;

inline Bytes name(std::uint64_t number) { return std::to_string(1'000'000 + number); }

/// A store that is used as a cache, with one entry after the other.
class Bounded {
 public:
  Bounded(bool is_durable, std::uint64_t room, std::uint32_t version = machine_version)
      : driver(is_durable ? test::open_store(folder / "kv") : Store::in_memory()) {
    driver.version = version;
    apply({{Kind::set_limit, {}, std::to_string(room * key_cost)}});
  }

  Replies apply(const Command& command) {
    index = index.next();
    Replies replies = driver.apply_all(command, index, time);
    driver.commit(index);
    return replies;
  }
  void put(const Bytes& key, raft::Duration ttl = 24h, std::size_t bytes = value_bytes) {
    apply({{Kind::put, key, Bytes(bytes, 'v'), Always{}, ttl}});
  }
  void fill(std::uint64_t first, std::uint64_t end, raft::Duration ttl = 24h) {
    for (; first < end; ++first) put(name(first), ttl);
  }
  /// Adds the key to `marks`, if it is there.
  bool read(const Bytes& key) {
    const std::optional<Item> item = driver.store().get(key).value();
    if (item) append_mark({key, item->expires}, marks);
    return item.has_value();
  }
  void propose_marks() { apply({{Kind::mark_read, {}, std::exchange(marks, {})}}); }
  std::uint64_t count(std::uint64_t first, std::uint64_t end) {
    std::uint64_t held = 0;
    for (; first < end; ++first) held += driver.store().get(name(first)).value() ? 1U : 0U;
    return held;
  }
  State state() { return driver.store().state(); }
  Bytes snapshot() { return test::read_all(*driver.store().machine().capture()); }

  const TemporaryFolder folder;
  Driver driver;
  Index index;
  raft::Duration time = 1s;
  Bytes marks;
};

}  // namespace kv::eviction_cases
