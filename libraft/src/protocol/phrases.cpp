#include "protocol/phrases.hpp"

#include <string>
#include <utility>

#include "protocol/hello.hpp"
#include "protocol/service.hpp"

namespace raft {

Cause cause_in_text(const ServiceReply& reply) {
  if (static_cast<Errc>(reply.error) != Errc::conflict) return Cause::none;
  for (const auto& [text, cause] : {std::pair(phrase::not_reached, Cause::not_reached),
                                    std::pair(phrase::no_successor, Cause::no_successor),
                                    std::pair(phrase::is_restoring, Cause::member_restoring),
                                    std::pair(phrase::belongs_to_cluster, Cause::cluster_exists)}) {
    if (reply.detail.find(text) != std::string::npos) return cause;
  }
  return Cause::none;
}

Cause cause_in_text(const Refused& refusal) {
  const bool both_have_one = refusal.reason == Refusal::wrong_cluster &&
                             refusal.detail.starts_with(phrase::this_is_cluster) &&
                             !refusal.detail.ends_with(phrase::no_cluster);
  return both_have_one ? Cause::cluster_exists : Cause::none;
}

}  // namespace raft
