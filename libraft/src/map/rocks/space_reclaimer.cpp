#include "map/rocks/space_reclaimer.hpp"

#include <algorithm>
#include <utility>

#include "storage/disk_space.hpp"

namespace raft::storage {

SpaceReclaimer::SpaceReclaimer(MapDatabase& database) : database_(database) {
  database_.pool().add_chore(this, [this] { return look(); });
}

SpaceReclaimer::~SpaceReclaimer() { database_.pool().remove_chore(this); }

bool SpaceReclaimer::look() {
  if (database_.is_compacting()) return begun_.has_value();
  if (begun_) {
    ended_ = Clock::now();
    took_ = ended_ - *std::exchange(begun_, std::nullopt);
    return false;
  }
  const std::optional<MapDatabase::Usage> usage = database_.usage();
  if (!usage) return false;
  if (usage->free_bytes >= low_space_bytes && !is_at_quota(*usage)) {
    compactions_ = 0;
    return false;
  }
  if (!is_due(*usage) || !database_.request_compaction()) return false;
  ++compactions_;
  begun_ = Clock::now();
  return true;
}

// Only an allocation shows a quota, and it briefly takes the room that a write may need. So the map
// probes only while it is nearly idle, after erasures, and once for each size of its tables.
bool SpaceReclaimer::is_at_quota(const MapDatabase::Usage& usage) {
  constexpr std::uint64_t idle_bytes_max = std::uint64_t{64} << 10;
  constexpr std::uint64_t probe_every_bytes = std::uint64_t{8} << 20;
  const bool is_idle = usage.written_bytes - written_bytes_ <= idle_bytes_max;
  written_bytes_ = usage.written_bytes;
  // On a nearly short disk, the replica could take the probe for a shortage.
  const bool may_probe = is_idle && usage.free_bytes >= 2 * low_space_bytes;
  const auto [smaller, larger] = std::minmax(usage.table_bytes, probed_bytes_);
  if (may_probe && usage.erased_keys != probed_erased_ && larger - smaller >= probe_every_bytes) {
    probed_bytes_ = usage.table_bytes;
    probed_erased_ = usage.erased_keys;
    was_refused_ = database_.is_at_quota();
  }
  return was_refused_ && is_idle;
}

// A compaction rewrites live keys too. So the pauses grow while a shortage lasts, unless a quarter
// of the keys are erased.
bool SpaceReclaimer::is_due(const MapDatabase::Usage& usage) const {
  const Clock::duration rested = Clock::now() - ended_;
  if (usage.erased_keys > 0) {
    return 3 * usage.erased_keys >= usage.keys || rested >= std::min(compactions_ - 1, 10) * took_;
  }
  const Clock::duration unit = std::max<Clock::duration>(took_, std::chrono::seconds(1));
  return usage.failed_compactions > 0 &&
         rested >= (1 << std::min(usage.failed_compactions, 8)) * unit;
}

}  // namespace raft::storage
