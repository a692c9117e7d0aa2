// How far the members let the cluster's version rise.
#include <catch2/catch.hpp>

#include "replica/versions.hpp"
#include "tests/libraft/replica/hand_group.hpp"

namespace raft::test::versions_cases {

using namespace std::chrono_literals;

// Catches a hold that never ends, and one that ends while its node is being replaced.
TEST_CASE("a removed member holds the version for ten more minutes", "[versions]") {
  const Member own(NodeId{1}, InstanceId{1, 1}, "n1:7000");
  const Member holder(NodeId{2}, InstanceId{2, 1}, "n2:7000");
  const ClusterVersion held{newest_library_version, 1};
  const ClusterVersion newest{newest_library_version, 2};
  HandTransport transport;
  transport.is_linked = true;
  const std::set<NodeId> connected{holder.id};
  replica::Versions versions(own.id, own.instance, {.machine_version = 2}, transport, connected);
  Membership members;
  members.members = {own, holder};
  const auto agreed_at = [&](Duration time) {
    versions.ask(members, Instant{time});
    return versions.agreed(members).machine;
  };
  agreed_at(0h);
  versions.answered(holder.id, {holder.instance, newest, held});
  CHECK(agreed_at(1h) == 1);
  members.members = {own};
  CHECK(agreed_at(2h) == 1);
  CHECK(agreed_at(2h + 10min) == 1);
  CHECK(agreed_at(2h + 10min + 1s) == 2);
}

}  // namespace raft::test::versions_cases
