// One connection between two nodes as a sans-IO machine: bytes in, bytes and events out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <libraft/types.hpp>
#include "protocol/hello.hpp"
#include "protocol/limits.hpp"
#include "protocol/message.hpp"
#include "protocol/service.hpp"
#include "transport/frame.hpp"

namespace raft::wire {

/// The other side's hello has come. Answer with accept() or refuse(); nothing is read before that.
struct HelloReceived {
  Hello hello;
};
/// Both sides accepted each other: messages can be sent.
struct Established {
  Hello peer;
  std::uint16_t version = 0;
};
struct MessageReceived {
  GroupId group;
  Message message;
};
struct ServiceReceived {
  GroupId group;
  ServiceMessage message;
};
/// The machine takes no more input. Send what is left in take_output(), then close the socket.
struct Closed {
  enum class Cause : std::uint8_t {
    refused_by_peer,  ///< `refused` holds the reason.
    refused_by_us,
    bad_frame,     ///< Magic, version, length, checksum, type or content.
    wrong_sender,  ///< A message whose from or to is not the handshake's.
    overflow,      ///< More was to be sent than the queue holds.
    untrusted,     ///< Set by the driver: TLS failed. `detail` has no text of the peer.
  };
  Cause cause = Cause::bad_frame;
  std::optional<Refused> refused;
  std::string detail;
};

using Event = std::variant<HelloReceived, Established, MessageReceived, ServiceReceived, Closed>;

/// Order on the wire: the dialler's hello, the listener's hello or its refusal, then messages. Each
/// side's driver judges the other's hello, and the bytes after it are not read before that. A
/// dialler that refuses the listener's hello sends the reason and closes.
///
/// The machine checks what it can without knowing the cluster: versions, that the dialled node
/// answers, and that each message has the right sender and fits the purpose of the connection.
/// Raft's messages are allowed on control connections only, service messages on all.
///
/// Not thread-safe. Nothing throws but std::bad_alloc.
class ConnectionMachine {
 public:
  enum class Side : std::uint8_t { dialler, listener };

  struct Limits {
    std::size_t frame_bytes_max = raft::frame_bytes_max;  ///< Payload of one frame, either way.
    std::size_t hello_bytes_max = 1024;                   ///< The same until established.
    std::size_t send_queue_bytes_max = raft::send_queue_bytes_max;
  };

  /// The dialler's hello is in take_output() at once. `own.target` is the expected node, 0:
  /// any. A listener's `own.purpose` and `own.target` are set from the dialler's hello when it is
  /// answered. Versions are from 1 to 255.
  ConnectionMachine(Side side, Hello own, Limits limits);

  /// Feeds received bytes, in any portions. Ignored once closed.
  void received(BytesView bytes);
  /// What happened since the last call, in order.
  std::vector<Event> take_events();

  /// Answers HelloReceived; then the bytes after the hello are read. A listener sends its own
  /// hello, with `dial` in it. Ignored once closed.
  void accept(std::uint64_t dial = 0);
  /// Sends the reason and closes, as the answer to HelloReceived or later. Ignored once closed.
  void refuse(const Refused& refused);

  /// Queue a message. False: it was not queued, because the connection is not established or is
  /// closed; this call itself closes it when the queue overflows, or the message exceeds
  /// Limits::frame_bytes_max or needs a newer version. An append with entries is dropped if the
  /// queue is half full, as a network might drop it: so many groups that catch up at once leave
  /// room for other messages. Replies to forwarded commands are left out (see ProposeReply::entry)
  /// from three quarters on, large ones from one quarter on.
  bool send(GroupId group, const Message& message);
  bool send(GroupId group, const ServiceMessage& message);

  /// Bytes for the socket, everything queued so far; empties the queue.
  Bytes take_output();
  /// Tells how many bytes the driver holds that the socket has not yet taken, for the bound.
  void set_unsent(std::size_t bytes) { unsent_ = bytes; }

  /// How much was read: whole frames, and bytes of an incomplete one. If neither grows for long,
  /// the length of that frame is wrong or its sender is hostile.
  struct Reading {
    std::uint64_t frames = 0;
    std::size_t unfinished = 0;
  };
  Reading reading() const { return {frames_, reader_.kept()}; }

  bool is_established() const { return state_ == State::established; }
  /// Less than three quarters of the queue are full.
  bool has_room() const { return queued_bytes() < limits_.send_queue_bytes_max / 4 * 3; }
  std::size_t queued_bytes() const { return output_.size() + unsent_; }
  bool is_closed() const { return state_ == State::closed; }
  Side side() const { return side_; }
  /// The dialler's; known to a listener once it has received the hello.
  Purpose purpose() const { return own_.purpose; }
  /// The other side's hello, once received.
  const std::optional<Hello>& peer() const { return peer_; }

 private:
  enum class State : std::uint8_t {
    expects_hello,  // Of the other side.
    judging,        // Waits for accept() or refuse(); nothing is read meanwhile.
    established,
    closed,
  };

  void read_frames();
  void check_waiting();
  void handle(const Frame& frame);

  void handle_hello(BytesView payload);
  std::optional<Refused> reason_to_refuse(const Hello& hello) const;
  bool agree_on_version(BytesView payload);
  void handle_refused(BytesView payload);
  void handle_message(const Frame& frame);
  void handle_service(const Frame& frame);
  bool comes_from_peer(NodeId from, NodeId to);

  bool takes_reply(const Bytes& reply) const;
  template <class SomeMessage>
  bool queue(FrameType type, GroupId group, const SomeMessage& message);
  template <class Greeting>
  void queue_handshake(FrameType type, const Greeting& greeting);

  void close(Closed::Cause cause, std::string detail, std::optional<Refused> refused = {});

  // What this connection is.
  Side side_;
  Hello own_;
  Limits limits_;

  // How far it has come.
  State state_ = State::expects_hello;
  std::optional<Hello> peer_;
  std::uint8_t version_ = 0;  // Agreed on; 0 until the other side's hello has come.

  FrameReader reader_;
  std::uint64_t frames_ = 0;  // Read so far.
  std::vector<Event> events_;
  Bytes output_;            // Whole frames that the driver has not yet taken.
  std::size_t unsent_ = 0;  // Taken, but not yet by the socket.
};

/// Which of two control connections between the same nodes stays, so that both ends decide alike:
/// the one dialled by the smaller id, or the newer of two dialled by the same side. True: drop the
/// old one.
bool replaces(NodeId own, NodeId peer, ConnectionMachine::Side existing,
              ConnectionMachine::Side newcomer);

}  // namespace raft::wire
