// Keeps one control connection with each peer.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <libraft/types.hpp>
#include "transport/links/backoff.hpp"
#include "transport/links/connection.hpp"
#include "transport/links/link_environment.hpp"
#include "util/log_throttle.hpp"

namespace raft::wire {

/// The state of the link with one peer.
struct PeerLink {
  NodeId node;
  std::string address;  ///< Where it was reached, or is dialled.
  bool is_connected = false;
  std::string last_error;   ///< Why the last attempt or connection failed; empty: none has.
  bool dial_fails = false;  ///< The peer has dialled the link, and does not answer at its address.
  bool is_of_other_cluster = false;  ///< `last_error` says so, and the peer is not connected.
};

/// Both nodes of a pair dial, for one of them may not be able to reach the other. If both succeed,
/// both ends keep the same connection (replaces()).
class ControlLinks final : public Connection::Owner {
 public:
  explicit ControlLinks(LinkEnvironment& environment) : environment_(environment) {}

  void set_peers(const PeerAddresses& addresses);
  template <class AnyMessage>
  void send(GroupId group, const AnyMessage& message);
  void flush();
  /// Closes all links without calling the handler.
  void close();

  /// See Transport::disconnect().
  void disconnect(NodeId node, const std::string& why);
  /// The same for the node of a link, unless another one has taken its place.
  void disconnect(const Connection& link, const std::string& why);

  bool is_connected(NodeId node) const;
  bool has_room(NodeId node) const;
  /// Notes the address in a peer's hello. The peer is dialled there and at its address in
  /// set_peers() in turn, and existing links stay: so a false address costs only a few attempts.
  void heard(const Hello& hello);
  /// A link turns out to be with the peer that its hello names; see Connection::is_proven().
  void proven(Connection& link);
  bool is_proven(NodeId node) const;
  /// Links that peers have dialled and that are not proven.
  std::vector<std::shared_ptr<Connection>> unproven() const;
  /// Whether bytes arrived on its link within LinkRules::idle_timeout.
  bool is_heard(NodeId node) const;
  /// Whether this node dialled the connection with this number; see Hello::dial.
  bool has_dialled(NodeId node, std::uint64_t number) const;
  /// The address of the hello's sender from set_peers(), since the one in the hello may be false.
  /// Of several, it is the one that the hello names. Empty: the sender is no peer.
  std::string named_address_of(const Hello& hello) const;
  /// The address where the node was reached or is being dialled; empty: not known.
  std::string address_of(NodeId node) const;
  bool is_named(NodeId node) const;
  std::vector<PeerLink> status() const;

  /// Takes over a connection whose hello was approved: accepts it, or closes it if the present link
  /// stays. False: there are too many; it was refused and stays with its owner.
  bool adopt(Connection& connection);

 private:
  struct Peer {
    explicit Peer(const LinkRules& rules);
    bool is_named() const { return !addresses.empty(); }
    bool is_named_at(const std::string& address) const;
    /// Returns `wanted` if set_peers() has named it, and else the first address that it has named.
    std::string named_address(const std::string& wanted) const;
    /// It has dialled the link, and has not confirmed that at its address.
    bool awaits_proof() const {
      return is_named() && link && link->side() == Connection::Side::listener && !link->is_proven();
    }
    /// Its address differs from those in the memberships.
    bool has_moved() const {
      return is_named() && !heard.address.empty() && !is_named_at(heard.address);
    }

    /// From set_peers(). Other nodes have none, and are here only while they have a link.
    std::vector<std::string> addresses;
    Place heard{};          ///< From its newest hello; no address: none has come.
    std::string dialled{};  ///< The address dialled last.

    // Of these, dial and handshake are never both set; each may be beside a link.
    std::shared_ptr<Dial> dial;             ///< Waiting or connecting.
    std::shared_ptr<Connection> handshake;  ///< Dialled and not yet established.
    std::shared_ptr<Connection> link;       ///< The connection in use.

    std::uint64_t dial_number = 0;  ///< Of the last connection dialled.
    Duration linked_at{0};
    Duration heard_at{0};
    std::optional<Duration> redialled_at_once_at;
    Backoff backoff;
    std::string last_error;
    bool is_of_other_cluster = false;  ///< The cause of `last_error`.
    bool is_trouble_told = false;      ///< A warning says that it cannot be reached.
  };

  void hello_received(Connection& connection, const Hello& hello) override;
  void established(Connection& connection) override;
  void received(Connection& connection, GroupId group, Message&& message) override;
  void received(Connection& connection, GroupId group, ServiceMessage&& message) override;
  void receiving(Connection& connection) override;
  void closed(Connection& connection, const Ending& ending) override;

  void dial(NodeId id, Peer& peer, Duration pause);
  void dialled(NodeId id, Result<Opened> opened);
  Duration pause_after(Peer& peer, const Ending& ending, bool was_linked);

  bool note(const Place& place);
  void received(const PlacesKnown& known, NodeId from);
  void send_to_links(const PlacesKnown& news, NodeId teller);
  void send_all_places(Connection& link);
  void tell(Connection& link, const PlacesKnown& places);

  bool is_wanted(const Connection& connection) const;
  bool has_room_for(NodeId node) const;
  static void stop_dialling(Peer& peer);
  void remove_peer(NodeId id, Peer& peer);
  void lose(NodeId id, Peer& peer);
  void came_from(const Connection& connection);
  void report_losses();

  void log_connected(NodeId id, Peer& peer);
  void log_failure(NodeId id, Peer& peer, const char* what, const std::string& kind);

  LinkEnvironment& environment_;
  std::map<NodeId, Peer> peers_;
  std::set<NodeId>
      losses_to_report_;  ///< Links closed by a call of the node, told in a later turn.
  // One for all peers: with one for each, made-up ids could fill the log.
  util::LogThrottle failures_throttle_{std::chrono::seconds(10)};
  util::LogThrottle connected_throttle_{std::chrono::seconds(1)};
};

}  // namespace raft::wire
