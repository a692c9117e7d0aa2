// Reports whether this node and its group have free disk space, and how slow this node's disk and
// state machine are.
#include <algorithm>
#include <utility>
#include <variant>

#include "core/core.hpp"
#include "core/quorum.hpp"

namespace raft::core {

void Core::disk_is_full(bool is_full, Instant now) {
  now_ = std::max(now_, now);
  if (is_full == full_since_.has_value()) return;
  full_since_ = is_full ? std::optional(now_) : std::nullopt;
}

bool Core::has_space() const {
  return !is_leader() ||
         has_quorum(*membership().membership, [&](NodeId id) { return !is_short_of_space(id); });
}

/// On a leader: whether the node was short of disk space at its last report, however old that is.
bool Core::is_short_of_space(NodeId id) const {
  if (id == options_.id) return full_since_.has_value();
  const auto peer = leader_state()->peers.find(id);
  return peer != leader_state()->peers.end() && peer->second.is_full;
}

Health Core::health() const {
  using State = Health::State;
  const State state = lacks_machine()  ? State::healing
                      : is_restoring() ? State::restoring
                                       : State::serving;
  const Duration timeout = options_.timing.election_timeout;
  return {state,
          applied_index(),
          syncs_.at(now_, writing_since(), timeout),
          applies_.pace().at(now_, applying_since(), timeout),
          declines_,
          is_copied_};
}

// The driver can judge the links to a new membership only after the append that has brought it, and
// by then the answer to that append is queued.
void Core::decline_leadership(bool declines) {
  if (std::exchange(declines_, declines) == declines) return;
  const auto renew = [&]<class Body>(Body& body) {
    if constexpr (requires { body.mark.health; }) body.mark.health = health();
  };
  for (Message& message : claims_) std::visit(renew, message.body);
  for (Message& message : ready_.send) std::visit(renew, message.body);
}

std::optional<Instant> Core::writing_since() const {
  return staged_.empty() ? std::nullopt : std::optional(staged_.front().taken);
}

void Core::excuse_machine(Instant now) {
  if (is_leader()) applies_.excuse_machine(now);
}

}  // namespace raft::core
