// Options that no group can run with are refused, each with a reason.
#include <catch2/catch.hpp>
#include <chrono>
#include <tuple>

#include "protocol/limits.hpp"
#include "replica/host/options_check.hpp"

namespace raft::test::options_check_cases {

TEST_CASE("each wrong option is refused with its reason", "[replica][options]") {
  using std::chrono::hours;
  void (*const changes[])(GroupOptions&) = {
      [](GroupOptions& to) { to.timing.tick = {}; },
      [](GroupOptions& to) { to.timing.tick = 2 * to.timing.heartbeat; },
      [](GroupOptions& to) { to.timing.election_timeout = 2 * to.timing.heartbeat; },
      [](GroupOptions& to) { to.timing.election_timeout = hours(1); },
      [](GroupOptions& to) { to.timing.snapshot_retry = {}; },
      [](GroupOptions& to) { to.timing.snapshot_retry = 2 * to.timing.snapshot_patience; },
      [](GroupOptions& to) { to.timing.snapshot_patience = hours(25); },
      [](GroupOptions& to) { to.limits.inflight_appends_max = 0; },
      [](GroupOptions& to) { to.limits.command_bytes_max = frame_bytes_max; },
      [](GroupOptions& to) { to.retention.snapshot_log_percent = 9; },
      [](GroupOptions& to) { to.retention.snapshot_log_percent = 101; },
      [](GroupOptions& to) { std::tie(to.lease_reads, to.check_quorum) = std::pair(true, false); },
      [](GroupOptions& to) { to.machine_version = 0; },
      [](GroupOptions& to) {
        to.hold_version = ClusterVersion{0, 0};
      },
      [](GroupOptions& to) { to.integrity.compare_every = -hours(1); },
      [](GroupOptions& to) { to.integrity.compare_bytes_per_second = 0; },
      [](GroupOptions& to) { to.attributes.resize(attributes_bytes_max + 1); }};
  REQUIRE(replica::check(GroupOptions{}));
  for (std::size_t at = 0; at < std::size(changes); ++at) {
    CAPTURE(at);
    GroupOptions options;
    changes[at](options);
    const Result<void> checked = replica::check(options);
    REQUIRE(checked.code() == Errc::invalid_argument);
    CHECK_FALSE(checked.error().detail.empty());
  }
}

}  // namespace raft::test::options_check_cases
