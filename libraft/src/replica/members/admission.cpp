#include "replica/members/admission.hpp"

#include <utility>

#include "replica/members/versions.hpp"

namespace raft::replica {

Result<MembershipChange> change_to_add(Member member, const Introduction& introduction,
                                       ClusterId cluster, ClusterVersion version) {
  const Hello& peer = introduction.peer;
  if (peer.node != member.id) {
    return Error{Errc::conflict, "node " + to_string(peer.node) + " answers at " + member.address +
                                     ", not node " + to_string(member.id)};
  }
  if (peer.cluster && peer.cluster != cluster) {
    return Error{Errc::conflict, "node " + to_string(member.id) + " at " + member.address +
                                     " belongs to another cluster"};
  }
  if (const auto& reply = introduction.reply; reply && reply->error != 0) {
    return Error{Errc::conflict, reply->detail};
  }
  if (const auto fits = check_version(peer, version); !fits) return fits.error();
  member.instance = peer.instance;
  MembershipChange change;
  change.add_learners.push_back(std::move(member));
  return change;
}

Error no_introduction(const std::string& address) {
  return {Errc::unknown_outcome, "no answer from " + address + " has come"};
}

}  // namespace raft::replica
