// Tells the eviction policy of the keys that commands have read.
#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <utility>

#include "kvserver/cache/cache.hpp"
#include "kvserver/cache/lookup.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;

// At most this many keys are buffered before their reads are recorded for the eviction policy.
// Reads of further keys are not recorded.
constexpr std::size_t unmarked_max = 1024;
constexpr auto marking_patience = std::chrono::seconds(1);

}  // namespace

// Tells the eviction policy which keys with a TTL a command has read through get or touch. This is
// needed because the state machine does not record such reads while the cache is far below its size
// limit.
void Cache::count_reads(const Shape& shape, const Replies& replies, Index entry) {
  for (const auto& [at, key] : shape.reads) {
    if (replies[at].ttl.count() == 0 || replies[at].is_pinned || unmarked_.size() >= unmarked_max)
      continue;
    unmarked_.push_back(key);
    last_reader_ = std::max(last_reader_, entry);
  }
  if (unmarked_.empty() || std::exchange(is_marking_, true)) return;
  asio::co_spawn(backend_.executor(), mark_read_keys(), asio::detached);
}

// Records the keys in `unmarked_` as read, for the eviction policy. Each key is added to
// `read_marks_` with its expiry time from the store. A command that read a key may also have
// changed that time, so this first waits until the last such command (`last_reader_`) is applied.
//
// On an error the keys are dropped, which only makes the policy underestimate their use.
Cache::Awaitable<> Cache::mark_read_keys() {
  Access access;
  Job job(*scheduler_, access);
  while (!unmarked_.empty()) {
    const std::vector<Bytes> keys = std::exchange(unmarked_, {});
    try {
      if (store_.applied() < last_reader_) {
        co_await backend_.read(raft::ReadLevel::linearizable, marking_patience, {});
      }
      for (const Bytes& key : keys) {
        Lookup lookup{access, key};
        Glance glance{0, any_change, true};
        const Look look = [&](const Store& store) { return look_up(store, lookup, glance); };
        co_await backend_.read(raft::ReadLevel::stale, marking_patience, look);
        const std::optional<Item>& item = lookup.item;
        if (item && item->is_evictable()) read_marks_.add(key, item->expires);
        if (job.spend(lookup_bytes)) co_await job.turn();
      }
    } catch (const Refusal&) {
      unmarked_.clear();
    }
  }
  is_marking_ = false;
}

}  // namespace kv
