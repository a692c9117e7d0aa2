#include "core/policy/spares.hpp"

#include "core/progress.hpp"

namespace raft::core {
namespace {

bool may_be_spare(const Progress& peer, Instant now) {
  return peer.state == Progress::State::replicate && now >= peer.spare.has_clients_until;
}

}  // namespace

void choose_append_spares(std::map<NodeId, Progress>& peers, Index commit, bool is_allowed,
                          Instant now) {
  for (auto& [id, peer] : peers) {
    peer.spare.for_appends =
        is_allowed && peer.match < commit && peer.has_caught_up(commit) && may_be_spare(peer, now);
  }
}

void choose_read_spares(std::map<NodeId, Progress>& peers, const Membership& membership,
                        ReadRound round, bool is_allowed, Instant now) {
  for (auto& [id, peer] : peers) {
    peer.spare.for_reads = is_allowed && peer.acked_round < round && membership.is_voter(id) &&
                           may_be_spare(peer, now);
  }
}

}  // namespace raft::core
