#include "sim/clients/outstanding_changes.hpp"

#include <algorithm>
#include <utility>

#include "core/membership_change.hpp"

namespace raft::sim {
namespace {

/// A request may stay under way so long: a process may be paused for 3 s, and again, and a silent
/// connection is closed after 5 s.
constexpr Duration on_its_way_max = std::chrono::seconds(10);

void add(Membership membership, std::vector<Membership>& to) {
  if (std::find(to.begin(), to.end(), membership) == to.end()) to.push_back(std::move(membership));
}

}  // namespace

void OutstandingChanges::asked(std::uint64_t call, MembershipChange change, Duration now) {
  asked_.emplace(call, Asked{std::move(change), now});
}

void OutstandingChanges::answered(std::uint64_t call, const Result<void>& result) {
  if (!result && result.code() == Errc::unknown_outcome) return;
  asked_.erase(call);
}

std::vector<Membership> OutstandingChanges::futures_of(const std::vector<Membership>& present,
                                                       Duration now) {
  std::erase_if(asked_, [&](const auto& item) { return now - item.second.at > on_its_way_max; });
  std::vector<Membership> futures;
  for (const Membership& membership : present) add(membership, futures);
  for (const auto& [call, asked] : asked_) {
    const std::vector<Membership> before = futures;
    for (const Membership& membership : before) {
      const Result<Membership> next = core::enter(core::leave(membership), asked.change);
      if (next) add(*next, futures);
    }
  }
  // Each learner is promoted when it has caught up, so in any order.
  for (std::size_t at = 0; at < futures.size(); ++at) {
    for (std::size_t member = 0; member < futures[at].members.size(); ++member) {
      if (!futures[at].members[member].promote) continue;
      Membership next = futures[at];
      next.members[member].role = Role::voter;
      add(std::move(next), futures);
    }
  }
  return futures;
}

}  // namespace raft::sim
