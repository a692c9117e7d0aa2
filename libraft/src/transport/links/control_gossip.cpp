// Passes the new addresses of peers that have moved on to the other peers.
#include "transport/links/control_links.hpp"

namespace raft::wire {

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

}  // namespace raft::wire
