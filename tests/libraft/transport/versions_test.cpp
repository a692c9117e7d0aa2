// Connections between releases.
#include <catch2/catch.hpp>

#include "tests/libraft/transport/machines.hpp"
#include "util/printable.hpp"

namespace raft::wire::versions_cases {
namespace {

/// Node 1, which speaks version 5, dials node 2, which speaks up to `version`.
Pair dialling(std::uint16_t version) {
  Hello newer = hello_of({1}, {2});
  newer.version_max = 5;
  Hello other = hello_of({2});
  other.version_max = version;
  Pair pair;
  pair.dialler = ConnectionMachine(Side::dialler, newer, {});
  pair.listener = ConnectionMachine(Side::listener, other, {});
  return pair;
}

Pair connected_with(std::uint16_t version) {
  Pair pair = dialling(version);
  pair.establish();
  return pair;
}

MembershipPtr raised() {
  return std::make_shared<const Membership>(Membership{{{{1}, {0, 10}, "a"}}, {}, {5, 3}});
}

Message append_of_raise() {
  const auto entry = std::make_shared<const Entry>(Entry{{3}, {1}, {}, raised()});
  return {{1}, {2}, {3}, AppendRequest{{}, {}, {entry}}, Duration{77}};
}

/// The payload that this version sends, which must come back as it was.
std::string payload_of(const ServiceBody& body, std::uint16_t version = 4) {
  Pair pair = connected_with(version);
  const ServiceMessage message{{1}, {2}, body};
  REQUIRE(pair.dialler.send({}, message));
  const Bytes frame = pair.dialler.take_output();
  pair.listener.received(frame);
  CHECK(only_event<ServiceReceived>(pair.listener).message == message);
  return util::hexadecimal(frame.substr(frame_header_bytes + 2 * sizeof(NodeId)));
}

}  // namespace

// The samples are put together from docs/internals/wire-format.md. A change needs a new version.
TEST_CASE("the bytes of service messages in version 4", "[wire][golden]") {
  const RequestId id{{4}, 5};
  const Expiry expiry{{6}, Duration{7}};
  const Health health{Health::State::restoring, Index{5}, Duration{6}, Duration{7}};
  CHECK(payload_of(ProposeRequest{id, {"c", 9, "set"}, 3, expiry, true, 8}) ==
        "01040000000000000005000000000000000100000063090000000000000003000000736574030000"
        "0006000000000000000700000000000000010800000000000000");
  CHECK(payload_of(ChangeRequest{id, {}, expiry}) ==
        "03040000000000000005000000000000000000000000000000000000000000000000000000000000"
        "00000006000000000000000700000000000000");
  CHECK(payload_of(TransferRequest{id, {8}, expiry}) ==
        "04040000000000000005000000000000000800000000000000060000000000000007000000000000"
        "00");
  CHECK(payload_of(ServiceReply{id, 0, {}, {}, {}, {}, {2, 3}, {6}}) ==
        "05040000000000000005000000000000000000000000000000000000000000000000000000000000"
        "0000000000000000000002000000030000000600000000000000");
  CHECK(payload_of(JoinRequest{id, {{1}, {0, 10}, "a"}, {2, 3}}) ==
        "0604000000000000000500000000000000010000000000000000000000000000000a000000000000"
        "0001000000610100000000000200000003000000");
  CHECK(payload_of(AdmissionRequest{id}) == "1504000000000000000500000000000000");
  CHECK(payload_of(VersionRequest{}) == "0e");
  CHECK(payload_of(VersionReply{{0, 10}, {2, 4}, {2, 3}, 7, health, true}) ==
        "0f00000000000000000a000000000000000200000004000000020000000300000007000000"
        "0205000000000000000600000000000000070000000000000001");
  CHECK(payload_of(CompareRequest{{9}, {4}}) == "1009000000000000000400000000000000");
  CHECK(payload_of(DigestRequest{{9}}) == "110900000000000000");
  CHECK(payload_of(DigestReply{{9}, {0, 10}, DigestReply::State::known, 11, true, false, true}) ==
        "12090000000000000000000000000000000a00000000000000020b00000000000000010001");
  CHECK(payload_of(NodeHeartbeat{Duration{9}}) == "160900000000000000");
  CHECK(payload_of(SleepRequest{{8}, {9}}) == "1708000000000000000900000000000000");
  CHECK(payload_of(WakeRequest{}) == "18");
  CHECK(payload_of(HealRequest{{9}, {10}}) == "1309000000000000000a00000000000000");
  CHECK(payload_of(HealReply{"no", {}}) == "14020000006e6f00");
}

TEST_CASE("the bytes of an append that raises the version", "[wire][golden]") {
  Pair pair = connected_with(5);
  REQUIRE(pair.dialler.send({}, append_of_raise()));
  const Bytes frame = pair.dialler.take_output();
  CHECK(util::hexadecimal(frame.substr(frame_header_bytes)) ==
        "01000000000000000200000000000000030000000000000005000000000000000000000000000000"
        "00000000000000000000000000000000000000000000000000000000000000000000000100000003"
        "00000000000000010000000000000000000000000000000301000000010000000000000000000000"
        "000000000a0000000000000001000000610100000000000000000005000000030000004d00000000"
        "000000");
  pair.listener.received(frame);
  const Message back = only_event<MessageReceived>(pair.listener).message;
  CHECK(back.clock == Duration{77});
  CHECK(**std::get<AppendRequest>(back.body).entries.at(0)->membership() == *raised());
}

// Catches a raise that reaches an old node as a plain membership, which it would acknowledge.
TEST_CASE("what the agreed version cannot express ends the connection", "[wire][versions]") {
  Pair pair = connected_with(4);
  SECTION("an entry") { CHECK_FALSE(pair.dialler.send({}, append_of_raise())); }
  SECTION("a snapshot") {
    const SnapshotOffer offer{{}, {{{{3}, {9}}, {}, {{1}, raised()}}}};
    CHECK_FALSE(pair.dialler.send({}, Message{{1}, {2}, {3}, offer}));
  }
  pair.listener.received(pair.dialler.take_output());
  const Closed end = closed(pair.listener);
  CHECK(end.refused.value_or(Refused{Refusal::self, {}, {}, {}}).reason == Refusal::version);
}

TEST_CASE("version 5 appends the cause of a refusal", "[wire][golden]") {
  ServiceReply reply;
  reply.id = {{4}, 5};
  reply.refuse({Errc::conflict, "no", raft::Cause::no_successor});
  CHECK(payload_of(reply, 5) ==
        "050400000000000000050000000000000007020000006e6f00000000000000000000000000000000"
        "0000000000000000000000000100000001000000000000000000000004");
  CHECK(payload_of(ProposeReply{{{4}, 5}, 13, {}, {}, raft::Cause::no_space}, 5) ==
        "02040000000000000005000000000000000d0000000000000000000000000000000000000000"
        "09");
}

// Catches a refusal that the last release cannot read, and a search of a newer peer's text.
TEST_CASE("a refused handshake has a cause, which version 4 puts into its text",
          "[wire][versions]") {
  const auto cause_heard = [](std::uint16_t version, const std::string& text, raft::Cause cause) {
    Pair pair = dialling(version);
    pair.listener.received(pair.dialler.take_output());
    pair.listener.refuse({Refusal::wrong_cluster, {}, {}, text, cause});
    const Bytes frame = pair.listener.take_output();
    CHECK(decode<Refused>(BytesView(frame).substr(frame_header_bytes), version));
    pair.dialler.received(frame);
    return closed(pair.dialler).refused.value().cause;
  };
  using enum raft::Cause;
  CHECK(cause_heard(5, "other words", cluster_exists) == cluster_exists);
  CHECK(cause_heard(5, "this is cluster 12, not 34", none) == none);
  CHECK(cause_heard(4, "this is cluster 12, not 34", cluster_exists) == cluster_exists);
  CHECK(cause_heard(4, "this is cluster 12, not none", none) == none);
  CHECK(cause_heard(4, "this node belongs to no cluster yet", none) == none);
}

// Catches a refusal that ends the old node, with which one upgraded node would stop a majority.
TEST_CASE("a peer of old versions is told how to upgrade", "[wire][versions]") {
  Hello own = hello_of({2});
  own.version_min = own.version_max = 4;
  Hello old = hello_of({1}, {2});
  old.version_max = 3;
  ConnectionMachine listener(Side::listener, own, {});
  listener.received(hello_frame(old));
  CHECK(closed(listener).refused ==
        Refused{Refusal::version,
                {},
                {},
                "no common wire version: this node speaks 4, the other 1 to 3; the data is intact: "
                "stop all nodes, upgrade all, and start them again"});
}

// Catches an operator who takes "wrong checksum" for damage, and wipes one node after the other.
TEST_CASE("the hello of release aa8bf2e is recognised", "[wire][versions]") {
  using namespace std::string_view_literals;
  ConnectionMachine listener(Side::listener, hello_of({2}), {});
  listener.received(
      "\xb5\x52\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x48\x00\x00\x00\xb0\xdb\xfa\xe9"
      "\x01\x00\x01\x00\x01\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00"
      "\x00\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
      "\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00"
      "\x00\x03\x00\x00\x00\x61\x3a\x31\x00\x00\x00\x00"sv);
  const Closed end = closed(listener);
  CHECK_THAT(end.detail, Catch::Contains("aa8bf2e") && Catch::Contains("stop all nodes"));
  REQUIRE(end.refused);
  CHECK(end.refused->reason == Refusal::version);
}

}  // namespace raft::wire::versions_cases
