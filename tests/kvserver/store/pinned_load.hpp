// A load that reaches each rule of the machine, and a hash of all that replicas must agree on.
// released_rules_test.cpp pins that hash, so nothing here may change. A rule that this load does
// not reach needs another load beside it.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "kvserver/store/store.hpp"
#include "tests/libraft/storage/random.hpp"
#include "util/crc32c.hpp"

namespace kv::test {

class PinnedLoad {
 public:
  /// With an odd seed the cluster begins at version 1, and is upgraded step by step to `last`.
  PinnedLoad(std::uint64_t seed, std::uint32_t last)
      : random_(seed), last_(last), version_(seed % 2 == 0 ? last : 1), is_large_(seed % 8 < 2) {}

  std::uint64_t run() {
    set_limit(usual_limit());
    for (int phase = 1; phase <= (is_large_ ? 40 : 120); ++phase) {
      if (phase % 8 == 0 && version_ < last_) ++version_;
      run_phase();
      add_snapshot();
    }
    store_->machine().on_restored({std::uint64_t{1} << 50});
    add(encode(store_->state()));
    return hash_;
  }

  /// Makes room behind so many small keys that the search for victims reaches its bounds. They are
  /// all queued, and those with a short `ttl` are in their last minute by then.
  std::uint64_t run_crowded(std::uint64_t small_keys, raft::Duration ttl, int larger_keys) {
    version_ = last_;
    set_limit(1);  // The queues begin near the limit, and then go on without one.
    put_new(1, {}, ttl);
    set_limit(0);
    for (std::uint64_t left = small_keys - 1; left > 0; left -= std::min(left, operations_max)) {
      put_new(std::min(left, operations_max), {}, ttl);
    }
    for (int key = 0; key < larger_keys; ++key) put_new(1, some_value(), std::chrono::hours(1));
    time_ += std::chrono::seconds(20);
    const std::uint64_t bytes = store_->state().bytes;
    if (small_keys % 2 == 0) {
      set_limit(bytes);
    } else {
      set_limit(bytes - 20'000);
      for (int key = 0; key < 20; ++key) put_new(1, {}, {});
    }
    for (int key = 0; key < 4; ++key) {
      put_new(1, Bytes(growth_step + random_.below(growth_step), 'v'), std::chrono::hours(1));
      add_snapshot();
    }
    return hash_;
  }

  /// Reads as many bytes as a command may, and one more. Then one batch overfills an empty store.
  std::uint64_t run_large_commands() {
    version_ = last_;
    put_new(2, Bytes(values_read_max / 2, 'v'), {});
    put_new(1, "v", {});
    const std::array keys{key_of(0), key_of(1), key_of(2)};
    Command command;
    for (const Bytes& key : keys) {
      command.push_back({command.empty() ? Kind::touch : Kind::get, key});
      apply(encode(command));
    }
    apply(encode(Command{{Kind::erase_prefix}}));
    set_limit(50'000);
    put_new(100, Bytes(1000, 'v'), std::chrono::hours(1));
    add_snapshot();
    return hash_;
  }

 private:
  template <class T, std::size_t size>
  T one_of(const T (&choices)[size]) {
    return choices[random_.below(size)];
  }

  std::uint64_t usual_limit() const { return is_large_ ? 1 << 20 : 64 << 10; }

  // Whole seconds often put a deadline exactly on the edge of a rule.
  raft::Duration some_ttl() {
    return std::chrono::seconds(one_of({0, 1, 30, 60, 61, 62, 90, 119, 120, 3600, 3600, 3600}));
  }

  Bytes some_value() {
    const std::size_t bytes_max = one_of({1U, 1U, 60U, 600U, 5000U, is_large_ ? 300'000U : 9000U});
    return Bytes(random_.below(bytes_max), 'v');
  }

  // The keys of the last phases are likely still there, or have only just been evicted.
  std::uint64_t some_former_number() {
    const std::uint64_t back = random_.below(one_of({4U, 60U, 400U, 4000U}));
    return written_ - std::min(written_, back);
  }

  static Bytes key_of(std::uint64_t number) { return std::to_string(10'000 + number); }

  void run_phase() {
    if (random_.one_in(3)) time_ += std::chrono::seconds(one_of({1, 1, 2, 29, 30, 58, 60}));
    switch (random_.below(12)) {
      case 0:
        return change_limit();
      case 1:
        return tick();
      case 2:
      case 3:
        return read_keys();
      case 4:
        return write_run(some_former_number());
      case 5:
      case 6:
      case 7:
        return write_run(written_);
      case 8:
        return send_odd_command();
      default:
        return mix_operations();
    }
  }

  void set_limit(std::uint64_t bytes) {
    apply(encode(Command{{Kind::set_limit, {}, std::to_string(bytes)}}));
  }

  void change_limit() {
    const std::uint64_t bytes = store_->state().bytes;
    const std::uint64_t usual = usual_limit();
    set_limit(one_of({usual, usual, usual, 4 * usual, std::uint64_t{0}, bytes, bytes / 2, 2 * bytes,
                      bytes - bytes / 16, bytes - std::min(bytes, growth_step)}));
    if (random_.one_in(2)) mix_operations();
  }

  void tick() {
    for (std::uint64_t left = 1 + random_.below(8); left > 0; --left) apply(encode(Command{}));
  }

  // Writes consecutive keys with one value and one ttl.
  void write_run(std::uint64_t number) {
    const Bytes value = random_.one_in(2) ? Bytes() : some_value();
    const raft::Duration ttl = some_ttl();
    const std::size_t width = value.size() > 100 ? 1 : one_of({1U, 16U, is_large_ ? 128U : 16U});
    const std::size_t count = is_large_ && value.empty() ? operations_max : width;
    for (std::uint64_t left = 1 + random_.below(value.size() > 5000 ? 3 : 16); left > 0; --left) {
      put(number, count, value, ttl);
      number += count;
    }
  }

  void put(std::uint64_t number, std::size_t count, const Bytes& value, raft::Duration ttl) {
    std::vector<Bytes> keys(count);
    Command command;
    for (Bytes& key : keys) {
      key = key_of(number++);
      command.push_back({Kind::put, key, value, Always{}, ttl});
    }
    apply(encode(command));
    written_ = std::max(written_, number);
  }

  void put_new(std::size_t count, const Bytes& value, raft::Duration ttl) {
    put(written_, count, value, ttl);
  }

  void read_keys() {
    const std::uint64_t first = some_former_number();
    const std::uint64_t count = one_of({3U, 40U, 512U});
    Bytes marks;
    for (std::uint64_t number = first; number < first + count; ++number) {
      const Bytes key = key_of(number);
      const std::optional<Item> item = store_->get(key).value();
      append_mark({key, item ? item->expires : LogTime{time_}}, marks);
    }
    apply(encode(Command{{Kind::mark_read, {}, marks}}));
  }

  Condition some_condition(const Bytes& key) {
    if (!random_.one_in(8)) return Always{};
    const std::optional<Item> item = store_->get(key).value();
    const Index present = item ? item->change_index : Index{};
    return one_of<Condition>({Exists{}, Unchanged{}, Unchanged{present}, Unchanged{present}});
  }

  void mix_operations() {
    for (std::uint64_t left = 1 + random_.below(40); left > 0; --left) {
      const std::size_t width = one_of({1U, 1U, 1U, 2U, 5U});
      std::uint64_t number = some_former_number();
      std::vector<Bytes> keys(width);
      std::vector<Bytes> values(width);
      Command command;
      for (std::size_t at = 0; at < width; ++at) {
        const Kind kind = one_of({Kind::put, Kind::put, Kind::put, Kind::erase, Kind::increment,
                                  Kind::touch, Kind::touch, Kind::get});
        keys[at] = (kind == Kind::increment && !random_.one_in(8) ? "n" : "") + key_of(number++);
        if (kind == Kind::put) values[at] = some_value();
        if (kind == Kind::increment) values[at] = one_of({"1", "-70", "x", "9223372036854775807"});
        command.push_back({kind, keys[at], values[at], some_condition(keys[at]), some_ttl()});
      }
      const Fingerprint request = random_.one_in(8) ? Fingerprint(left) : std::nullopt;
      apply(encode(command, request, random_.one_in(2) ? std::optional(index_) : std::nullopt));
    }
  }

  // Erases a prefix, or sends a command that may be malformed or of a kind that no version has.
  void send_odd_command() {
    const Bytes prefix = key_of(some_former_number()).substr(0, 1 + random_.below(4));
    if (random_.one_in(2)) return apply(encode(Command{{Kind::erase_prefix, prefix}}));
    const Bytes key(one_of<std::size_t>({0, 0, 1, key_bytes_max}), 'k');
    const Operation operation{static_cast<Kind>(random_.below(9)), key, one_of({"", "x", "70000"})};
    Bytes command = encode(Command(random_.one_in(6) ? 2 : 1, operation));
    if (random_.one_in(6)) command.pop_back();
    apply(command);
  }

  void apply(const Bytes& command) {
    index_ = index_.next();
    const raft::ClusterVersion version{std::min(version_, 3U), version_};
    const raft::AppliedEntry entry{index_, {1}, {time_}, command, version};
    try {
      const Bytes replies = store_->machine().apply(entry);
      add(replies);
      add(store_->machine().reply_to_remember(entry, replies));
    } catch (const raft::NewerFormat&) {
      add("newer");
    }
    add(encode(store_->state()));
  }

  void add_snapshot() { add(raft::read_all(*store_->machine().capture()).value()); }
  void add(BytesView bytes) { hash_ = (hash_ ^ raft::util::crc32c(bytes)) * 0x100000001b3; }

  raft::Random random_;
  const std::uint32_t last_;
  std::uint32_t version_;
  const bool is_large_;  // Some rules need thousands of keys. The others are cheaper with few.
  const std::unique_ptr<Store> store_ = Store::in_memory(0);
  Index index_;
  raft::Duration time_{0};
  std::uint64_t written_ = 0;  // The keys with lower numbers have been written.
  std::uint64_t hash_ = 0;
};

inline std::uint64_t hash_of_pinned_loads(std::uint32_t version) {
  std::uint64_t seed = 0;
  std::uint64_t hash = PinnedLoad(seed, version).run_large_commands();
  while (seed < 24) hash = hash * 31 + PinnedLoad(seed++, version).run();
  for (const std::uint64_t small_keys : {1024U, 1025U, 2048U, 2049U}) {
    for (const auto& [seconds, larger_keys] : {std::pair(70, 0), {70, 40}, {3600, 40}}) {
      const std::chrono::seconds ttl(seconds);
      hash = hash * 31 + PinnedLoad(seed++, version).run_crowded(small_keys, ttl, larger_keys);
    }
  }
  return hash;
}

}  // namespace kv::test
