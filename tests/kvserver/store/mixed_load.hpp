// Commands for a cache of 1 MiB that come in phases, each with its own sizes and kind of use.
#pragma once

#include <array>
#include <chrono>
#include <string>
#include <vector>

#include "kvserver/store/store.hpp"
#include "tests/libraft/storage/random.hpp"

namespace kv::test {

/// A test pins what versions 1 and 2 make of these commands, so they must not change.
class MixedLoad {
 public:
  explicit MixedLoad(std::uint64_t seed) : random_(seed) {}

  /// The next command for `store`, to be applied at time(). Marks need version 2.
  Bytes next(const Store& store, bool may_mark) {
    time_ += std::chrono::milliseconds(1);
    if (store.state().limit == 0) return encode(Command{{Kind::set_limit, {}, "1048576"}});
    if (left_ == 0) begin_phase();
    --left_;
    if (random_.one_in(40)) return encode(Command{});
    std::vector<Bytes> keys(value_.size() < 100 ? operations_max : 1);
    for (Bytes& key : keys) key = std::to_string(number_++);
    Command command;
    Bytes marks;
    for (const Bytes& key : keys) {
      command.push_back({Kind::put, key, value_, Always{}, ttl_});
      if (!reads_ || !may_mark) continue;
      if (const auto item = store.get(key).value()) append_mark({key, item->expires}, marks);
    }
    return encode(marks.empty() ? command : Command{{Kind::mark_read, {}, marks}});
  }
  raft::Duration time() const { return time_; }

 private:
  // A phase writes new keys, or uses those of the last phase again.
  void begin_phase() {
    constexpr std::array<std::size_t, 8> sizes{0, 0, 1, 50, 3000, 40'000, 300'000, 900'000};
    constexpr std::array<int, 8> seconds{30, 70, 70, 100, 3600, 3600, 3600, 3600};
    if (random_.one_in(3)) time_ += std::chrono::seconds(random_.below(40));
    reads_ = random_.one_in(2);
    ttl_ = std::chrono::seconds(seconds.at(random_.below(seconds.size())));
    if (random_.one_in(3) && length_ != 0) {
      number_ = first_;
      if (random_.one_in(4)) value_.resize(sizes.at(random_.below(sizes.size())), 'v');
    } else {
      first_ = number_;
      value_.assign(sizes.at(random_.below(sizes.size())), 'v');
      length_ = 1 + random_.below(value_.size() < 100 ? 30 : 6);
    }
    left_ = length_;
  }

  raft::Random random_;
  raft::Duration time_{0};
  std::uint64_t number_ = 0;  // Of the next key.
  // Of the phase.
  std::uint64_t first_ = 0;
  std::uint64_t length_ = 0;
  std::uint64_t left_ = 0;
  Bytes value_;
  raft::Duration ttl_{0};
  bool reads_ = false;
};

/// A hash of the snapshots after 150 entries of version 1 and after each 150 of version 2.
inline std::uint64_t hash_of_released_rules(std::uint64_t seed) {
  const auto store = Store::in_memory();
  MixedLoad load(seed);
  std::uint64_t hash = 0;
  for (Index index{1}; index.value <= 600; index = index.next()) {
    const std::uint32_t version = index.value <= 150 ? 1 : 2;
    const Bytes command = load.next(*store, version == 2);
    store->machine().apply({index, {1}, {load.time()}, command, {version, version}});
    if (index.value % 150 != 0) continue;
    const Bytes snapshot = raft::read_all(*store->machine().capture()).value();
    for (const char byte : snapshot) hash = hash * 31 + static_cast<unsigned char>(byte);
  }
  return hash;
}

}  // namespace kv::test
