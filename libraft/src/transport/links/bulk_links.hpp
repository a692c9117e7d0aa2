// Connections for the bytes of snapshots, so that urgent messages do not wait behind them.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <libraft/types.hpp>
#include "transport/links/backoff.hpp"
#include "transport/links/connection.hpp"
#include "transport/links/control_links.hpp"
#include "transport/links/link_environment.hpp"

namespace raft::wire {

/// The receiver of a snapshot dials, asks for chunks and gets them on that connection. Two nodes
/// that receive from each other have two. Messages that cannot be sent are dropped: the receiver
/// asks again.
class BulkLinks final : public Connection::Owner {
 public:
  BulkLinks(LinkEnvironment& environment, const ControlLinks& control)
      : environment_(environment), control_(control) {}

  void send(GroupId group, const ServiceMessage& message);
  void flush();
  void close();

  /// Takes over an inbound connection whose hello was approved, and accepts it. False: there are
  /// too many; it was refused and stays with its owner.
  bool adopt(Connection& connection);
  /// Whether this node dialled the connection with this number; see Hello::dial.
  bool has_dialled(NodeId node, std::uint64_t number) const;

 private:
  struct Waiting {
    GroupId group;
    ServiceMessage message;
  };
  struct Outgoing {
    explicit Outgoing(const LinkRules& rules) : backoff({rules.redial_first, rules.redial_max}) {}

    // At most one of these three is set.
    std::shared_ptr<Dial> dial;
    std::shared_ptr<Connection> handshake;
    std::shared_ptr<Connection> link;

    std::uint64_t dial_number = 0;  ///< Of the last connection dialled.
    std::vector<Waiting> waiting;   ///< For the link.
    Backoff backoff;
    Duration not_dialled_before{0};
  };

  void hello_received(Connection& connection, const Hello& hello) override;
  void established(Connection& connection) override;
  void received(Connection& connection, GroupId group, Message&& message) override;
  void received(Connection& connection, GroupId group, ServiceMessage&& message) override;
  void receiving(Connection& connection) override;
  void closed(Connection& connection, const Ending& ending) override;

  void ask(GroupId group, const ServiceMessage& message);
  void answer(GroupId group, const ServiceMessage& message);
  void dial(NodeId id, Outgoing& outgoing);
  void dialled(NodeId id, Result<Opened> opened);
  void failed(NodeId id, Outgoing& outgoing, const std::string& why);

  LinkEnvironment& environment_;
  const ControlLinks& control_;  ///< Knows addresses, and which nodes are peers.
  std::map<NodeId, Outgoing> outgoing_;
  std::map<NodeId, std::shared_ptr<Connection>> incoming_;
};

}  // namespace raft::wire
