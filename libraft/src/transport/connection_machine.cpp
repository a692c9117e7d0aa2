#include "transport/connection_machine.hpp"

#include <algorithm>
#include <new>
#include <utility>
#include <variant>

#include "protocol/encoding.hpp"
#include "util/assert.hpp"
#include "util/printable.hpp"

namespace raft::wire {
namespace {

// The highest version that fits the version byte of a frame's header.
constexpr std::uint16_t version_limit = 255;
constexpr std::size_t reserved_bytes_max = std::size_t{64} << 10;

std::string describe_versions(std::uint16_t min, std::uint16_t max) {
  return std::to_string(min) + (min == max ? "" : " to " + std::to_string(max));
}

/// It names no membership. One that did would end the refused node, and so a single upgraded node
/// could stop a majority.
Refused no_common_version(const std::string& why) {
  return {Refusal::version,
          {},
          {},
          why + "; the data is intact: stop all nodes, upgrade all, and start them again"};
}

/// An append with entries: Raft sends it again if no answer comes.
bool may_be_dropped(const Message& message) {
  const auto* append = std::get_if<AppendRequest>(&message.body);
  return append != nullptr && !append->entries.empty();
}

}  // namespace

ConnectionMachine::ConnectionMachine(Side side, Hello own, Limits limits)
    : side_(side), own_(std::move(own)), limits_(limits) {
  RAFT_ASSERT(own_.node);
  RAFT_ASSERT(own_.version_min >= 1);
  RAFT_ASSERT(own_.version_min <= own_.version_max);
  RAFT_ASSERT(own_.version_max <= version_limit);
  if (side_ == Side::dialler) queue_handshake(FrameType::hello, own_);
}

void ConnectionMachine::received(BytesView bytes) {
  if (is_closed()) return;
  reader_.feed(bytes);
  read_frames();
  if (is_closed()) {
    reader_ = {};
  } else {
    reader_.keep_rest();
  }
}

void ConnectionMachine::read_frames() {
  while (state_ == State::expects_hello || state_ == State::established) {
    const std::size_t limit = is_established() ? limits_.frame_bytes_max : limits_.hello_bytes_max;
    const Result<std::optional<Frame>> frame = reader_.next({version_, limit});
    if (!frame && frame.code() == Errc::version_too_old) {
      return refuse(no_common_version(frame.error().detail));
    }
    if (!frame) return close(Closed::Cause::bad_frame, frame.error().detail);
    if (!*frame) return;
    ++frames_;
    handle(**frame);
  }
  if (state_ == State::judging) check_waiting();
}

// While a hello is being judged, a dialler sends nothing. A listener may send right after its
// hello, but the dialler judges that at once, so no more than one frame has to wait.
void ConnectionMachine::check_waiting() {
  const std::size_t waiting_max =
      side_ == Side::listener ? 0 : frame_header_bytes + limits_.frame_bytes_max;
  if (reader_.unread() > waiting_max)
    close(Closed::Cause::bad_frame, "talks before it is answered");
}

void ConnectionMachine::handle(const Frame& frame) {
  switch (frame.type) {
    case FrameType::hello:
      return handle_hello(frame.payload);
    case FrameType::refused:
      return handle_refused(frame.payload);
    case FrameType::message:
      return handle_message(frame);
    case FrameType::service:
      return handle_service(frame);
  }
}

void ConnectionMachine::handle_hello(BytesView payload) {
  if (is_established()) return close(Closed::Cause::bad_frame, "a second hello");
  if (!agree_on_version(payload)) return;
  std::optional<Hello> hello = decode<Hello>(payload);
  if (!hello) return close(Closed::Cause::bad_frame, "a hello that cannot be read");
  if (side_ == Side::dialler && hello->purpose != own_.purpose) {
    return close(Closed::Cause::bad_frame, "the answer is for another purpose");
  }
  peer_ = std::move(hello);
  if (side_ == Side::listener) own_.purpose = peer_->purpose;
  if (const std::optional<Refused> objection = reason_to_refuse(*peer_)) return refuse(*objection);
  state_ = State::judging;
  events_.emplace_back(HelloReceived{*peer_});
}

// Picks the highest version that both speak. Comes first, for the rest of the hello depends on it.
bool ConnectionMachine::agree_on_version(BytesView payload) {
  const std::optional<VersionRange> theirs = versions_of(payload);
  if (!theirs) {
    close(Closed::Cause::bad_frame, "a hello that cannot be read");
    return false;
  }
  const std::uint16_t highest = std::min(own_.version_max, theirs->max);
  if (highest < std::max(own_.version_min, theirs->min)) {
    refuse(no_common_version("no common wire version: this node speaks " +
                             describe_versions(own_.version_min, own_.version_max) +
                             ", the other " + describe_versions(theirs->min, theirs->max)));
    return false;
  }
  version_ = static_cast<std::uint8_t>(highest);
  return true;
}

std::optional<Refused> ConnectionMachine::reason_to_refuse(const Hello& hello) const {
  if (hello.node == own_.node && hello.instance == own_.instance) {
    return Refused{Refusal::self, {}, {}, "node " + to_string(own_.node) + " dialled itself"};
  }
  if (hello.target && hello.target != own_.node) {
    return Refused{
        Refusal::wrong_node,
        {},
        {},
        "this is node " + to_string(own_.node) + ", not node " + to_string(hello.target)};
  }
  // Only a dialler expects a certain node. A listener's target is set to the node that dialled.
  if (side_ == Side::dialler && own_.target && hello.node != own_.target) {
    return Refused{
        Refusal::wrong_node,
        {},
        {},
        "node " + to_string(hello.node) + " answered in place of node " + to_string(own_.target)};
  }
  return std::nullopt;
}

void ConnectionMachine::handle_refused(BytesView payload) {
  if (side_ == Side::listener && !is_established()) {
    return close(Closed::Cause::bad_frame, "a refusal before any hello");
  }
  // A listener refuses without a hello, so only the length tells which version it has agreed on.
  std::optional<Refused> refused = decode<Refused>(payload, newest_library_version);
  if (!refused) refused = decode<Refused>(payload);
  if (!refused) return close(Closed::Cause::bad_frame, "a refusal that cannot be read");
  // Logs and documents show it.
  refused->detail = util::printable(refused->detail, refused->detail.size());
  close(Closed::Cause::refused_by_peer, refused->detail, refused);
}

void ConnectionMachine::handle_message(const Frame& frame) {
  if (!is_established()) {
    return close(Closed::Cause::bad_frame, "a message before the handshake");
  }
  if (purpose() != Purpose::control) {
    return close(Closed::Cause::bad_frame,
                 std::string("a raft message on a connection for ") + to_string(purpose()));
  }
  std::optional<Message> message = decode<Message>(frame.payload, version_);
  if (!message) return close(Closed::Cause::bad_frame, "a message that cannot be read");
  if (!comes_from_peer(message->from, message->to)) return;
  events_.emplace_back(MessageReceived{frame.group, *std::move(message)});
}

void ConnectionMachine::handle_service(const Frame& frame) {
  if (!is_established()) {
    return close(Closed::Cause::bad_frame, "a message before the handshake");
  }
  std::optional<ServiceMessage> message = decode<ServiceMessage>(frame.payload, version_);
  if (!message) return close(Closed::Cause::bad_frame, "a service message that cannot be read");
  if (!comes_from_peer(message->from, message->to)) return;
  events_.emplace_back(ServiceReceived{frame.group, *std::move(message)});
}

bool ConnectionMachine::comes_from_peer(NodeId from, NodeId to) {
  if (from == peer_->node && to == own_.node) return true;
  close(Closed::Cause::wrong_sender, "a message from node " + to_string(from) + " to node " +
                                         to_string(to) + " on the connection of node " +
                                         to_string(peer_->node) + " to node " +
                                         to_string(own_.node));
  return false;
}

std::vector<Event> ConnectionMachine::take_events() { return std::exchange(events_, {}); }

void ConnectionMachine::accept(std::uint64_t dial) {
  if (is_closed()) return;
  RAFT_ASSERT(state_ == State::judging);
  if (side_ == Side::listener) {
    own_.target = peer_->node;
    own_.dial = dial;
    queue_handshake(FrameType::hello, own_);
  }
  state_ = State::established;
  events_.emplace_back(Established{*peer_, version_});
  received({});
}

void ConnectionMachine::refuse(const Refused& refused) {
  if (is_closed()) return;
  queue_handshake(FrameType::refused, refused);
  close(Closed::Cause::refused_by_us, refused.detail, refused);
  reader_ = {};  // Bytes behind a refused hello are not read.
}

bool ConnectionMachine::send(GroupId group, const Message& message) {
  RAFT_ASSERT(purpose() == Purpose::control);
  if (may_be_dropped(message) && queued_bytes() > limits_.send_queue_bytes_max / 2) {
    return true;
  }
  return queue(FrameType::message, group, message);
}

bool ConnectionMachine::send(GroupId group, const ServiceMessage& message) {
  const auto* proposed = std::get_if<ProposeReply>(&message.body);
  if (proposed != nullptr && !takes_reply(proposed->reply)) {
    return queue(FrameType::service, group,
                 ServiceMessage{message.from, message.to, ProposeReply{proposed->id, 0, {}, {}}});
  }
  return queue(FrameType::service, group, message);
}

/// For the reply to a forwarded command. Behind many large ones heartbeats would come too late.
bool ConnectionMachine::takes_reply(const Bytes& reply) const {
  const std::size_t quarter = limits_.send_queue_bytes_max / 4;
  const bool is_small = reply.size() <= quarter / 4096;
  return reply.empty() || (is_small ? has_room() : queued_bytes() < quarter);
}

template <class SomeMessage>
bool ConnectionMachine::queue(FrameType type, GroupId group, const SomeMessage& message) {
  if (!is_established()) return false;
  const std::size_t start = output_.size();
  std::uint32_t needed = 0;
  try {
    begin_frame(output_, version_, type, group);
    needed = encode(message, output_, version_);
  } catch (const std::bad_alloc&) {
    output_.resize(start);  // The other groups go on using this connection.
    throw;
  }
  if (needed > version_) {
    output_.resize(start);
    refuse({Refusal::version,
            {},
            {},
            "a message needs libraft version " + std::to_string(needed) +
                ", and the connection has version " + std::to_string(version_)});
    return false;
  }
  const std::size_t payload_bytes = output_.size() - start - frame_header_bytes;
  if (payload_bytes > limits_.frame_bytes_max) {
    close(Closed::Cause::overflow, "a message of " + std::to_string(payload_bytes) +
                                       " bytes to send, more than a frame holds");
    return false;
  }
  if (queued_bytes() > limits_.send_queue_bytes_max) {
    close(Closed::Cause::overflow,
          std::to_string(queued_bytes()) + " bytes to send, more than the queue holds");
    return false;
  }
  end_frame(output_, start);
  return true;
}

template <class Greeting>
void ConnectionMachine::queue_handshake(FrameType type, const Greeting& greeting) {
  const std::size_t start = begin_frame(output_, handshake_version, type, GroupId{});
  encode(greeting, output_, version_);
  end_frame(output_, start);
}

Bytes ConnectionMachine::take_output() {
  Bytes output = std::exchange(output_, {});
  // The next turn has about as much to say.
  output_.reserve(std::min(output.size(), reserved_bytes_max));
  return output;
}

void ConnectionMachine::close(Closed::Cause cause, std::string detail,
                              std::optional<Refused> refused) {
  // The queue ends with an incomplete frame, and the peer reads too slowly to get the rest.
  if (cause == Closed::Cause::overflow) Bytes().swap(output_);
  state_ = State::closed;
  events_.emplace_back(Closed{cause, std::move(refused), std::move(detail)});
}

bool replaces(NodeId own, NodeId peer, ConnectionMachine::Side existing,
              ConnectionMachine::Side newcomer) {
  if (existing == newcomer) return true;
  const auto dialled_by_smaller =
      own < peer ? ConnectionMachine::Side::dialler : ConnectionMachine::Side::listener;
  return newcomer == dialled_by_smaller;
}

}  // namespace raft::wire
