#include "replica/bootstrap/member_search.hpp"

#include <algorithm>

namespace raft::replica {

MemberSearch::MemberSearch(const Founding& founding, const std::string& own_address)
    : seeds_(founding.join) {
  for (const InitialMember& member : founding.initial_members) {
    if (member.address != own_address) seeds_.push_back(member.address);
  }
}

std::optional<std::string> MemberSearch::next(const core::Core& core, const Directories& connected,
                                              Instant now) {
  const std::vector<std::string>& seeds = core.own_membership().was_named() ? seeds_ : join_seeds_;
  if (seeds.empty() || now < not_before_) return std::nullopt;
  not_before_ = now + std::chrono::seconds(1);
  const std::vector<Member>& members = core.membership().membership->members;
  const bool is_together = std::all_of(members.begin(), members.end(), [&](const Member& member) {
    return member.id == core.id() || connected.contains(member.id);
  });
  if (core.own_membership().was_named() ? is_together : bool(core.leader())) return std::nullopt;
  return seeds[turn_++ % seeds.size()];
}

}  // namespace raft::replica
