// Decides which connection becomes the link with a peer, also if two dials cross, and what follows
// when it closes.
#include <algorithm>
#include <utility>

#include "transport/links/control_links.hpp"

namespace raft::wire {

using Side = Connection::Side;

void ControlLinks::hello_received(Connection& connection, const Hello& hello) {
  if (const auto refused = environment_.handler().judge(hello, connection.is_proven())) {
    return connection.refuse(*refused);
  }
  adopt(connection);
}

bool ControlLinks::adopt(Connection& connection) {
  const Hello& hello = *connection.peer();
  if (!is_wanted(connection)) {
    const auto found = peers_.find(hello.node);
    if (found != peers_.end() && found->second.handshake.get() == &connection) {
      found->second.handshake = nullptr;  // Should the link break, closed() dials again.
    }
    connection.close();
    return true;
  }
  if (connection.side() == Side::listener && !has_room_for(hello.node)) {
    connection.refuse({Refusal::too_many, {}, {}, "too many nodes that are not members"});
    return false;
  }
  connection.set_owner(*this);
  connection.accept();
  return true;
}

bool ControlLinks::is_wanted(const Connection& connection) const {
  const Hello& hello = *connection.peer();
  const auto found = peers_.find(hello.node);
  if (found == peers_.end() || !found->second.link) return true;
  const Peer& peer = found->second;
  const Hello& present = *peer.link->peer();
  if (hello.dial != 0 && hello.dial == present.dial)
    return false;  // The same hello was received twice.
  if (connection.is_proven() && !peer.link->is_proven()) return true;
  // The node was restarted: the old link leads to a dead process, even if its socket is still open.
  if (hello.instance == present.instance && hello.boot != present.boot) {
    return hello.boot > present.boot;
  }
  // Two dials that cross meet within the time that a dial may take. A peer that dials later has
  // lost the link at its end.
  const LinkRules& rules = environment_.rules();
  const Duration dial_takes = 2 * rules.connect_timeout + rules.handshake_timeout;
  if (environment_.now() - peer.linked_at > dial_takes) return true;
  return replaces(environment_.own(), hello.node, peer.link->side(), connection.side());
}

bool ControlLinks::has_room_for(NodeId node) const {
  const auto strangers = std::count_if(peers_.begin(), peers_.end(),
                                       [](const auto& item) { return !item.second.is_named(); });
  return peers_.contains(node) ||
         static_cast<std::size_t>(strangers) < environment_.rules().strangers_max;
}

void ControlLinks::established(Connection& connection) {
  report_losses();  // An earlier loss of the same peer must be told first.
  const NodeId id = connection.node();
  Peer& peer = peers_.try_emplace(id, environment_.rules()).first->second;
  if (peer.handshake.get() == &connection) peer.handshake = nullptr;
  // A dial that has not reached the peer is cancelled. A handshake that the peer may have answered
  // continues, and is_wanted() decides at both ends.
  if (peer.dial) std::exchange(peer.dial, nullptr)->cancel();
  if (peer.link) {
    const Hello& earlier = *peer.link->peer();
    const bool is_restarted =
        earlier.instance != connection.peer()->instance || earlier.boot != connection.peer()->boot;
    std::exchange(peer.link, nullptr)->close();
    // The old link led to a dead process.
    if (is_restarted) environment_.handler().lost(id);
  }
  peer.link = connection.shared_from_this();
  peer.linked_at = peer.heard_at = environment_.now();
  log_connected(id, peer);
  heard(*connection.peer());
  send_all_places(connection);
  environment_.handler().connected(id, *connection.peer());
}

void ControlLinks::closed(Connection& connection, const Ending& ending) {
  const NodeId id = connection.node();
  const auto found = peers_.find(id);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  const bool was_handshake = peer.handshake.get() == &connection;
  const bool was_linked = peer.link.get() == &connection;
  if (!was_handshake && !was_linked) return;
  (was_linked ? peer.link : peer.handshake) = nullptr;
  peer.last_error = ending.text;
  peer.is_of_other_cluster = ending.is_between_clusters();
  const std::string kind = ending.kind() + connection.remote_host();
  // Of two connections that crossed, one serves. Its handshake may not have ended here yet.
  if (!peer.link && !peer.handshake) {
    log_failure(id, peer, was_linked ? "lost" : "no connection with", kind);
  }
  const std::string& reached = was_linked ? connection.peer()->address : peer.dialled;
  const std::string address = peer.is_named() ? peer.named_address(reached) : reached;
  if (!peer.is_named()) {
    peers_.erase(found);
  } else if (!peer.link && !peer.handshake && !peer.dial) {
    dial(id, peer, pause_after(peer, ending, was_linked));
  }
  // The handler may change the peers: only copies are used from here on.
  if (was_linked) environment_.handler().lost(id);
  if (const Refused* refused = ending.refused_by_peer(); refused && connection.is_proven()) {
    environment_.handler().refused(id, address, *refused);
  }
}

}  // namespace raft::wire
