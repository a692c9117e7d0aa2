// A connection as the links use it, over TCP or over the simulated network.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include <libraft/types.hpp>
#include "protocol/hello.hpp"
#include "protocol/message.hpp"
#include "protocol/service.hpp"
#include "protocol/transport.hpp"
#include "transport/connection_machine.hpp"
#include "transport/links/ending.hpp"

namespace raft::wire {

/// Drives a ConnectionMachine and passes its events to an owner. Derived classes move the bytes and
/// measure time.
///
/// Used on one strand. After close() and after Owner::closed() pending operations do nothing, so
/// the owner need not outlive the connection.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  using Side = ConnectionMachine::Side;

  /// Called on the strand, never from within a call into the connection. Events that accept() or
  /// refuse() cause within hello_received() follow when that has returned. Each call may close the
  /// connection.
  class Owner {
   public:
    virtual ~Owner() = default;
    /// To be answered with accept(), refuse() or close(): at once, or later and with answered().
    virtual void hello_received(Connection&, const Hello&) = 0;
    virtual void established(Connection&) = 0;
    virtual void received(Connection&, GroupId, Message&&) = 0;
    virtual void received(Connection&, GroupId, ServiceMessage&&) = 0;
    /// A part of a frame has come.
    virtual void receiving(Connection&) {}
    /// The last call. Not told after close().
    virtual void closed(Connection&, const Ending&) = 0;
  };

  virtual ~Connection() = default;
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  /// From now on another owner is called.
  void set_owner(Owner& owner) { owner_ = &owner; }

  void accept(std::uint64_t dial = 0) { machine_.accept(dial); }
  void refuse(const Refused& refused) { machine_.refuse(refused); }
  /// Passes on the events of an accept() or refuse() that was called after hello_received().
  void answered();

  /// Queues a message for the next flush(). Ignored unless established. If the queue overflows
  /// the connection ends, which its owner is told in a later turn.
  virtual void send(GroupId group, const Message& message) = 0;
  virtual void send(GroupId group, const ServiceMessage& message) = 0;
  virtual void flush() = 0;

  /// Ends it now. Only what was flushed may still arrive.
  virtual void close() = 0;

  /// Closes it after `limit`, also while it is in use. Replaces earlier limits.
  virtual void limit_life(Duration limit, std::string why) = 0;
  /// Closes it when nothing was sent or received for `limit`, at the latest after twice that time.
  virtual void limit_idleness(Duration limit, std::string why) = 0;

  /// Sends one answer on this connection at once; does nothing once the connection is closed.
  TransportHandler::Reply make_reply();

  /// Whether the other side is the node that its hello names: it was dialled at that node's address
  /// in the membership, or the node confirmed the connection there. Without TLS there is no better
  /// proof.
  bool is_proven() const { return is_proven_; }
  void prove() { is_proven_ = true; }
  /// How often this node has asked at the peer's address, and the peer has not answered there.
  std::size_t failed_proofs() const { return failed_proofs_; }
  void proof_failed() { ++failed_proofs_; }

  bool is_established() const { return machine_.is_established(); }
  bool has_room() const { return machine_.has_room(); }
  Side side() const { return machine_.side(); }
  /// The other node: the one dialled, or the one named in the hello; 0 while unknown.
  NodeId node() const;
  /// The other side's hello; once established it is there.
  const std::optional<Hello>& peer() const { return machine_.peer(); }
  /// "10.0.0.2:7001": where the other end is.
  const std::string& remote() const { return remote_; }
  /// Without the port, which differs for each connection from that host.
  std::string remote_host() const { return remote_.substr(0, remote_.rfind(':')); }

 protected:
  /// `own.target` is the node that a dialler dials. Its hello is in the machine's output at once.
  Connection(Side side, const Hello& own, const ConnectionMachine::Limits& limits,
             std::string remote, Owner& owner);

  /// Passes the machine's events to the owner, which may drop the connection meanwhile.
  void pass_events_on();

  Owner* owner_;  ///< Null once the connection is over.
  ConnectionMachine machine_;

 private:
  /// The handshake is complete, so its time limit no longer applies. Called before the owner is
  /// told.
  virtual void handshake_ended() = 0;
  /// The machine takes no more. To be followed by Owner::closed(), perhaps later.
  virtual void machine_closed(Closed verdict) = 0;

  void pass_on(Event& event);

  const NodeId target_;
  const std::string remote_;
  bool is_proven_ = false;
  std::size_t failed_proofs_ = 0;
  std::size_t unfinished_told_ = 0;  ///< Bytes of a frame, at the last Owner::receiving().
};

}  // namespace raft::wire
