// The store in memory as a cache: how often it hits, and what expiry and eviction cost.
//
//     cache-bench                        hit ratios, and writes among 100,000 keys
//     cache-bench plain|ttl|full KEYS    costs among many keys, for write_cost.py
#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <random>
#include <string>
#include <vector>

#include "kvserver/store/store.hpp"

namespace {

using kv::Bytes;
using kv::Kind;
using Clock = std::chrono::steady_clock;

constexpr std::uint64_t keys = 100'000;
constexpr std::size_t value_bytes = 100;
constexpr auto hour = std::chrono::hours(1);

/// Drives a store as the group does, a microsecond of the log's time for each entry.
class Cache {
 public:
  void apply(const kv::Operation& operation) { execute({operation}); }
  void tick() { execute({}); }
  const kv::Store& store() const { return *store_; }

 private:
  void execute(const kv::Command& command) {
    index_ = index_.next();
    time_ += std::chrono::microseconds(1);
    const Bytes bytes = kv::encode(command);
    store_->machine().apply({index_, {1}, {time_}, bytes});
  }

  std::unique_ptr<kv::Store> store_ = kv::Store::in_memory();
  raft::Index index_;
  raft::Duration time_{0};
};

Bytes key_of(std::uint64_t number) { return "user/" + std::to_string(number * 7919 % keys); }

/// The n-th most wanted key is asked for 1/n as often as the first one (Zipf).
class Skewed {
 public:
  Skewed() {
    double sum = 0;
    for (std::uint64_t rank = 1; rank <= keys; ++rank) {
      sum += 1 / static_cast<double>(rank);
      sums_.push_back(sum);
    }
  }
  std::uint64_t next() {
    const double at = std::uniform_real_distribution<>(0, sums_.back())(random_);
    return static_cast<std::uint64_t>(std::lower_bound(sums_.begin(), sums_.end(), at) -
                                      sums_.begin());
  }
  /// What a cache of so many keys hits that knows the future.
  double best(std::uint64_t cached) const { return sums_[cached - 1] / sums_.back(); }

 private:
  std::vector<double> sums_;
  std::mt19937_64 random_{1};
};

// Fills the cache with what it misses. `touches`: a hit renews a key that has lived for a while.
double hit_ratio(bool touches) {
  Cache cache;
  Skewed load;
  const std::uint64_t limit = keys / 10 * kv::State::packed_cost_of(Bytes(10, 'k'), value_bytes);
  const Bytes digits = std::to_string(limit);
  cache.apply({Kind::set_limit, {}, digits});
  const Bytes value(value_bytes, 'v');
  std::uint64_t hits = 0;
  constexpr std::uint64_t warm_up = 300'000;
  constexpr std::uint64_t counted = 700'000;
  for (std::uint64_t request = 0; request < warm_up + counted; ++request) {
    const Bytes key = key_of(load.next());
    const auto item = *cache.store().get(key);
    if (!item) {
      cache.apply({Kind::put, key, value, kv::Always{}, hour});
      continue;
    }
    hits += request >= warm_up;
    const raft::Duration left = item->expires.since_founding - cache.store().now().since_founding;
    // After 10,000 writes: each takes a microsecond of the log's time.
    if (touches && left < hour - std::chrono::milliseconds(10)) {
      cache.apply({Kind::touch, key, {}, kv::Always{}, hour});
    }
  }
  return static_cast<double>(hits) / static_cast<double>(counted);
}

// Of a write, in nanoseconds, on average.
double cost_of_writes(Cache& cache, raft::Duration ttl) {
  constexpr int writes = 300'000;
  const Bytes value(value_bytes, 'v');
  std::mt19937_64 random(1);
  const auto begun = Clock::now();
  for (int i = 0; i < writes; ++i) {
    cache.apply({Kind::put, key_of(random() % keys), value, kv::Always{}, ttl});
  }
  return std::chrono::duration<double, std::nano>(Clock::now() - begun).count() / writes;
}

void print_costs() {
  Cache plain;
  cost_of_writes(plain, {});
  std::printf("a write, in ns: %.0f, with a ttl", cost_of_writes(plain, {}));
  Cache expiring;
  cost_of_writes(expiring, hour);
  std::printf(" %.0f, with a ttl and an eviction", cost_of_writes(expiring, hour));
  const Bytes half = std::to_string(expiring.store().state().bytes / 2);
  expiring.apply({Kind::set_limit, {}, half});
  while (expiring.store().state().bytes > expiring.store().state().limit) expiring.tick();
  std::printf(" %.0f\n", cost_of_writes(expiring, hour));
}

// A store with keys of 11 bytes, which come in random order. With `full` half of the writes evict.
class ManyKeys {
 public:
  ManyKeys(const std::string& kind, std::uint64_t count)
      : count_(count), is_full_(kind == "full"), ttl_(kind == "plain" ? 0 * hour : hour) {}

  /// Processor time in nanoseconds per key, and a hash of the snapshot.
  void print_costs() {
    constexpr std::uint64_t samples = 200'000;
    const Bytes limit = std::to_string(count_ * kv::State::cost_of(name(0), value_bytes, true));
    if (is_full_) apply({kv::encode({{Kind::set_limit, {}, limit}})});
    print_time("fill", count_, [&] { write(count_, 100); });
    if (is_full_) write(count_ * 6 / 10, 100);  // Until all keys are in the eviction order.
    print_time("write", samples, [&] { write(samples, is_full_ ? 50 : 0); });
    std::uint64_t hash = 0;
    print_time("read", samples, [&] {
      for (std::uint64_t i = 0; i < samples; ++i) hash += store_->get(known())->has_value();
    });
    print_time("snapshot", count_, [&] { read_snapshot([](const Bytes&) {}); });
    read_snapshot([&](const Bytes& part) {
      for (const char byte : part) hash = hash * 31 + static_cast<unsigned char>(byte);
    });
    std::printf("hash %s\n", std::to_string(hash).c_str());
  }

 private:
  static Bytes name(std::uint64_t number) {
    return "k" + std::to_string(1'000'000'000 + number * 2'654'435'761 % 8'999'999'999);
  }
  Bytes known() { return name(written_ - 1 - random_() % count_); }

  static void print_time(const char* what, std::uint64_t count, const auto& work) {
    const std::clock_t begun = std::clock();
    work();
    const double seconds = static_cast<double>(std::clock() - begun) / CLOCKS_PER_SEC;
    std::printf("%s %.0f ", what, 1e9 * seconds / static_cast<double>(count));
  }

  /// In runs of 32 entries, as a busy node applies them.
  void write(std::uint64_t writes, std::uint64_t new_percent) {
    const Bytes value(value_bytes, 'v');
    std::vector<Bytes> commands(32);
    for (std::uint64_t done = 0; done < writes; done += commands.size()) {
      for (Bytes& command : commands) {
        const Bytes key = random_() % 100 < new_percent ? name(written_++) : known();
        command = kv::encode({{Kind::put, key, value, kv::Always{}, ttl_}});
      }
      apply(commands);
    }
  }

  void apply(const std::vector<Bytes>& commands) {
    store_->machine().expect(std::vector<raft::BytesView>(commands.begin(), commands.end()));
    for (const Bytes& command : commands) {
      index_ = index_.next();
      const raft::LogTime time{std::chrono::microseconds(index_.value)};
      store_->machine().apply({index_, {1}, time, command, {3, 3}});
    }
  }

  void read_snapshot(const auto& take) {
    const auto snapshot = store_->machine().capture();
    for (Bytes part; !(part = *snapshot->read(1 << 20)).empty();) take(part);
  }

  const std::uint64_t count_;
  const bool is_full_;
  const raft::Duration ttl_;
  const std::unique_ptr<kv::Store> store_ = kv::Store::in_memory(1 << 20);
  raft::Index index_;
  std::uint64_t written_ = 0;
  std::mt19937_64 random_{1};
};

}  // namespace

int main(int count, char** words) {
  if (count > 1) {
    const std::string kind = words[1];
    const long many = count == 3 ? std::atol(words[2]) : 0;
    if (many <= 0 || (kind != "plain" && kind != "ttl" && kind != "full")) {
      std::fputs("usage: cache-bench [plain|ttl|full KEYS]\n", stderr);
      return 2;
    }
    ManyKeys(kind, static_cast<std::uint64_t>(many)).print_costs();
    return 0;
  }
  std::printf("hits with room for a tenth of the keys: %.1f %%, renewed on a hit %.1f %%",
              100 * hit_ratio(false), 100 * hit_ratio(true));
  std::printf(" (%.1f %% if it knew the future)\n", 100 * Skewed().best(keys / 10));
  print_costs();
}
