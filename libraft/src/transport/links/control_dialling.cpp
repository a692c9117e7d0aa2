// Dials the peers of ControlLinks, and chooses the pauses between attempts.
#include <algorithm>
#include <utility>

#include "transport/links/control_links.hpp"

namespace raft::wire {
namespace {

// If a link lasted this long, the next failure counts as a new one and not as a repetition.
constexpr Duration proven_after = std::chrono::seconds(1);

}  // namespace

// An address in a membership may be out of date, and the one from a hello false: so all are dialled
// in turn.
void ControlLinks::dial(NodeId id, Peer& peer, Duration pause) {
  std::vector<std::string> turns = peer.addresses;
  if (peer.has_moved()) turns.insert(turns.begin(), peer.heard.address);
  const auto last = std::ranges::find(turns, peer.dialled);
  peer.dialled = last == turns.end() || last + 1 == turns.end() ? turns.front() : last[1];
  peer.dial = environment_.dial(
      peer.dialled, pause, [this, id](Result<Opened> opened) { dialled(id, std::move(opened)); });
}

void ControlLinks::dialled(NodeId id, Result<Opened> opened) {
  Peer& peer = peers_.at(id);  // The peer is there: dropping one cancels its dial.
  peer.dial = nullptr;
  if (opened) {
    Hello own = environment_.handler().hello(Purpose::control, id);
    own.dial = peer.dial_number = environment_.random();
    peer.handshake = (*opened)(own, *this);
    // An address from a hello proves nothing: the sender of a false hello may answer there.
    if (peer.is_named_at(peer.dialled)) peer.handshake->prove();
    return;
  }
  peer.last_error = opened.error().detail;
  peer.is_of_other_cluster = false;
  log_failure(id, peer, "cannot reach", peer.last_error);
  dial(id, peer, peer.backoff.next(environment_.random()));
}

// After a good link broke, the first redial is immediate: a leader whose connection was cut by the
// network reconnects before its followers campaign.
Duration ControlLinks::pause_after(Peer& peer, const Ending& ending, bool was_linked) {
  if (was_linked && !ending.is_refusal()) {
    const Duration now = environment_.now();
    if (now - peer.linked_at >= proven_after) peer.backoff.reset();
    if (!peer.redialled_at_once_at || now - *peer.redialled_at_once_at >= proven_after) {
      peer.redialled_at_once_at = now;
      return Duration{0};
    }
  }
  return peer.backoff.next(environment_.random());
}

}  // namespace raft::wire
