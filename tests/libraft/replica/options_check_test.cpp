// Options that no group can run with are refused, each with a reason.
#include <catch2/catch.hpp>
#include <chrono>
#include <tuple>

#include "protocol/limits.hpp"
#include "replica/options_check.hpp"

namespace raft::test::options_check_cases {

TEST_CASE("each wrong option is refused with its reason", "[replica][options]") {
  using std::chrono::hours;
  void (*const changes[])(TunedOptions&) = {
      [](TunedOptions& to) { to.timing.tick = {}; },
      [](TunedOptions& to) { to.timing.tick = 2 * to.timing.heartbeat; },
      [](TunedOptions& to) { to.timing.election_timeout = 2 * to.timing.heartbeat; },
      [](TunedOptions& to) { to.timing.election_timeout = hours(1); },
      [](TunedOptions& to) { to.timing.heartbeat = Duration::max() / 2; },
      [](TunedOptions& to) { to.tuning.snapshot_retry = {}; },
      [](TunedOptions& to) { to.tuning.snapshot_retry = 2 * to.tuning.snapshot_patience; },
      [](TunedOptions& to) { to.tuning.snapshot_patience = hours(25); },
      [](TunedOptions& to) { to.tuning.inflight_appends_max = 0; },
      [](TunedOptions& to) { to.limits.command_bytes_max = frame_bytes_max; },
      [](TunedOptions& to) { to.retention.snapshot_log_percent = 9; },
      [](TunedOptions& to) { to.retention.snapshot_log_percent = 101; },
      [](TunedOptions& to) { std::tie(to.lease_reads, to.check_quorum) = std::pair(true, false); },
      [](TunedOptions& to) { to.machine_version = 0; },
      [](TunedOptions& to) {
        to.hold_version = ClusterVersion{0, 0};
      },
      [](TunedOptions& to) { to.integrity.compare_every = -hours(1); },
      [](TunedOptions& to) { to.attributes.resize(attributes_bytes_max + 1); }};
  REQUIRE(replica::check(TunedOptions{}));
  for (std::size_t at = 0; at < std::size(changes); ++at) {
    CAPTURE(at);
    TunedOptions options;
    changes[at](options);
    const Result<void> checked = replica::check(options);
    REQUIRE(checked.code() == Errc::invalid_argument);
    CHECK_FALSE(checked.error().detail.empty());
  }
}

}  // namespace raft::test::options_check_cases
