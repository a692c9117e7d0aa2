#include "node/control/advice.hpp"

#include "util/printable.hpp"

namespace raft::control {

std::string join_command(const std::string& id, ClusterId cluster, GroupId group,
                         const Membership& members) {
  std::string through;
  for (const Member& member : members.members) {
    if (to_string(member.id) != id) through += (through.empty() ? "" : ",") + member.address;
  }
  return std::string("raftctl join ") + other_directory + " --id=" + id +
         " --cluster=" + (cluster ? to_string(cluster) : "CLUSTER") +
         " --through=" + (through.empty() ? "ADDRESS" : util::shell_word(through)) +
         (group == GroupId{} ? "" : " --group=" + to_string(group));
}

}  // namespace raft::control
