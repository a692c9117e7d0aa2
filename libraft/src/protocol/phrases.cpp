#include "protocol/phrases.hpp"

#include <string>
#include <utility>

#include "protocol/hello.hpp"
#include "protocol/service.hpp"

namespace raft {

Error error_in(const ServiceReply& reply) {
  Error error{static_cast<Errc>(reply.error), reply.detail};
  if (error.code != Errc::conflict) return error;
  for (const auto& [text, cause] : {std::pair(phrase::belongs_to_cluster, Cause::cluster_exists),
                                    std::pair(phrase::is_restoring, Cause::member_restoring),
                                    std::pair(phrase::no_successor, Cause::no_successor),
                                    std::pair(phrase::not_reached, Cause::not_reached)}) {
    if (reply.detail.find(text) != std::string::npos) error.cause = cause;
  }
  return error;
}

bool is_between_clusters(const Refused& refusal) {
  return refusal.reason == Refusal::wrong_cluster &&
         refusal.detail.starts_with(phrase::this_is_cluster) &&
         !refusal.detail.ends_with(phrase::no_cluster);
}

}  // namespace raft
