// The fields that version 4 appends. The samples are put together from
// docs/internals/wire-format.md.
#include <catch2/catch.hpp>

#include "protocol/encoding.hpp"
#include "protocol/message.hpp"
#include "util/printable.hpp"

namespace raft::version_4_cases {

/// The bytes of the message, whose body must come back as it was.
template <class Body>
std::string sample_of(const Body& body) {
  Bytes bytes;
  encode(Message{{1}, {2}, {3}, body, Duration{77}}, bytes, 4);
  CHECK((std::get<Body>(decode<Message>(bytes, 4).value().body) == body));
  CHECK_FALSE(decode<Message>(bytes, 3));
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

// Catches a vote that cannot be sent to a node of the release before.
TEST_CASE("a vote in version 3 counts, and has no estimate", "[versions]") {
  Bytes bytes;
  CHECK(encode(Message{{1}, {2}, {3}, vote}, bytes, 3) == 1);
  CHECK((std::get<VoteReply>(decode<Message>(bytes, 3).value().body) == VoteReply{true}));
}

}  // namespace raft::version_4_cases
