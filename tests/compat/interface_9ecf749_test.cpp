// The names that release 9ecf749 added to the interface, and that its examples do not use.
#include <catch2/catch.hpp>
#include <libraft/metrics.hpp>
#include <libraft/sim.hpp>
#include <type_traits>

namespace release_9ecf749 {

static_assert(std::is_same_v<decltype(raft::sim::Subject::upgrades_one_way), bool>);

TEST_CASE("a program of 9ecf749 reports failing snapshots and its certificate", "[compat]") {
  std::vector<raft::Status> groups(1);
  groups[0].snapshot_failure = raft::Error{raft::Errc::storage_full};
  raft::TransportStatus transport;
  transport.certificate =
      raft::TransportStatus::Certificate{.expires_at = 1'900'000'000, .authority = "/CN=ca"};
  CHECK_THAT(raft::metrics_text(groups, transport),
             Catch::Contains("\nraft_snapshot_failing 1\n") &&
                 Catch::Contains("\nraft_certificate_end_seconds 1900000000\n"));
}

}  // namespace release_9ecf749
