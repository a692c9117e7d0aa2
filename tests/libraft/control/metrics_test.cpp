// The metrics of several groups. tests/kvserver/http checks the families themselves, through
// kvserver.
#include <catch2/catch.hpp>
#include <libraft/metrics.hpp>

namespace control_tests::metrics {

TEST_CASE("each family has the samples of all groups together", "[control][metrics]") {
  const raft::Status first{.term = {3}};
  raft::Status second{.group = {7}, .term = {4}};
  second.counters.sync_us.record(1500);
  const std::string text = raft::metrics_text({first, second}, {{{{2}, "b:1", true}}});
  CHECK_THAT(text, Catch::Contains("raft_term gauge\nraft_term 3\nraft_term{group=\"7\"} 4\n#"));
  CHECK_THAT(text, Catch::Contains("\nraft_sync_seconds_bucket{group=\"7\",le=\"0.002048\"} 1\n"));
  CHECK_THAT(text, Catch::Contains("\nraft_sync_seconds_sum{group=\"7\"} 0.0015\n"));
  CHECK_THAT(text, Catch::Contains("gauge\nraft_peer_connected{peer=\"2\"} 1\n#"));
}

}  // namespace control_tests::metrics
