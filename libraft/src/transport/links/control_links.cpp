#include "transport/links/control_links.hpp"

#include <algorithm>
#include <utility>

namespace raft::wire {

using Side = Connection::Side;

namespace {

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
