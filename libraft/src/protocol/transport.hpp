// The network as a node uses it: over TCP, or simulated.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "protocol/hello.hpp"
#include "protocol/message.hpp"
#include "protocol/service.hpp"
#include "util/unique_function.hpp"

namespace raft {

/// An id has several addresses while the groups of a node name different ones for it.
using PeerAddresses = std::multimap<NodeId, std::string>;

/// The node's side of a transport. All calls come on the node's strand, never from within a call
/// into the transport.
class TransportHandler {
 public:
  virtual ~TransportHandler() = default;

  /// This node's hello, as of now.
  virtual Hello hello(Purpose purpose, NodeId target) = 0;
  /// Judges another node's hello, on either side of a connection. Absent: accepted. `is_proven`:
  /// see Transport::is_proven().
  virtual std::optional<Refused> judge(const Hello& hello, bool is_proven) = 0;
  /// An accepted hello has been proven later.
  virtual void proven(const Hello& hello) = 0;
  /// A proven peer refused this node, for good or until something changes.
  virtual void refused(NodeId peer, const std::string& address, const Refused& why) = 0;
  /// This node refused a dialler at `host` for its version, perhaps without reading who it is.
  virtual void dialled_by_other_version(const std::string& /*host*/) {}

  /// The control connection to a peer came up, or a newer one replaced it. If the peer was
  /// restarted in between, lost() has been called.
  virtual void connected(NodeId peer, const Hello& hello) = 0;
  /// It broke. Messages sent on it before may be lost.
  virtual void lost(NodeId peer) = 0;

  /// Bytes of a frame that is not complete yet have come on a control or bulk connection.
  virtual void receiving(NodeId, Purpose) {}
  virtual void received(GroupId group, Message message) = 0;
  /// On control or bulk connections; on `introduce` connections from nodes that need not be
  /// members: `reply` then sends one answer on the same connection, for as long as it lives.
  using Reply = util::UniqueFunction<void(GroupId, ServiceMessage)>;
  virtual void received(GroupId group, ServiceMessage message, Reply reply) = 0;
};

/// Moves messages between nodes. Used on the node's strand only. Messages to one peer on one
/// control connection arrive in order or the connection is lost, told by lost().
class Transport {
 public:
  virtual ~Transport() = default;

  /// The peers to keep a control connection with, and their addresses. All others are disconnected.
  virtual void set_peers(const PeerAddresses& addresses) = 0;

  /// Queues a message on the control connection; without one it is dropped.
  virtual void send(GroupId group, const Message& message) = 0;
  virtual void send(GroupId group, const ServiceMessage& message) = 0;
  /// Queues a message on the bulk connection. A node that asks for chunks dials it on demand, and
  /// the answers come back on it.
  virtual void send_bulk(GroupId group, const ServiceMessage& message) = 0;
  /// The end of a turn: what was queued leaves, one gathered write per connection.
  virtual void flush() = 0;

  virtual bool is_connected(NodeId peer) const = 0;
  /// Whether the control connection is up and has little to send. What can wait should wait for
  /// that: too much ends the connection.
  virtual bool has_room(NodeId peer) const = 0;
  /// Whether the node on the control connection is the one that its hello names: it was dialled at
  /// its address, or confirmed the connection there. False: neither, or it is not connected.
  virtual bool is_proven(NodeId peer) const = 0;
  /// Ends the control connection with a peer that cannot be believed; lost() follows. `why` is for
  /// the log. Set peers are dialled again later.
  virtual void disconnect(NodeId peer, const std::string& why) = 0;

  /// Asks the node at an address for its identity and, with a request, waits for its one reply.
  /// Errors: timed_out (5 s, no answer), id_taken (another directory has this node's id there),
  /// conflict (another refusal; the detail says why). A transport that goes drops `done` uncalled.
  virtual void introduce(const std::string& address, GroupId group,
                         std::optional<ServiceBody> request,
                         util::UniqueFunction<void(Result<Introduction>)> done) = 0;
};

}  // namespace raft
