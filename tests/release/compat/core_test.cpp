// Uses the members of Core that the last release's core.md names, and so catches a change of their
// names, types or meaning.
#include "tests/release/compat/core_driver.hpp"

namespace core_cases {

using namespace core_driver;

TEST_CASE("a core commits once its disk has confirmed, and recovers from that disk", "[compat]") {
  Cluster cluster;
  cluster.stop(3);
  cluster[2].is_disk_stalled = true;
  cluster.execute(1, "a");
  CHECK(cluster[1].state.empty());
  cluster[2].is_disk_stalled = false;
  cluster[2]->persisted(cluster[2].unconfirmed, cluster.now);
  cluster.settle();
  CHECK(cluster[1].state == "a");
  CHECK(cluster[2]->propose({}, cluster.now).code() == Errc::not_leader);

  cluster.stop(1);
  cluster.start(3);
  cluster.elect(2);
  cluster.execute(2, "b");
  cluster.start(1);
  cluster.run(1s);
  CHECK((cluster[1].state == "ab" && cluster[3].state == "ab"));
  CHECK(cluster[1].fetches > 0);
}

TEST_CASE("a read needs a majority, to which its asker counts", "[compat]") {
  Cluster cluster;
  const EntryId id = cluster.execute(1, "a");
  const std::uint64_t first = cluster[1]->request_read(false, cluster.now).value();
  cluster.settle();
  CHECK(cluster[1].reads.at(first) == id.index);

  cluster.stop(2);
  cluster.stop(3);
  const std::uint64_t asked = cluster[1]->request_read(false, cluster.now, NodeId{2}).value();
  const std::uint64_t own = cluster[1]->request_read(false, cluster.now).value();
  cluster.run(5s);
  CHECK(cluster[1].reads.at(asked) == id.index);
  CHECK_FALSE(cluster[1].reads.at(own));
}

TEST_CASE("a leader changes the members", "[compat]") {
  Cluster cluster;
  MembershipChange change;
  change.add_learners.push_back(member(4));
  change.remove.push_back(NodeId{3});
  REQUIRE(cluster[1]->change_membership(change, cluster.now));
  cluster.run(1s);
  const Membership& members = *cluster[4]->membership().membership;
  CHECK(members.find(NodeId{3}) == nullptr);
  REQUIRE(members.find(NodeId{4}) != nullptr);
  CHECK(members.find(NodeId{4})->instance == member(4).instance);
}

TEST_CASE("a peer behind the compacted log gets a snapshot", "[compat]") {
  Cluster cluster;
  cluster.stop(3);
  const EntryId id = cluster.execute(1, "a");
  cluster.compact(1);
  cluster.has_snapshots = false;
  cluster.start(3);
  cluster.run(200ms);
  CHECK(cluster[3].state.empty());

  cluster.has_snapshots = true;
  cluster.run(5s);
  cluster.execute(1, "b");
  CHECK((cluster[3].state == "ab" && cluster[3].disk.base.last == id));
}

TEST_CASE("the log's clock runs while all nodes are down", "[compat]") {
  Cluster cluster;
  const EntryId before = cluster.execute(1, "a");
  for (const std::uint64_t id : {1U, 2U, 3U}) cluster.stop(id);
  cluster.now += 1h;
  for (const std::uint64_t id : {1U, 2U, 3U}) cluster.start(id);
  cluster.elect(1);
  const EntryId after = cluster.execute(1, "b");
  const auto& entries = cluster[1].disk.entries;
  CHECK(entries.at(after.index)->time.since_founding >=
        entries.at(before.index)->time.since_founding + 59min);
}

TEST_CASE("a second leader of the same term is accused", "[compat]") {
  Cluster cluster;
  const Term term = cluster.execute(1, "a").term;
  cluster[1]->receive({.from = NodeId{2}, .to = NodeId{1}, .term = term, .body = Heartbeat{}},
                      cluster.now);
  cluster.settle();
  const core::Note& accusation = cluster[1].accusations.at(0);
  CHECK((accusation.kind == core::NoteKind::second_leader && accusation.peer == NodeId{2}));
}

}  // namespace core_cases
