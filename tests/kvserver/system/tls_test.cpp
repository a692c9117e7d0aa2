// TLS connections to a real server. Under ThreadSanitizer, it catches races between the I/O
// threads, which share a certificate and its sessions, and the thread that reloads it.
#include <catch2/catch.hpp>
#include <list>

#include "tests/kvserver/system/cluster.hpp"
#include "tests/support/certificates.hpp"
#include "tests/support/tls_connection.hpp"

namespace system_test::tls_cases {
namespace {

using test::TlsConnection;

void rest() { std::this_thread::sleep_for(std::chrono::milliseconds(1)); }

std::string request(const std::string& method, const std::string& body = "") {
  return method + " /v1/kv/k?timeout=50s HTTP/1.1\r\nHost: localhost\r\nContent-Length: " +
         std::to_string(body.size()) + "\r\n\r\n" + body;
}

}  // namespace

TEST_CASE("TLS connections survive pieces, new keys, a reload and a half-close", "[system][tls]") {
  const test::Authority authority;
  const raft::TlsFiles files = authority.issue("node");
  Cluster cluster("memory", {"--tls-cert=" + files.certificate, "--tls-key=" + files.key,
                             "--tls-ca=" + files.authority, "--election-timeout=3s",
                             GENERATE("--io-threads=0", "--io-threads=2")});
  cluster.found(1);
  const int port = std::stoi(cluster.http(1).substr(cluster.http(1).find(':') + 1));
  const std::string value = test::numbered_bytes(500'000);

  std::list<TlsConnection> clients;
  for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
    TlsConnection& first = clients.emplace_back(port, rest, version);
    first.shake_hands(7);
    first.send_raw(first.encrypt(request("PUT", value)), 9999);
    REQUIRE(first.reply().starts_with("HTTP/1.1 20"));
    TlsConnection& second = clients.emplace_back(port, rest, version, first.ticket());
    second.shake_hands();
    CHECK(second.is_resumed());

    TlsConnection damaged(port, rest, version);
    damaged.shake_hands();
    std::string record = damaged.encrypt(request("DELETE"));
    record.back() ^= 1;
    damaged.send_raw(record);
    CHECK_FALSE(damaged.ends_with_alert());
    CHECK(damaged.error == SSL_R_SSLV3_ALERT_BAD_RECORD_MAC);
  }

  for (TlsConnection& client : clients) client.send_raw(client.encrypt(request("GET")), 3);
  cluster.hang_up(1);
  cluster.wait_logged(1, "files of TLS and tokens reloaded");
  TlsConnection& last = clients.back();
  for (int i = 0; i < 100; ++i) last.send_raw(last.update_keys(true));
  bool sends_alert = false;
  for (TlsConnection& client : clients) {
    client.send(request("GET"));
    sends_alert = !sends_alert;
    sends_alert ? client.send_raw(client.closing_alert()) : client.close_sending();
  }
  for (TlsConnection& client : clients) {
    CHECK(client.reply().ends_with(value));
    CHECK(client.reply().ends_with(value));
    CHECK(client.ends_with_alert());
  }
  CHECK(cluster.stop(1) == Ended{0, 0});
}

}  // namespace system_test::tls_cases
