// A thrifty leader sends at once only to the majority that answered first last time. The other
// peers are spares: they get the same at the next tick, in one message (Moraru et al., "There Is
// More Consensus in Egalitarian Parliaments"). To Raft this is a delay in the network.
#include <algorithm>
#include <utility>

#include "core/core.hpp"

namespace raft::core {

/// No peer is a spare while members or the leader change: the next majority may be another one.
bool Core::may_be_spare(const Progress& peer) const {
  return options_.thrifty && change_is_possible() && !leader_state()->transfer &&
         peer.state == Progress::State::replicate && now_ >= peer.has_clients_until;
}

/// A majority has just reached `commit`.
void Core::choose_append_spares(Index commit) {
  for (auto& [id, peer] : leading()->peers) {
    peer.is_append_spare = peer.match < commit && peer.has_caught_up(commit) && may_be_spare(peer);
  }
}

/// A majority has just confirmed `round`. It need not be the one with the quickest disks.
void Core::choose_read_spares(ReadRound round) {
  for (auto& [id, peer] : leading()->peers) {
    peer.is_read_spare =
        peer.acked_round < round && membership().membership->is_voter(id) && may_be_spare(peer);
  }
}

/// Sends what was deferred, and lets all peers compete for the next majority. Called at each tick,
/// so that a peer that falls silent holds up writes and reads for no longer than that.
void Core::recall_spares() {
  leading()->bytes_since_recall = 0;
  for (auto& [id, peer] : leading()->peers) recall(id, peer);
}

void Core::recall(NodeId id, Progress& peer) {
  dirty_ = dirty_ || peer.is_append_spare || peer.is_read_spare;
  if (std::exchange(peer.is_append_spare, false)) send_appends_to(id, peer);
  if (std::exchange(peer.is_read_spare, false) && leading()->reads.under_way()) {
    send_heartbeat(id, peer);
  }
}

void Core::peer_has_clients(NodeId id, Instant now) {
  now_ = std::max(now_, now);
  Leader* leader = leading();
  if (leader == nullptr) return;
  const auto peer = leader->peers.find(id);
  if (peer == leader->peers.end()) return;
  peer->second.has_clients_until = now_ + options_.timing.election_timeout;
  recall(id, peer->second);
}

}  // namespace raft::core
