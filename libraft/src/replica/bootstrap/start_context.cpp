#include "replica/bootstrap/start_context.hpp"

namespace raft::replica {

Result<void> adopt(IdentityKeeper& keeper, ClusterId cluster) {
  if (!keeper.identity()->cluster && cluster) {
    const Result<void> changed = keeper.change_identity([&](storage::Identity& identity) {
      if (!identity.cluster) identity.cluster = cluster;
    });
    if (!changed) return changed;
  }
  const ClusterId own = keeper.identity()->cluster;
  if (own == cluster) return {};
  return belongs_to(own, cluster);
}

Error belongs_to(ClusterId own, ClusterId other) {
  return {Errc::conflict,
          "this node belongs to cluster " + to_string(own) + ", not to " + to_string(other)};
}

void StartContext::ask(const std::string& address, std::optional<ServiceBody> request,
                       util::UniqueFunction<void(const Result<Introduction>&)> answered) const {
  ports.transport.introduce(address, options.group, std::move(request),
                            [alive = lifetime(), answered = std::move(answered)](
                                const Result<Introduction>& introduction) mutable {
                              if (!alive.expired()) answered(introduction);
                            });
}

void StartContext::respond(Reply& reply, NodeId to, RequestId id, const Result<void>& result,
                           ServiceReply answer) const {
  if (!reply) return;
  answer.id = id;
  if (!result) answer.refuse(result.error());
  reply(ServiceMessage{identity()->node, to, std::move(answer)});
}

}  // namespace raft::replica
