// How versions 1 to 4 keep the data within its limit.
#include <algorithm>
#include <vector>

#include "kvserver/store/features.hpp"
#include "kvserver/store/old/rules.hpp"

namespace kv {
namespace {

class EarlyRoom final : public Room {
 public:
  using Room::Room;

  bool is_short() const override { return with(Feature::refused_growth) && Room::is_short(); }
  bool may_not_fit(const Command&) const override { return false; }

 protected:
  std::size_t removals_for(bool is_tick) const override {
    return is_tick || with(Feature::eviction_order) ? Room::removals_for(is_tick) : 0;
  }

  std::uint64_t worth_of(BytesView key, const ItemView& item) const override {
    return with(Feature::weighed_eviction) ? Room::worth_of(key, item) : State::cost_min_of(key);
  }

  void evict(std::span<const Operation> command) override {
    if (with(Feature::certain_room)) return Room::evict(command);
    if (!with(Feature::eviction_order)) return evict_by_deadline();
    if (waits_for_expiry()) return;
    state_.full = 0;
    EvictionOrder::Candidates candidates(order_, first_evictable_deadline(state_, rules_));
    evict_from(candidates);
  }

 private:
  bool with(Feature feature) const { return has(state_.version, feature); }

  // Version 1. Above the limit, removes what would expire next, but for what is protected. Not
  // before all that is due has left.
  void evict_by_deadline() {
    state_.full = 0;
    if (!is_above_limit() || state_.next_deadline <= state_.time) return;
    std::uint64_t excess = state_.bytes - state_.limit;
    const Bytes from = deadline_key(first_evictable_deadline(state_, rules_), {});
    std::vector<Bytes> victims;
    bool are_all = true;
    map_.walk({deadline_prefix, from}, [&](BytesView record, BytesView) {
      const BytesView key = read_deadline(record).key;
      are_all = may_remove(State::cost_min_of(key));
      if (!are_all) return false;
      victims.emplace_back(key);
      // So much at least: few more are looked up than are removed.
      excess -= std::min(excess, State::cost_min_of(key));
      return excess > 0;
    });
    for (const Bytes& key : victims) {
      if (!is_above_limit()) return;
      if (const Found item = keys_.find(key)) keys_.remove(key, *item, Event::evict);
    }
    state_.full = is_above_limit() && are_all ? 1 : 0;
  }
};

}  // namespace

std::unique_ptr<Room> room_of(const Room::Parts& parts) {
  if (has(parts.state.version, Feature::pins)) return std::make_unique<Room>(parts);
  return std::make_unique<EarlyRoom>(parts);
}

}  // namespace kv
