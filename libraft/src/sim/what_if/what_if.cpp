#include "sim/what_if/what_if.hpp"

#include <chrono>
#include <string>

namespace raft::sim::what_if {
namespace {

/// Equal for states that the same rules apply to.
std::uint32_t kind_of(const core::Core& core) {
  const Membership& members = *core.membership().membership;
  auto kind = static_cast<std::uint32_t>(core.role());
  const auto add = [&kind](bool is_so) { kind = 2 * kind + (is_so ? 1 : 0); };
  const core::Leader* const leader = core.leader_state();
  add(members.is_voter(core.id()));
  add(core.is_restoring());
  add(core.removed());
  if (leader == nullptr) {
    add(bool(core.hard_state().erased));
    add(core.has_lost_leader());
  } else {
    bool sends_snapshot = false;
    for (const auto& [id, peer] : leader->peers) sends_snapshot |= peer.offered.has_value();
    add(sends_snapshot);
    add(leader->transfer.has_value());
    add(members.is_joint());
    add(core.commit() < leader->term_start);
    add(members.members.size() > 2);
  }
  return 2 * kind + (leader == nullptr ? 0 : 1);
}

}  // namespace

void Examiner::look_at(const core::Core& core, Duration now) try {
  if (core.has_ready() || core.waits_for_disk() || core.log().last_index() == Index{}) return;
  // No disk reads for a copy.
  if (!core.is_restoring() && core.handed_out() < core.commit()) return;
  if (finding_ || !examined_.insert(kind_of(core)).second) return;
  const Copy copy(core);
  refuses_calls(copy);
  stands_still(copy);
  if (copy->is_leader()) leads(copy);
  if (copy.others().empty()) return;
  answers_stale_terms(copy);
  distrusts_strangers(copy);
  votes(copy);
  hears_of_removal(copy);
  copy->hard_state().erased ? keeps_tombstone(copy) : follows(copy);
} catch (const Finding& found) {
  const auto micros = std::chrono::duration_cast<std::chrono::microseconds>(now).count();
  finding_ = {found.invariant, "at " + std::to_string(micros) + " us " + found.what(), now};
}

}  // namespace raft::sim::what_if
