// Scenarios with bytes and messages that no correct member sends.
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <libraft/bytes.hpp>
#include "protocol/encoding.hpp"
#include "scenarios/scenarios.hpp"
#include "util/crc32c.hpp"
#include "wire/frame.hpp"

namespace raft::sim::scenarios {
namespace {

using std::chrono::milliseconds;
using wire::FrameType;

constexpr NodeId stranger_id{500};
constexpr auto wire_version = static_cast<std::uint8_t>(newest_library_version);

/// A program that dials a node and sends it any bytes.
class Stranger final : private Loop, private Acceptor {
 public:
  class Line final : public Stream::Owner {
   public:
    void arrived(BytesView bytes) override { got_ += bytes; }
    void broken() override { is_closed = true; }
    std::optional<Refusal> refusal() const {
      wire::FrameReader reader;
      reader.feed(got_);
      const auto frame = reader.next({wire_version, got_.size()});
      if (!frame || !*frame || (*frame)->type != FrameType::refused) return std::nullopt;
      const std::optional<Refused> refused = decode<Refused>((*frame)->payload);
      return refused ? std::optional(refused->reason) : std::nullopt;
    }

    Socket socket;
    bool is_closed = false;

   private:
    Bytes got_;
  };

  explicit Stranger(World& world)
      : world_(world), port_(world.network().attach(stranger_id, "stranger:1", *this, *this)) {}
  ~Stranger() override {
    lines_.clear();
    world_.network().detach(*port_);
  }

  /// Sends the frames in one write.
  Line& dial(const std::string& address, Bytes frames) {
    Line& line = *lines_.emplace_back(std::make_unique<Line>());
    world_.network().dial(port_, address, {{}, std::chrono::seconds(1)},
                          [&line, frames = std::move(frames)](Result<Socket> socket) {
                            if (!socket) return;
                            line.socket = *std::move(socket);
                            line.socket.open(line);
                            line.socket.send(frames);
                          });
    return line;
  }

 private:
  void after(Duration delay, Events::Function function) override {
    world_.later(delay, [alive = std::weak_ptr(life_), function = std::move(function)]() mutable {
      if (!alive.expired()) function();
    });
  }
  void arrived(Socket) override {}

  World& world_;
  const std::shared_ptr<const void> life_ = std::make_shared<int>();
  const std::shared_ptr<Port> port_;
  std::vector<std::unique_ptr<Line>> lines_;
};

Bytes frame_of(FrameType type, BytesView payload, GroupId group = {}) {
  Bytes frame;
  const bool is_handshake = type <= FrameType::refused;
  wire::begin_frame(frame, is_handshake ? wire::handshake_version : wire_version, type, group);
  frame += payload;
  wire::end_frame(frame, 0);
  return frame;
}

template <class Value>
Bytes frame_with(FrameType type, const Value& value) {
  Bytes payload;
  encode(value, payload, type <= FrameType::refused ? 1 : wire_version);
  return frame_of(type, payload);
}

Bytes with_byte(Bytes frame, std::size_t at, char byte) {
  frame.at(at) = byte;
  return frame;
}

/// A hello as release aa8bf2e frames it, with one checksum after the length.
Bytes of_first_release(Bytes frame) {
  const std::uint32_t length = util::Reader(BytesView(frame).substr(12)).u32();
  Bytes sum;
  util::Writer(sum).u32(
      util::crc32c(BytesView(frame).substr(20, length), util::crc32c(frame.substr(0, 16))));
  return frame.replace(16, sum.size(), sum);
}

/// One connection, which the node must close.
struct Visit {
  const char* what;
  Bytes first;
  Bytes later{};                    ///< Sent once the handshake has ended.
  std::optional<Refusal> reason{};  ///< With which the hello must be refused.
};

Hello hello_of_stranger(const Node& node, Purpose purpose) {
  Hello hello;
  hello.version_max = wire_version;
  hello.purpose = purpose;
  hello.cluster = node.process->identity()->cluster;
  hello.node = stranger_id;
  hello.instance = {stranger_id.value, stranger_id.value};
  hello.boot = BootNumber{1};
  return hello;
}

std::vector<Visit> visits_to(const Node& node, const Node& other, Term term) {
  const auto hello = [&](const std::function<void(Hello&)>& change,
                         Purpose purpose = Purpose::control) {
    Hello own = hello_of_stranger(node, purpose);
    if (change) change(own);
    return frame_with(FrameType::hello, own);
  };
  const auto poses_as = [&](const Node& member) {
    return hello([&](Hello& own) {
      own.node = member.id;
      own.instance = member.instance;
      own.boot = member.process->identity()->boot;
    });
  };
  const auto message = [&](MessageBody body, Term in = {}, NodeId from = stranger_id) {
    return frame_with(FrameType::message,
                      Message{from, node.id, std::max(in, term), std::move(body)});
  };
  const auto service = [&](ServiceBody body, NodeId to = {}) {
    return frame_with(FrameType::service,
                      ServiceMessage{stranger_id, to ? to : node.id, std::move(body)});
  };
  const Bytes control = hello({});
  const Bytes introduction = hello({}, Purpose::introduce);
  const Bytes versions = control.substr(wire::frame_header_bytes, 4);
  const Bytes admission = service(AdmissionRequest{});
  std::vector<Visit> visits = {
      {"TLS", with_byte(control, 0, 22)},
      {"an alert of TLS", with_byte(control, 0, 21)},
      {"text", with_byte(control, 0, 'G')},
      {"a frame of type 0", with_byte(control, 3, 0)},
      {"a frame of an unknown type", with_byte(control, 3, 9)},
      {"a hello for a group", frame_of(FrameType::hello, versions, GroupId{1})},
      {"an empty frame",
       with_byte(frame_of(FrameType::hello, "x"), 12, 0).substr(0, wire::frame_header_bytes)},
      {"a hello of the first release", of_first_release(control)},
      {"a hello of one byte", frame_of(FrameType::hello, "x")},
      {"a hello that is cut short", frame_of(FrameType::hello, versions)},
      {"a refusal first", frame_of(FrameType::refused, "x")},
      {"a message first", with_byte(frame_of(FrameType::hello, "x"), 3, 3)},
      {"a future version",
       hello([](Hello& own) { own.version_min = own.version_max = 200; }),
       {},
       Refusal::version},
      {"a hello for another node",
       hello([](Hello& own) { own.target = NodeId{999}; }),
       {},
       Refusal::wrong_node},
      {"another cluster", hello([](Hello& own) { ++own.cluster.low; }), {}, Refusal::wrong_cluster},
      {"the node's id", hello([&](Hello& own) { own.node = node.id; }), {}, Refusal::id_taken},
      {"the node's own hello", poses_as(node), {}, Refusal::self},
      {"a second hello", control, control},
      {"a refusal that cannot be read", control, frame_of(FrameType::refused, "x")},
      {"a message that cannot be read", control, frame_of(FrameType::message, "x")},
      {"a request that cannot be read", control, frame_of(FrameType::service, "x")},
      {"a message in another's name", control, message(TimeoutNow{}, {}, NodeId{999})},
      {"a request for another node", control, service(WakeRequest{}, NodeId{999})},
      {"an acknowledgement", control, message(AppendAccepted{})},
      {"news of a removal", control, message(Removed{Index{~std::uint64_t{0} >> 2}})},
      {"a forced election", control, message(VoteRequest{{}, true, node.instance}, term.next())},
      {"a read", control, service(ReadRequest{})},
      {"a message in an introduction", introduction, message(TimeoutNow{})},
      {"a read in an introduction", introduction, service(ReadRequest{})},
      {"two questions in an introduction", introduction, admission + admission}};
  if (other.id == node.id) return visits;
  visits.push_back({"a member's hello, and more", poses_as(other) + control});
  return visits;
}

/// A node has room for 64 connections of each kind from nodes that it does not know.
void floods(Stage& stage, const Node& node) {
  const std::optional<Purpose> purposes[] = {std::nullopt, Purpose::control, Purpose::bulk};
  const std::optional<Purpose> purpose = purposes[stage.random.between(0, std::size(purposes))];
  Stranger stranger(stage.world);
  std::vector<const Stranger::Line*> lines;
  for (std::size_t left = wire::LinkRules{}.strangers_max + 1; left > 0; --left) {
    Hello hello = hello_of_stranger(node, purpose.value_or(Purpose::control));
    hello.node.value += left;
    lines.push_back(
        &stranger.dial(node.address, purpose ? frame_with(FrameType::hello, hello) : ""));
    stage.world.run_for(milliseconds(3));
  }
  stage.eventually("O1", std::chrono::seconds(1), [&] {
    const bool is_bounded = std::ranges::any_of(lines, &Stranger::Line::is_closed);
    return is_bounded ? "" : "a node keeps the connections of any number of strangers";
  });
}

/// Hands the message to the node as if its sender had sent it; no checker sees that.
void forge(Stage& stage, const Message& message) {
  World& world = stage.world;
  world.on_node(message.to, Duration{0}, [&world, message] {
    world.node(message.to).process->host().Host::received(GroupId{}, message);
  });
  world.run_for(milliseconds(20));
}

void ignores_absurd_terms(Stage& stage, NodeId id) {
  const std::uint64_t before = stage.status(id).counters.absurd_terms;
  const std::uint64_t warned = stage.world.node(id).process->voice().errors();
  const Message message{stranger_id, id, Term{std::uint64_t{1} << 40}, VoteRequest{}};
  for (int times = 0; times < 3; ++times) forge(stage, message);
  stage.require(stage.status(id).counters.absurd_terms == before + 3 &&
                    stage.world.node(id).process->voice().errors() == warned + 1,
                "O1", "three absurd terms are not counted, or not logged once");
}

/// A node of an older term learns of the present one from the answer.
void answers_old_terms(Stage& stage, NodeId id) {
  const Checkers& checkers = stage.world.checkers();
  const Term old{checkers.newest_term().value - 1};
  SnapshotInfo snapshot;
  snapshot.meta.membership = checkers.membership();
  const auto answers = [&] {
    return checkers.news(id, stranger_id) + checkers.heartbeats(id, stranger_id);
  };
  for (const MessageBody& request :
       std::initializer_list<MessageBody>{AppendRequest{}, Heartbeat{}, SnapshotOffer{{}, snapshot},
                                          VoteRequest{}, PreVoteRequest{}}) {
    const std::uint64_t before = answers();
    forge(stage, {stranger_id, id, old, request});
    // One that asks for a vote is also told that it is no member.
    const bool is_for_vote = std::holds_alternative<VoteRequest>(request) ||
                             std::holds_alternative<PreVoteRequest>(request);
    stage.require(answers() == before + (is_for_vote ? 2 : 1), "T5",
                  std::string("a ") + name_of(request) + " of an older term is answered wrongly");
  }
}

}  // namespace

void meets_strangers(Stage& stage) {
  World& world = stage.world;
  const Term term = world.checkers().newest_term();
  const Node& node = world.node(stage.anyone());
  for (const Visit& visit : visits_to(node, world.node(stage.anyone()), term)) {
    if (stage.has_failed() || !stage.chance(40)) continue;
    Stranger stranger(world);
    Stranger::Line& line = stranger.dial(node.address, visit.first);
    world.run_for(milliseconds(10));
    const std::string what = node_name(node.id) + " gets " + visit.what + ", and ";
    if (!visit.later.empty()) {
      if (!stage.require(!line.is_closed, "O1", what + "has closed the connection before")) return;
      line.socket.send(visit.later);
    }
    stage.require(world.run_until([&] { return line.is_closed; }, std::chrono::seconds(1)), "O1",
                  what + "keeps the connection");
    stage.require(!visit.reason || line.refusal() == visit.reason, "O1",
                  what + "gives a wrong reason");
  }
  if (stage.chance(30)) floods(stage, node);
  if (!stage.has_failed()) ignores_absurd_terms(stage, node.id);
  if (!stage.has_failed()) answers_old_terms(stage, node.id);
  stage.require(world.checkers().newest_term() == term, "O1", "a stranger unseats the leader");
}

// Each lie is one that a disk which has lost data would cause.
void contradicts(Stage& stage) {
  World& world = stage.world;
  const NodeId leader = stage.leader();
  const NodeId follower = stage.spare();
  if (!follower || !stage.write(leader).result || !stage.settles()) return;
  const auto is_proven = [&](NodeId at, NodeId peer) {
    return world.node(at).process->host().driver().transport().is_proven(peer);
  };
  if (!is_proven(leader, follower) || !is_proven(follower, leader)) return;
  const core::Core& core = world.replica(leader)->core();
  const Term term = core.term();
  const EntryId last = core.log().last();
  const EntryId wrong{term.next(), last.index};
  const LeaderMark mark{core.leader_state()->peers.at(follower).session, {}, last.index};
  SnapshotInfo snapshot;
  snapshot.meta = {wrong, {}, core.membership()};
  const MessageBody claims[] = {AppendRequest{mark, last, {}}, Heartbeat{mark},
                                SnapshotOffer{mark, snapshot}};
  NodeId rival = follower;
  while (rival == follower) rival = stage.follower();

  struct Lie {
    const char* what;
    Message message;
    NodeId stops;
  };
  const Lie lies[] = {
      {"a second leader", {rival, follower, term, claims[stage.random.between(0, 3)]}, follower},
      {"another committed entry", {leader, follower, term, AppendRequest{mark, wrong, {}}}, leader},
      {"another snapshot", {leader, follower, term, claims[2]}, leader},
      {"more than was sent",
       {follower, leader, term, AppendAccepted{{mark.session, {}, {}}, last.index.next()}},
       leader},
      {"a round that has not begun",
       {follower, leader, term, HeartbeatReply{{mark.session, ReadRound{~std::uint64_t{0}}, {}}}},
       leader}};
  const Lie& lie = lies[stage.random.between(0, std::size(lies))];
  if (!is_proven(lie.message.to, lie.message.from)) return;
  world.node(lie.stops).is_lost = true;
  forge(stage, lie.message);
  for (const NodeId id : world.ids()) {
    const std::optional<Error> failure = stage.status(id).failure;
    stage.require((failure && failure->code == Errc::corrupt) == (id == lie.stops), "O2",
                  std::string("after ") + lie.what + ", " + node_name(id) +
                      (failure ? " stops" : " runs on"));
  }
}

}  // namespace raft::sim::scenarios
