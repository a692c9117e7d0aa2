// The fields that version 3 appends, spelled out as in docs/internals/wire-format.md.
#include <catch2/catch.hpp>

#include <libraft/bytes.hpp>
#include "protocol/encoding.hpp"
#include "protocol/service.hpp"

namespace raft::version_3_cases {

template <class Value>
Bytes encoded(const Value& value, std::uint32_t version) {
  Bytes bytes;
  encode(value, bytes, version);
  return bytes;
}

Bytes number(std::uint64_t value) {
  Bytes bytes;
  util::Writer(bytes).u64(value);
  return bytes;
}

const Health health{Health::State::restoring, Index{5}, Duration{6}, Duration{7}};
Bytes health_bytes() { return "\2" + number(5) + number(6) + number(7); }

TEST_CASE("version 3 appends its fields to service messages", "[versions]") {
  ProposeRequest proposal;
  proposal.chain = 9;
  const std::pair<ServiceBody, Bytes> samples[] = {
      {proposal, number(9)},
      {VersionReply{{}, {}, {}, 1, health, true}, health_bytes() + "\1"},
      {CompareRequest{Index{1}, NodeId{4}}, number(4)},
      {DigestReply{{}, {}, DigestReply::State::known, 1, true, false, true}, Bytes("\1\0\1", 3)}};
  for (const auto& [body, appended] : samples) {
    const ServiceMessage message{NodeId{1}, NodeId{2}, body};
    CHECK(encoded(message, 3) == encoded(message, 2) + appended);
    CHECK((decode<ServiceMessage>(encoded(message, 3), 3) == message));
    CHECK_FALSE(decode<ServiceMessage>(encoded(message, 3), 2));
  }
}

TEST_CASE("a peer's mark has its health from version 3 on", "[versions]") {
  const Message message{{1}, {2}, Term{1}, HeartbeatReply{{{}, {}, {}, false, health}}};
  const Bytes clock = number(0);
  const Bytes old = encoded(message, 2);
  CHECK(encoded(message, 3) == old.substr(0, old.size() - clock.size()) + health_bytes() + clock);
  const auto told = [&](std::uint32_t version) {
    const Message read = decode<Message>(encoded(message, version), version).value_or(message);
    return std::get<HeartbeatReply>(read.body).mark.health;
  };
  CHECK((told(3) == health));
  CHECK((told(2) == Health{}));
}

TEST_CASE("only a comparison with a trusted member needs format 3", "[versions]") {
  Bytes plain;
  Bytes ruling;
  CHECK(encode_oldest(Entry{Term{1}, Index{1}, {}, Compare{}}, plain) == 2);
  CHECK(encode_oldest(Entry{Term{1}, Index{1}, {}, Compare{NodeId{4}}}, ruling) == 3);
  CHECK(ruling == plain + number(4));
}

}  // namespace raft::version_3_cases
