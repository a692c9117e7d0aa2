// The ghosts of versions 2 to 5, in a hash table of records:
//
// "g" bucket:u64 -> ghost:u32*
//     Hashes of evicted keys, oldest first. Bit 0 of a hash names the queue that evicted the key.
//     Numbers are little-endian.
#include <algorithm>
#include <bit>
#include <vector>

#include <libraft/bytes.hpp>
#include "kvserver/store/features.hpp"
#include "kvserver/store/old/rules.hpp"
#include "kvserver/store/old/upgrade.hpp"

namespace kv {
namespace {

// These limit the ghosts to 30% of the number of keys. Both eviction queues use the same buckets,
// so that ghosts from either queue are kept equally long.
constexpr std::uint64_t keys_per_bucket = 80;
constexpr std::size_t ghosts_per_bucket = 24;

std::vector<std::uint32_t> decode_ghosts(BytesView bytes) {
  raft::util::Reader in(bytes);
  std::vector<std::uint32_t> ghosts(bytes.size() / sizeof(std::uint32_t));
  for (std::uint32_t& ghost : ghosts) ghost = in.u32();
  return ghosts;
}

Bytes encode_ghosts(const std::vector<std::uint32_t>& ghosts) {
  Bytes bytes;
  raft::util::Writer out(bytes);
  for (const std::uint32_t ghost : ghosts) out.u32(ghost);
  return bytes;
}

// A key's bucket serves as the sample of recent evictions.
class GhostBuckets final : public Ghosts {
 public:
  GhostBuckets(raft::OrderedMap& map, State& state) : map_(map), state_(state) {}

  void add(BytesView key, Queue lost_by) override {
    const Ghost ghost = ghost_of(key);
    const std::optional<BytesView> bucket = map_.find(ghost.record);
    if (!bucket) ++state_.order.ghost_records;
    std::vector<std::uint32_t> ghosts = decode_ghosts(bucket.value_or(BytesView()));
    if (ghosts.size() >= ghosts_per_bucket) ghosts.erase(ghosts.begin());
    ghosts.push_back(ghost.fingerprint | lost_by);
    map_.put(ghost.record, encode_ghosts(ghosts)).value();
  }

  std::optional<Return> take(BytesView key) override {
    if (state_.order.ghost_records == 0) return std::nullopt;
    const Ghost ghost = ghost_of(key);
    auto ghosts = decode_ghosts(map_.find(ghost.record).value_or(BytesView()));
    const auto found = std::ranges::find_if(
        ghosts, [&](std::uint32_t other) { return other >> 1 == ghost.fingerprint >> 1; });
    if (found == ghosts.end()) return std::nullopt;
    const Queue queue = (*found & 1) == 0 ? probation : proven;
    const auto others = std::ranges::count_if(
        ghosts, [queue](std::uint32_t other) { return (other & 1) != queue; });
    const Return returned{queue, static_cast<std::uint64_t>(others), ghosts.size()};
    ghosts.erase(found);
    map_.put(ghost.record, encode_ghosts(ghosts)).value();
    return returned;
  }

 private:
  struct Ghost {
    Bytes record;               // Of its bucket.
    std::uint32_t fingerprint;  // Bit 0 is reserved for the queue.
  };

  // Chooses the bucket by linear hashing, so that few hashes map to a different bucket when the
  // number of keys changes.
  Ghost ghost_of(BytesView key) const {
    const std::uint64_t hash = hash_of(key);
    const std::uint64_t buckets = std::max<std::uint64_t>(state_.expiring / keys_per_bucket, 1);
    const std::uint64_t half = std::bit_floor(buckets);
    std::uint64_t bucket = hash % (2 * half);
    if (bucket >= buckets) bucket -= half;
    Ghost ghost{Bytes(old::ghost_bucket_prefix),
                static_cast<std::uint32_t>(hash >> 32) & ~std::uint32_t{1}};
    raft::util::Writer(ghost.record).u64(bucket);
    return ghost;
  }

  raft::OrderedMap& map_;
  State& state_;
};

}  // namespace

std::unique_ptr<Ghosts> ghosts_of(raft::OrderedMap& map, State& state) {
  if (has(state.version, Feature::segments)) return std::make_unique<GhostJournal>(map, state);
  return std::make_unique<GhostBuckets>(map, state);
}

}  // namespace kv
