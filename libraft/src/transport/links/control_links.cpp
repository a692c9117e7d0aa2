#include "transport/links/control_links.hpp"

#include <algorithm>
#include <utility>

namespace raft::wire {

using Side = Connection::Side;

namespace {

// If a link lasted this long, the next failure counts as a new one and not as a repetition.
constexpr Duration proven_after = std::chrono::seconds(1);

// The peer in a log line's kind. Ids that a peer can choose freely are left out.
std::string who(NodeId id, bool is_named) {
  return is_named ? " node " + to_string(id) + " " : " stranger ";
}

}  // namespace

ControlLinks::Peer::Peer(const LinkRules& rules)
    : backoff({rules.redial_first, rules.redial_max}) {}

bool ControlLinks::Peer::is_named_at(const std::string& address) const {
  return std::ranges::find(addresses, address) != addresses.end();
}

std::string ControlLinks::Peer::named_address(const std::string& wanted) const {
  if (!is_named()) return {};
  return is_named_at(wanted) ? wanted : addresses.front();
}

// --- The peers ---

void ControlLinks::set_peers(const PeerAddresses& addresses) {
  for (auto& [id, peer] : peers_) {
    if (peer.is_named() && !addresses.contains(id)) remove_peer(id, peer);
  }
  std::erase_if(peers_,
                [](const auto& item) { return !item.second.is_named() && !item.second.link; });

  // Peers that connected before this node knew its membership: the others may look for them.
  PlacesKnown moves;
  std::map<NodeId, std::vector<std::string>> by_id;
  for (const auto& [id, address] : addresses) by_id[id].push_back(address);
  for (auto& [id, named] : by_id) {
    if (id == environment_.own()) continue;
    Peer& peer = peers_.try_emplace(id, environment_.rules()).first->second;
    if (peer.addresses == named) continue;
    peer.addresses = std::move(named);
    peer.backoff.reset();
    // An existing link stays when the address changes: it belongs to the node, not to the address.
    stop_dialling(peer);
    if (!peer.link) {
      dial(id, peer, Duration{0});
    } else if (peer.link->side() == Side::dialler && peer.is_named_at(peer.dialled)) {
      proven(*peer.link);  // It was dialled there before the membership had that address.
    }
    if (peer.has_moved()) moves.places.push_back(peer.heard);
  }
  if (!moves.places.empty()) send_to_links(moves, NodeId{});
}

void ControlLinks::remove_peer(NodeId id, Peer& peer) {
  peer.addresses.clear();
  peer.heard = {};
  stop_dialling(peer);
  if (!peer.link) return;
  peer.link->flush();  // A last message, such as that it was removed, may still get through.
  lose(id, peer);
}

void ControlLinks::lose(NodeId id, Peer& peer) {
  std::exchange(peer.link, nullptr)->close();
  losses_to_report_.insert(id);
  environment_.after(Duration{0}, [this] { report_losses(); });
}

void ControlLinks::disconnect(NodeId id, const std::string& why) {
  const auto found = peers_.find(id);
  if (found == peers_.end() || !found->second.link) return;
  Peer& peer = found->second;
  peer.last_error = why;
  peer.is_of_other_cluster = false;
  log_failure(id, peer, "closed the connection with", peer.link->remote_host());
  lose(id, peer);
  if (!peer.is_named()) {
    peers_.erase(found);
  } else if (!peer.handshake && !peer.dial) {
    dial(id, peer, peer.backoff.next(environment_.random()));
  }
}

void ControlLinks::disconnect(const Connection& link, const std::string& why) {
  const auto found = peers_.find(link.node());
  if (found != peers_.end() && found->second.link.get() == &link) disconnect(link.node(), why);
}

void ControlLinks::proven(Connection& link) {
  link.prove();
  environment_.after(Duration{0},
                     [this, hello = *link.peer()] { environment_.handler().proven(hello); });
}

void ControlLinks::stop_dialling(Peer& peer) {
  if (peer.dial) std::exchange(peer.dial, nullptr)->cancel();
  if (peer.handshake) std::exchange(peer.handshake, nullptr)->close();
}

void ControlLinks::report_losses() {
  while (!losses_to_report_.empty()) {
    const NodeId id = losses_to_report_.extract(losses_to_report_.begin()).value();
    environment_.handler().lost(id);
  }
}

void ControlLinks::close() {
  for (auto& [id, peer] : peers_) {
    stop_dialling(peer);
    if (peer.link) peer.link->close();
  }
  peers_.clear();
  losses_to_report_.clear();
}

// --- Messages ---

template <class AnyMessage>
void ControlLinks::send(GroupId group, const AnyMessage& message) {
  const auto found = peers_.find(message.to);
  if (found != peers_.end() && found->second.link) found->second.link->send(group, message);
}

template void ControlLinks::send(GroupId, const Message&);
template void ControlLinks::send(GroupId, const ServiceMessage&);

void ControlLinks::flush() {
  for (auto& [id, peer] : peers_) {
    if (peer.link) peer.link->flush();
  }
}

void ControlLinks::came_from(const Connection& connection) {
  peers_.at(connection.node()).heard_at = environment_.now();
}

void ControlLinks::receiving(Connection& connection) {
  environment_.handler().receiving(connection.node(), Purpose::control);
}

void ControlLinks::received(Connection& connection, GroupId group, Message&& message) {
  came_from(connection);
  environment_.handler().received(group, std::move(message));
}

// The answer is sent like any other message and may use a newer link, so the Reply is empty.
void ControlLinks::received(Connection& connection, GroupId group, ServiceMessage&& message) {
  came_from(connection);
  if (const auto* known = std::get_if<PlacesKnown>(&message.body)) {
    if (is_named(connection.node())) received(*known, connection.node());
    return;
  }
  environment_.handler().received(group, std::move(message), {});
}

// --- Dialling ---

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

// --- Links come and go ---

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

// --- Peers that have moved ---

// The hello of a control connection was judged before; that of an introduction may come from any
// node.
void ControlLinks::heard(const Hello& hello) {
  const auto found = peers_.find(hello.node);
  if (found == peers_.end()) return;
  if (hello.purpose == Purpose::control) {
    found->second.heard = {};
  } else {
    // A node that was just taken in may not know the cluster yet, and have moved since.
    const Hello own = environment_.handler().hello(Purpose::control, hello.node);
    if (hello.cluster && hello.cluster != own.cluster) return;
    // It did not listen to this node before it knew its members.
    if (found->second.link) send_all_places(*found->second.link);
  }
  const Place place{hello.node, hello.instance, hello.boot, hello.address};
  if (note(place)) send_to_links({{place}}, hello.node);
}

/// False: nothing new for the other peers. A node keeps its address until it is restarted.
bool ControlLinks::note(const Place& place) {
  const auto found = peers_.find(place.node);
  if (found == peers_.end() || place.address.empty()) return false;
  Peer& peer = found->second;
  const bool is_later = place.instance == peer.heard.instance && place.boot > peer.heard.boot;
  if (!peer.heard.address.empty() && !is_later) return false;
  peer.heard = place;
  return peer.has_moved();
}

void ControlLinks::received(const PlacesKnown& known, NodeId from) {
  PlacesKnown news;
  for (const Place& place : known.places) {
    if (note(place)) news.places.push_back(place);
  }
  if (!news.places.empty()) send_to_links(news, from);
}

void ControlLinks::send_to_links(const PlacesKnown& news, NodeId teller) {
  for (auto& [id, peer] : peers_) {
    if (peer.link && id != teller) tell(*peer.link, news);
  }
}

/// A peer that was disconnected has missed the new addresses that the others were told. Also those
/// that this node's membership has already, for the peer's may be older.
void ControlLinks::send_all_places(Connection& link) {
  PlacesKnown all;
  for (const auto& [id, peer] : peers_) {
    if (!peer.heard.address.empty() && id != link.node()) all.places.push_back(peer.heard);
  }
  if (!all.places.empty()) tell(link, all);
}

void ControlLinks::tell(Connection& link, const PlacesKnown& places) {
  link.send(GroupId{}, ServiceMessage{environment_.own(), link.node(), places});
  link.flush();
}

// --- Views ---

bool ControlLinks::is_connected(NodeId node) const {
  const auto found = peers_.find(node);
  return found != peers_.end() && found->second.link && found->second.link->is_established();
}

bool ControlLinks::has_room(NodeId node) const {
  return is_connected(node) && peers_.at(node).link->has_room();
}

bool ControlLinks::is_proven(NodeId node) const {
  const auto found = peers_.find(node);
  return found != peers_.end() && found->second.link && found->second.link->is_proven();
}

std::vector<std::shared_ptr<Connection>> ControlLinks::unproven() const {
  std::vector<std::shared_ptr<Connection>> links;
  for (const auto& [id, peer] : peers_) {
    if (peer.awaits_proof()) links.push_back(peer.link);
  }
  return links;
}

bool ControlLinks::is_heard(NodeId node) const {
  const auto found = peers_.find(node);
  return found != peers_.end() && found->second.link &&
         environment_.now() - found->second.heard_at < environment_.rules().idle_timeout;
}

bool ControlLinks::has_dialled(NodeId node, std::uint64_t number) const {
  const auto found = peers_.find(node);
  if (found == peers_.end() || found->second.dial_number != number) return false;
  const Peer& peer = found->second;
  return peer.handshake || (peer.link && peer.link->side() == Side::dialler);
}

std::string ControlLinks::address_of(NodeId node) const {
  const auto found = peers_.find(node);
  if (found == peers_.end()) return {};
  const Peer& peer = found->second;
  const std::string& heard = peer.link ? peer.link->peer()->address : peer.heard.address;
  return heard.empty() ? peer.named_address(peer.dialled) : heard;
}

std::string ControlLinks::named_address_of(const Hello& hello) const {
  const auto found = peers_.find(hello.node);
  return found == peers_.end() ? std::string() : found->second.named_address(hello.address);
}

bool ControlLinks::is_named(NodeId node) const {
  const auto found = peers_.find(node);
  return found != peers_.end() && found->second.is_named();
}

std::vector<PeerLink> ControlLinks::status() const {
  std::vector<PeerLink> links;
  for (const auto& [id, peer] : peers_) {
    // A peer that has moved needs a moment to get its new address into the membership.
    const bool is_settled =
        environment_.now() - peer.linked_at > environment_.rules().handshake_timeout;
    const bool dial_fails = is_settled && peer.awaits_proof() && peer.link->failed_proofs() >= 2;
    links.push_back({id, address_of(id), is_connected(id), peer.last_error, dial_fails,
                     peer.is_of_other_cluster && !is_connected(id)});
  }
  return links;
}

// --- Lines for people ---

/// As a warning if the log has warned about this peer before: then it also says that it is back.
void ControlLinks::log_connected(NodeId id, Peer& peer) {
  const bool was_told = std::exchange(peer.is_trouble_told, false);
  const LogLevel level = was_told ? LogLevel::warning : LogLevel::info;
  if (!environment_.log().is_on(level)) return;
  const std::string text = "connected with node " + to_string(id) + " at " + address_of(id);
  // The last line about a peer that serves must not be the warning.
  if (was_told) return environment_.log().write(level, text);
  const std::string kind = who(id, peer.is_named()) + peer.link->remote_host();
  const auto line = connected_throttle_.pass(kind, text, environment_.now());
  if (line) environment_.log().write(level, *line);
}

void ControlLinks::log_failure(NodeId id, Peer& peer, const char* what, const std::string& kind) {
  if (!environment_.log().is_on(LogLevel::warning)) return;
  const std::string place = peer.is_named() ? " at " + peer.named_address(peer.dialled) : "";
  const auto line = failures_throttle_.pass(
      what + who(id, peer.is_named()) + kind,
      std::string(what) + " node " + to_string(id) + place + ": " + peer.last_error,
      environment_.now());
  if (!line) return;
  peer.is_trouble_told = true;
  environment_.log().write(LogLevel::warning, *line);
}

}  // namespace raft::wire
