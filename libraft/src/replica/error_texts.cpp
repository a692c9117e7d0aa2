#include "replica/error_texts.hpp"

namespace raft::replica {

std::string id_is_taken(const Member& by) {
  return "node " + to_string(by.id) + " is a member with another data directory (instance " +
         to_string(by.instance) + "); if that one is lost, remove node " + to_string(by.id) +
         " from the cluster first";
}

std::string was_removed(const std::string& node, GroupId group) {
  if (group == GroupId{}) return node + " was removed from the cluster";
  return node + " was removed from group " + to_string(group) +
         "; stop and erase the group there before it comes back";
}

Error was_deleted(GroupId group) {
  return {Errc::conflict, "group " + to_string(group) +
                              " was deleted on this node: give a new group a new id, one that the "
                              "cluster has never used"};
}

}  // namespace raft::replica
