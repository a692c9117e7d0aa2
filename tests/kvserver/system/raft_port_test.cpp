// Strangers on the Raft port: a browser, a scanner, noise. Catches a node that crashes, hangs, or
// believes anything before the handshake.
#include <catch2/catch.hpp>
#include <random>

#include "tests/kvserver/system/cluster.hpp"
#include "tests/kvserver/system/ports.hpp"
#include "tests/support/certificates.hpp"

namespace system_test::raft_port_cases {

namespace {

// What /metrics says of frames that were no frames; -1 while it does not answer.
std::int64_t frames_rejected(const Cluster& cluster, int id) {
  const std::string page = cluster.client(id).get("/metrics").body;
  const std::string name = "\nraft_frames_rejected_total ";
  const auto at = page.find(name);
  return at == std::string::npos ? -1 : std::stoll(page.substr(at + name.size()));
}

// For tests that demand the same leader throughout: a busy machine must not cause an election.
constexpr const char* long_election_timeout = "--election-timeout=3s";

}  // namespace

TEST_CASE("garbage on the Raft port is closed and counted, and harms nobody",
          "[system][raft-port][P01]") {
  Cluster cluster("memory", {long_election_timeout});
  cluster.found();
  const int leader = cluster.wait_leader();
  std::mt19937 random(1);
  std::string noise(4096, '\0');
  for (char& byte : noise) byte = static_cast<char>(random() & 0xff);

  for (const int id : cluster.running()) {
    REQUIRE(frames_rejected(cluster, id) == 0);
    REQUIRE(closes_after(cluster.raft(id), "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"));
    REQUIRE(closes_after(cluster.raft(id), noise));
    REQUIRE(closes_after(cluster.raft(id), std::string(64, '\xff')));
    REQUIRE(closes_after(cluster.raft(id), std::string(64, '\0')));
    wait_for("all four are counted", [&] { return frames_rejected(cluster, id) == 4; });
    REQUIRE(cluster.is_running(id));
  }
  REQUIRE(cluster.wait_leader() == leader);
  REQUIRE(cluster.client(leader).put("/v1/kv/still", "well").status == 201);
}

// Catches: a reload that nobody hears of, that costs the leader its place, or that leaves a node
// with half of its files; and TLS that only the first connection has.
TEST_CASE("a cluster with TLS gets new certificates while it works", "[system][raft-port][S03]") {
  const test::Authority authority;
  const raft::TlsFiles files = authority.issue("node");
  Cluster cluster("memory", {"--tls-cert=" + files.certificate, "--tls-key=" + files.key,
                             "--tls-ca=" + files.authority, long_election_timeout});
  cluster.found();
  const int leader = cluster.wait_leader();
  const auto reload = [&](const char* outcome) {
    for (const int id : cluster.running()) {
      const std::size_t log_before = cluster.log(id).size();
      cluster.hang_up(id);
      wait_for(outcome,
               [&] { return cluster.log(id).find(outcome, log_before) != std::string::npos; });
    }
    REQUIRE(cluster.client(leader).put("/v1/kv/still", "well").status < 300);
  };
  authority.issue("node");
  reload("files of TLS and tokens reloaded");
  const int follower = cluster.some_follower();
  REQUIRE(cluster.stop(follower) == Ended{0});
  cluster.bring_back(follower);
  REQUIRE(closes_after(cluster.raft(follower), "plain text"));
  REQUIRE(HttpClient(cluster.http(follower)).get("/livez").status == 400);

  authority.issue("node", std::chrono::hours(-1));
  reload(
      "other nodes would not accept this node's certificate: "
      "certificate has expired");
  REQUIRE(cluster.wait_leader() == leader);
}

TEST_CASE("a node warns when its CA expires before its own certificate", "[system][raft-port]") {
  const test::Authority authority(std::chrono::hours(60));
  const raft::TlsFiles files = authority.issue("node", std::chrono::days(365));
  Cluster cluster("memory", {"--tls-cert=" + files.certificate, "--tls-key=" + files.key,
                             "--tls-ca=" + files.authority});
  cluster.found(1);
  const std::string warning = "the CA certificate 'CN=" + authority.name() + "' expires in 2 days";
  cluster.wait_logged(1, warning);
  CHECK_THAT(cluster.log(1), Catch::Contains("starts: TLS is on, tokens are off"));
}

}  // namespace system_test::raft_port_cases
