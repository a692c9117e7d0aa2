// What the wire versions and the formats say differently. The samples are put together from
// docs/internals/wire-format.md.
#include <catch2/catch.hpp>

#include "protocol/encoding.hpp"
#include "protocol/message.hpp"
#include "protocol/phrases.hpp"
#include "protocol/service.hpp"
#include "util/printable.hpp"

namespace raft::versions_cases {

/// The bytes of the message, whose body must come back as it was.
template <class Body>
std::string sample_of(const Body& body, std::uint32_t version = 4) {
  Bytes bytes;
  encode(Message{{1}, {2}, {3}, body, Duration{77}}, bytes, version);
  CHECK((std::get<Body>(decode<Message>(bytes, version).value().body) == body));
  return util::hexadecimal(bytes);
}

const VoteReply vote{true, {TimeEstimate::Source::monotonic, {Duration{9}}}};

TEST_CASE("version 4 carries the log's time in votes and in a leader's messages", "[versions]") {
  CHECK(sample_of(vote) ==
        "01000000000000000200000000000000030000000000000004010209000000000000004d00000000000000");
  CHECK(sample_of(Heartbeat{{{4}, {5}, {6}, Duration{7}, LogTime{Duration{9}}}}) ==
        "01000000000000000200000000000000030000000000000008040000000000000005000000000000"
        "00060000000000000007000000000000000109000000000000004d00000000000000");
}

TEST_CASE("a node declines to lead by a field, and in version 4 by its state", "[versions]") {
  const Health health{Health::State::serving, Index{5}, Duration{6}, Duration{7}, true};
  const HeartbeatReply reply{{{}, {}, {}, false, health}};
  const std::string before =
      "01000000000000000200000000000000030000000000000009" + std::string(50, '0');
  const std::string paces = "050000000000000006000000000000000700000000000000";
  CHECK(sample_of(reply, 5) == before + "01" + paces + "01004d00000000000000");
  CHECK(sample_of(reply, 4) == before + "00" + paces + "4d00000000000000");
}

TEST_CASE("only version 5 says that a node is a copy, and that it has caught up", "[versions]") {
  const std::string head = "010000000000000002000000000000000300000000000000";
  const std::string clock = "4d00000000000000";
  CHECK(sample_of(PreVoteReply{{4}, true, true}, 5) ==
        head + "02040000000000000001" + "01" + clock);
  CHECK(sample_of(VoteReply{true, {}, true}, 5) ==
        head + "0401" + std::string(18, '0') + "01" + clock);
  CHECK(sample_of(Heartbeat{{{}, {}, {}, {}, {}, true}}, 5) ==
        head + "08" + std::string(66, '0') + "01" + clock);
  CHECK(sample_of(HeartbeatReply{{{}, {}, {}, false, {.is_copied = true}}}, 5) ==
        head + "09" + std::string(102, '0') + "01" + clock);
  Bytes bytes;
  encode(Message{{1}, {2}, {3}, VoteReply{true, {}, true}}, bytes, 4);
  CHECK_FALSE(std::get<VoteReply>(decode<Message>(bytes, 4).value().body).is_copied);
}

// Catches a restoring node that a leader of version 4 takes for one with a state.
TEST_CASE("only version 5 lets a restoring node decline to lead", "[versions]") {
  const Health health{Health::State::restoring, Index{5}, {}, {}, true};
  for (const std::uint32_t version : {4U, 5U}) {
    Bytes bytes;
    encode(Message{{1}, {2}, {3}, HeartbeatReply{{{}, {}, {}, false, health}}}, bytes, version);
    const Message heard = decode<Message>(bytes, version).value();
    CHECK(std::get<HeartbeatReply>(heard.body).mark.health.state == Health::State::restoring);
    CHECK(std::get<HeartbeatReply>(heard.body).mark.health.declines == (version == 5));
  }
}

TEST_CASE("only the text of a peer of version 4 is searched for a cause", "[versions]") {
  const auto [text, cause] =
      GENERATE(table<std::string, Cause>({{phrase::belongs_to_cluster, Cause::cluster_exists},
                                          {phrase::is_restoring, Cause::member_restoring},
                                          {phrase::no_successor, Cause::no_successor},
                                          {phrase::not_reached, Cause::not_reached}}));
  const auto heard = [](const Error& error, std::uint32_t version) {
    ServiceReply reply;
    reply.refuse(error);
    Bytes bytes;
    encode(ServiceMessage{{1}, {2}, reply}, bytes, version);
    return std::get<ServiceReply>(decode<ServiceMessage>(bytes, version).value().body).cause;
  };
  CHECK(heard({Errc::conflict, "node 2 " + text}, 4) == cause);
  CHECK(heard({Errc::conflict, "node 2 " + text}, 5) == Cause::none);
  CHECK(heard({Errc::conflict, "other words", cause}, 5) == cause);
}

TEST_CASE("only a comparison with a trusted member needs format 3", "[versions]") {
  Bytes plain;
  Bytes ruling;
  CHECK(encode_oldest(Entry{Term{1}, Index{1}, {}, Compare{}}, plain) == 2);
  CHECK(encode_oldest(Entry{Term{1}, Index{1}, {}, Compare{NodeId{4}}}, ruling) == 3);
  CHECK(util::hexadecimal(ruling) == util::hexadecimal(plain) + "0400000000000000");
}

}  // namespace raft::versions_cases
