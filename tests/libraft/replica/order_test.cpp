// The commands of one node take effect in the order of their calls, and so do its changes.
#include <algorithm>
#include <catch2/catch.hpp>
#include <string>

#include "core/random.hpp"
#include "tests/libraft/replica/texts.hpp"

namespace raft::test::order_cases {

using namespace texts;

/// Each command is one letter, in the order of the alphabet, and has a session of its own.
struct Writer {
  Writer(Texts& in, NodeId on) : t(in), node(on), start(t.expected.size()) {}

  void send() {
    const std::string letter(1, next++);
    t.group.replica(node).propose({"writer" + letter, 1, letter}, replica::never,
                                  [this, letter](const Result<Applied>& result) {
                                    ++answers;
                                    if (result) acknowledged += letter;
                                  });
  }
  std::string applied() {
    t.group.run_until([&] { return answers == next - 'A'; }, 60s);
    t.group.run_for(1s);
    return t.text[node].content.substr(start);
  }

  Texts& t;
  NodeId node;
  std::size_t start;
  char next = 'A';
  int answers = 0;
  std::string acknowledged;
};

TEST_CASE("a new proposal does not pass those that wait for a leader", "[order]") {
  Texts t(false, {});
  Writer writer(t, t.leader);
  t.group.isolate(t.follower);
  t.group.replica(t.leader).transfer_leadership(t.follower, [](const Result<void>&) {});
  for (int times = 0; times < 3; ++times) writer.send();
  t.group.replica(t.leader).transfer_leadership(t.leader, [](const Result<void>&) {});
  writer.send();
  CHECK(writer.applied() == "ABCD");
}

TEST_CASE("a forwarded command that was refused is not passed by the next", "[order]") {
  Texts t(false, {});
  Writer writer(t, t.follower);
  replica::Replica& leader = t.group.replica(t.leader);
  const bool loses_answers = GENERATE(false, true);
  t.group.isolate(t.third);
  // The first command meets a transfer, which ends before the second one arrives.
  int requests = 0;
  t.group.loses = [&](const ServiceMessage& message) {
    if (std::holds_alternative<ProposeRequest>(message.body) && ++requests <= 2) {
      leader.transfer_leadership(requests == 1 ? t.third : t.leader, [](const Result<void>&) {});
    }
    return loses_answers && requests <= 2 && std::holds_alternative<ProposeReply>(message.body);
  };
  writer.send();
  writer.send();
  t.group.settle();
  if (loses_answers) t.group.replica(t.follower).peer_connected(t.leader);
  CHECK(writer.applied() == "AB");
}

TEST_CASE("commands keep their order through transfers and partitions", "[order]") {
  core::Random random(GENERATE(range<std::uint64_t>(1, 31)));
  Texts t(false, {});
  const auto any_node = [&] { return NodeId{random.between(1, 4)}; };
  Writer writer(t, any_node());
  while (writer.next < 'z') {
    writer.send();
    const std::uint64_t draw = random.between(0, 16);
    if (draw == 0) t.group.isolate(any_node());
    if (draw == 1) t.group.replica(any_node()).transfer_leadership(any_node(), [](auto&&) {});
    if (draw == 2) t.group.run_for(700ms);
    if (draw == 3 || draw == 4) t.group.reconnect();
    if (draw > 10) t.group.run_for(10ms);
  }
  t.group.reconnect();
  const std::string applied = writer.applied();
  CHECK(std::ranges::is_sorted(applied));
  CHECK(applied.size() == writer.acknowledged.size());
  CHECK(applied.size() == 'z' - 'A');
}

HandGroup::Told set_attributes(Texts& t, NodeId on, const Bytes& value,
                               std::optional<Index> expected = {}) {
  MembershipChange change;
  change.update.push_back({t.third, std::nullopt, value});
  change.expected_index = expected;
  auto told = HandGroup::nobody();
  t.group.replica(on).change_membership(change, HandGroup::tell(told));
  return told;
}

// Would let the third change pass the second, which the leader has refused while the first ran.
TEST_CASE("a change of members does not pass one that waits", "[order]") {
  Texts t(false, {});
  const NodeId asked = GENERATE(true, false) ? t.follower : t.leader;
  const auto first = set_attributes(t, asked, "1");
  const auto second = set_attributes(t, asked, "2");
  REQUIRE(t.await(first));
  CHECK(t.await(set_attributes(t, asked, "3")));
  CHECK(t.await(second));
  CHECK(t.status(t.leader).membership.membership->find(t.third)->attributes == "3");
}

TEST_CASE("a change of members does not pass one that has waited for a transfer", "[order]") {
  Texts t(false, {});
  replica::Replica& leader = t.group.replica(t.leader);
  t.group.isolate(t.follower);
  leader.transfer_leadership(t.follower, [](const Result<void>&) {});
  const auto first = set_attributes(t, t.leader, "1");
  leader.transfer_leadership(t.leader, [](const Result<void>&) {});
  const auto conditional = set_attributes(t, t.leader, "x", t.status(t.leader).membership.index);
  CHECK(t.await(set_attributes(t, t.leader, "2")));
  CHECK(t.await(first));
  CHECK(t.await(conditional).code() == Errc::conflict);
  CHECK(t.status(t.leader).membership.membership->find(t.third)->attributes == "2");
}

}  // namespace raft::test::order_cases
