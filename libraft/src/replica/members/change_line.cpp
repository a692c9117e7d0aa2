#include "replica/members/change_line.hpp"

namespace raft::replica {
namespace {

/// For example "voters 1 2 3, learners 4".
std::string list_roles(const Membership& membership) {
  std::string voters;
  std::string learners;
  for (const Member& member : membership.members) {
    if (member.role == Role::leaving) continue;
    (member.role == Role::voter ? voters : learners).append(" ").append(to_string(member.id));
  }
  return "voters" + voters + (learners.empty() ? "" : ", learners" + learners);
}

}  // namespace

std::optional<std::string> line_for_change(const Membership& before, const LoggedMembership& after,
                                           NodeId self, InstanceId instance) {
  const bool takes_part = before.names(self, instance) || after.membership->names(self, instance);
  if (before.members.empty() || !takes_part) return std::nullopt;
  const std::string old_roles = list_roles(before);
  const std::string new_roles = list_roles(*after.membership);
  if (new_roles == old_roles) return std::nullopt;
  return "the members changed at entry " + to_string(after.index) + ": " + new_roles +
         " (before: " + old_roles + ")";
}

}  // namespace raft::replica
