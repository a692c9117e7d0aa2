#include "replica/bootstrap/admission.hpp"

#include <utility>

#include "replica/versions.hpp"

#include "protocol/phrases.hpp"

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

Result<void> admit(const StartContext& start, const Hello& by, const Replica* replica) {
  const std::string own = "node " + to_string(start.self().id);
  if (const auto failure = replica != nullptr ? replica->failure() : start.failure()) {
    return Error{Errc::conflict, "the replica on " + own + " has failed: " + failure->detail};
  }
  if (replica == nullptr) return {};
  const core::Core& core = replica->core();
  if (!core.own_membership().was_named() || is_member(core, by.node, by.instance)) return {};
  // The requester has a member's node id but another instance id. It may have lost its data and
  // bootstrapped the group again. Refuse the request, because this replica may hold the only copy
  // of the original group's data.
  if (core.membership().membership->find(by.node) != nullptr) {
    const std::string asker = "node " + to_string(by.node);
    return Error{Errc::conflict, own + " runs a group of this id in which " + asker +
                                     " has another data directory: if the replica on " + own +
                                     " is out of date, erase it first; if " + asker +
                                     " created the group again, erase it there instead"};
  }
  // Refuse a requester that is not in this replica's membership. The request may be legitimate, if
  // this replica has missed its own removal and the requester was added later. But the requester
  // may also belong to an unrelated group with the same id, and joining that group would overwrite
  // this replica's state.
  return Error{Errc::conflict, own + " runs another group of this id, with the members " +
                                   to_string(*core.membership().membership) +
                                   ", or has missed its removal or other changes: if " + own +
                                   " is still a member, try again; if its replica is out of date "
                                   "and it is no member, erase it first"};
}

void admit_joiner(const StartContext& start, ServiceMessage message, Reply reply,
                  Replica& replica) {
  const Member newcomer = std::get<JoinRequest>(message.body).member;
  const Member* present = replica.core().membership().membership->find(newcomer.id);
  const bool is_settled = present != nullptr && (present->instance != newcomer.instance ||
                                                 present->address == newcomer.address);
  if (!replica.core().is_leader() || is_settled) {
    return replica.receive(std::move(message), std::move(reply));
  }
  start.ask(newcomer.address, std::nullopt,
            [&start, &replica, newcomer, message = std::move(message),
             reply = std::move(reply)](const Result<Introduction>& introduction) mutable {
              std::string why;
              if (!introduction) {
                why = introduction.error().detail;
              } else if (introduction->peer.instance != newcomer.instance) {
                why = newcomer.address + ": node " + to_string(introduction->peer.node) +
                      " answers there";
              }
              if (why.empty()) return replica.receive(std::move(message), std::move(reply));
              start.respond(reply, message.from, std::get<JoinRequest>(message.body).id,
                            Error{Errc::conflict,
                                  "node " + to_string(newcomer.id) + phrase::not_reached + why,
                                  Cause::not_reached});
            });
}

}  // namespace raft::replica
