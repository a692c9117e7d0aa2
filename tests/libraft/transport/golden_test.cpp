// Frames byte by byte, put together by hand from docs/internals/wire-format.md. Catches any change
// of the format that does not come with another version: nodes of both kinds would cut each other
// off.
#include <catch2/catch.hpp>

#include "protocol/encoding.hpp"
#include "protocol/hello.hpp"
#include "protocol/message.hpp"
#include "protocol/service.hpp"
#include "transport/frame.hpp"
#include "util/printable.hpp"

namespace raft::wire::golden_cases {
namespace {

template <class Payload>
std::string sample_frame(std::uint8_t version, FrameType type, GroupId group,
                         const Payload& payload) {
  Bytes out;
  const std::size_t start = begin_frame(out, version, type, group);
  encode(payload, out, version);
  end_frame(out, start);
  return util::hexadecimal(out);
}

Member member(NodeId id, std::uint64_t instance, std::string address, Role role, Bytes attributes) {
  return {id, {0, instance}, std::move(address), role, false, std::move(attributes)};
}

EntryPtr entry(Term term, Index index, Duration time, EntryBody body) {
  return std::make_shared<const Entry>(Entry{term, index, LogTime{time}, std::move(body)});
}

}  // namespace

TEST_CASE("the bytes of a hello", "[wire][golden]") {
  Hello hello;
  hello.cluster = {0x1111, 0x2222};
  hello.node = {1};
  hello.target = {2};
  hello.instance = {0x3333, 0x4444};
  hello.boot = {5};
  hello.address = "a:1";
  hello.standings = {{{7}, {8}, {9}, {10}}};
  CHECK(sample_frame(handshake_version, FrameType::hello, {}, hello) ==
        "b552000100000000000000006800000001e2bd923f74013e01000100011111000000000000222200"
        "00000000000100000000000000020000000000000033330000000000004444000000000000050000"
        "000000000003000000613a3101000000070000000000000008000000000000000900000000000000"
        "0a00000000000000");
}

TEST_CASE("the bytes of a refusal", "[wire][golden]") {
  const Refused refused{Refusal::removed, {7}, {77}, "gone"};
  CHECK(sample_frame(handshake_version, FrameType::refused, {}, refused) ==
        "b5520002000000000000000019000000e19ccb3bff6d49990607000000000000004d000000000000"
        "0004000000676f6e65");
}

TEST_CASE("the bytes of a heartbeat", "[wire][golden]") {
  const Heartbeat heartbeat{{{4}, {5}, {6}, Duration{500'000'000}}};
  CHECK(sample_frame(4, FrameType::message, {7}, Message{{1}, {2}, {3}, heartbeat}) ==
        "b5520403070000000000000042000000167862d0045624b401000000000000000200000000000000"
        "0300000000000000080400000000000000050000000000000006000000000000000065cd1d000000"
        "00000000000000000000");
}

TEST_CASE("the bytes of requests for a vote", "[wire][golden]") {
  const PreVoteRequest before{{6}, {{4}, {10}}, {0x3333, 0x4444}};
  CHECK(sample_frame(4, FrameType::message, {7}, Message{{1}, {2}, {5}, before}) ==
        "b55204030700000000000000490000008812bc079211523d01000000000000000200000000000000"
        "050000000000000001060000000000000004000000000000000a0000000000000033330000000000"
        "0044440000000000000000000000000000");
  const VoteRequest request{{{4}, {10}}, false, {0x3333, 0x4444}};
  CHECK(sample_frame(4, FrameType::message, {7}, Message{{1}, {2}, {6}, request}) ==
        "b552040307000000000000004200000029c139d990f263f301000000000000000200000000000000"
        "06000000000000000304000000000000000a00000000000000003333000000000000444400000000"
        "00000000000000000000");
}

TEST_CASE("the bytes of an append with an entry of every kind", "[wire][golden]") {
  const auto membership = std::make_shared<const Membership>(
      Membership{{member({1}, 10, "a", Role::voter, "x"), member({2}, 20, "b", Role::leaving, "")},
                 {{1}, {2}}});
  const AppendRequest append{{{4}, {5}, {6}, Duration{0}},
                             {{2}, {11}},
                             {entry({3}, {12}, Duration{100}, Noop{}),
                              entry({3}, {13}, Duration{101}, Command{"c", 9, "set"}),
                              entry({4}, {14}, Duration{102}, membership)}};
  CHECK(sample_frame(4, FrameType::message, {}, Message{{1}, {2}, {4}, append}) ==
        "b552040300000000000000001c010000b39d9bc47f5160ce01000000000000000200000000000000"
        "04000000000000000504000000000000000500000000000000060000000000000000000000000000"
        "000002000000000000000b000000000000000300000003000000000000000c000000000000006400"
        "0000000000000103000000000000000d000000000000006500000000000000020100000063090000"
        "00000000000300000073657404000000000000000e00000000000000660000000000000003020000"
        "00010000000000000000000000000000000a00000000000000010000006101000100000078020000"
        "00000000000000000000000000140000000000000001000000620300000000000200000001000000"
        "00000000020000000000000001000000010000000000000000000000");
}

TEST_CASE("the bytes of a chunk", "[wire][golden]") {
  const Chunk chunk{{{4}, {3}, {99}}, 65536, "bytes"};
  CHECK(sample_frame(4, FrameType::service, {7}, ServiceMessage{{2}, {1}, chunk}) ==
        "b552040407000000000000003a000000fbf1bab00daacf5002000000000000000100000000000000"
        "08040000000000000003000000000000006300000000000000000001000000000005000000627974"
        "6573");
}

}  // namespace raft::wire::golden_cases
