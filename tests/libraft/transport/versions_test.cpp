// Connections of version 2, and between releases.
#include <catch2/catch.hpp>

#include "tests/libraft/transport/machines.hpp"
#include "util/printable.hpp"

namespace raft::wire::versions_cases {
namespace {

/// Node 1, which speaks version 2, has dialled node 2, which speaks up to `version`.
Pair connected_with(std::uint16_t version) {
  Hello newer = hello_of({1}, {2});
  newer.version_max = 2;
  Hello other = hello_of({2});
  other.version_max = version;
  Pair pair;
  pair.dialler = ConnectionMachine(Side::dialler, newer, {});
  pair.listener = ConnectionMachine(Side::listener, other, {});
  pair.establish();
  return pair;
}

MembershipPtr raised() {
  return std::make_shared<const Membership>(Membership{{{{1}, {0, 10}, "a"}}, {}, {2, 3}});
}

Message append_of_raise() {
  const auto entry = std::make_shared<const Entry>(Entry{{3}, {1}, {}, raised()});
  return {{1}, {2}, {3}, AppendRequest{{}, {}, {entry}}, Duration{77}};
}

/// The payload that version 2 sends, which must come back as it was.
std::string payload_of(const ServiceBody& body) {
  Pair pair = connected_with(2);
  const ServiceMessage message{{1}, {2}, body};
  REQUIRE(pair.dialler.send({}, message));
  const Bytes frame = pair.dialler.take_output();
  pair.listener.received(frame);
  CHECK(only_event<ServiceReceived>(pair.listener).message == message);
  return util::hexadecimal(frame.substr(frame_header_bytes + 2 * sizeof(NodeId)));
}

}  // namespace

// The samples are put together from docs/internals/wire-format.md. A change needs a new version.
TEST_CASE("the bytes of service messages in version 2", "[wire][golden]") {
  const RequestId id{{4}, 5};
  const Expiry expiry{{6}, Duration{7}};
  CHECK(payload_of(ProposeRequest{id, {"c", 9, "set"}, 3, expiry, true}) ==
        "01040000000000000005000000000000000100000063090000000000000003000000736574030000"
        "000600000000000000070000000000000001");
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
  CHECK(payload_of(VersionReply{{0, 10}, {2, 4}, {2, 3}, 7}) ==
        "0f00000000000000000a000000000000000200000004000000020000000300000007000000");
  CHECK(payload_of(CompareRequest{{9}}) == "100900000000000000");
  CHECK(payload_of(DigestRequest{{9}}) == "110900000000000000");
  CHECK(payload_of(DigestReply{{9}, {0, 10}, DigestReply::State::known, 11}) ==
        "12090000000000000000000000000000000a00000000000000020b00000000000000");
  CHECK(payload_of(NodeHeartbeat{Duration{9}}) == "160900000000000000");
  CHECK(payload_of(SleepRequest{{8}, {9}}) == "1708000000000000000900000000000000");
  CHECK(payload_of(WakeRequest{}) == "18");
  CHECK(payload_of(HealRequest{{9}, {10}}) == "1309000000000000000a00000000000000");
  CHECK(payload_of(HealReply{"no", {}}) == "14020000006e6f00");
}

TEST_CASE("the bytes of an append that raises the version", "[wire][golden]") {
  Pair pair = connected_with(2);
  REQUIRE(pair.dialler.send({}, append_of_raise()));
  const Bytes frame = pair.dialler.take_output();
  CHECK(util::hexadecimal(frame.substr(frame_header_bytes)) ==
        "01000000000000000200000000000000030000000000000005000000000000000000000000000000"
        "00000000000000000000000000000000000000000000000000000000000000000001000000030000"
        "00000000000100000000000000000000000000000003010000000100000000000000000000000000"
        "00000a0000000000000001000000610100000000000000000002000000030000004d000000000000"
        "00");
  pair.listener.received(frame);
  const Message back = only_event<MessageReceived>(pair.listener).message;
  CHECK(back.clock == Duration{77});
  CHECK(**std::get<AppendRequest>(back.body).entries.at(0)->membership() == *raised());
}

// Catches a raise that reaches an old node as a plain membership, which it would acknowledge.
TEST_CASE("what the agreed version cannot express ends the connection", "[wire][versions]") {
  Pair pair = connected_with(1);
  const auto send = [&](ServiceBody body) {
    return pair.dialler.send({}, ServiceMessage{{1}, {2}, std::move(body)});
  };
  SECTION("an entry") { CHECK_FALSE(pair.dialler.send({}, append_of_raise())); }
  SECTION("a snapshot") {
    const SnapshotOffer offer{{}, {{{{3}, {9}}, {}, {{1}, raised()}}}};
    CHECK_FALSE(pair.dialler.send({}, Message{{1}, {2}, {3}, offer}));
  }
  SECTION("a command's version") { CHECK_FALSE(send(ProposeRequest{{}, {}, 2})); }
  SECTION("a kind") { CHECK_FALSE(send(VersionRequest{})); }
  pair.listener.received(pair.dialler.take_output());
  const Closed end = closed(pair.listener);
  CHECK(end.refused.value_or(Refused{Refusal::self, {}, {}, {}}).reason == Refusal::version);
}

TEST_CASE("a kind that is newer than the agreed version is refused", "[wire][versions]") {
  Pair pair = connected_with(1);
  const ServiceMessage request{{1}, {2}, VersionRequest{}};
  pair.listener.received(frame_of(1, FrameType::service, {}, request));
  CHECK(closed(pair.listener).cause == Cause::bad_frame);
}

// Catches a refusal that ends the old node, with which one upgraded node would stop a majority.
TEST_CASE("a peer of old versions is told how to upgrade", "[wire][versions]") {
  Hello own = hello_of({2});
  own.version_min = own.version_max = 3;
  Hello old = hello_of({1}, {2});
  old.version_max = 2;
  ConnectionMachine listener(Side::listener, own, {});
  listener.received(hello_frame(old));
  CHECK(closed(listener).refused ==
        Refused{Refusal::version,
                {},
                {},
                "no common wire version: this node speaks 3, the other 1 to 2; the data is intact: "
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
