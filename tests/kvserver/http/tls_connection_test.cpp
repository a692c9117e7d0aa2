// TLS connections of clients that are slow, leave early or break the rules. Catches limits and
// deadlines that hold only for plain HTTP.
#include "tests/support/tls_connection.hpp"

#include <catch2/catch.hpp>

#include "tests/kvserver/http/server_fixture.hpp"
#include "tests/support/certificates.hpp"

namespace http_test::tls_connection_cases {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using test::TlsConnection;

constexpr std::size_t kib = 1024;

int any_version() { return GENERATE(TLS1_2_VERSION, TLS1_3_VERSION); }
std::size_t any_threads() { return GENERATE(0U, 2U); }

// No deadline passes, however busy the machine is.
kv::HttpLimits patient() {
  kv::HttpLimits limits;
  limits.head_deadline = limits.body_grace = limits.write_grace = limits.idle = hours(1);
  limits.linger_pause = limits.linger = limits.spare_deadline = hours(1);
  limits.abandoned_handshake_age = hours(1);
  limits.sweep = milliseconds(5);
  return limits;
}

// Each client counts as one that has waited long for the server.
kv::HttpLimits behind() {
  kv::HttpLimits limits = patient();
  limits.abandoned_handshake_age = milliseconds(0);
  return limits;
}

class Secure : public ServerFixture {
 public:
  explicit Secure(std::size_t io_threads, const kv::HttpLimits& limits = patient())
      : ServerFixture(limits, {}, io_threads) {
    const test::Authority authority;
    const raft::TlsFiles files = authority.issue("node");
    server->set_tls(kv::server_tls(*raft::read_tls(files)));
  }

  void turn() {
    context.restart();
    context.run_one_for(milliseconds(1));
  }
  std::unique_ptr<TlsConnection> dial(int version, const test::TlsTicket& ticket = {},
                                      std::uint64_t options = 0) {
    return std::make_unique<TlsConnection>(
        port, [this] { turn(); }, version, ticket, options);
  }
  std::unique_ptr<TlsConnection> connect(int version) {
    auto connection = dial(version);
    connection->shake_hands();
    REQUIRE(connection->is_ready());
    return connection;
  }
};

bool is_served(TlsConnection& client) {
  client.send(get("/livez"));
  return client.reply().starts_with("HTTP/1.1 200");
}

class EndlessBackup final : public raft::SnapshotReader {
 public:
  raft::Result<raft::Bytes> read(std::size_t max) override { return raft::Bytes(max, 'x'); }
};

}  // namespace

TEST_CASE("TLS records may arrive in pieces, and only their plaintext is counted", "[http][tls]") {
  Secure f(any_threads());
  const auto client = f.dial(any_version());
  client->shake_hands(3);
  const std::string value = test::numbered_bytes(300 * kib);
  const std::string upload = put("/v1/kv/k", value);
  const std::string last = get("/v1/kv/k", "Connection: close\r\n");
  client->send_raw(client->encrypt(upload), 9999);
  client->send_raw(client->encrypt(last), 1);
  const std::string written = client->reply();
  const std::string read = client->reply();
  CHECK(written.starts_with("HTTP/1.1 201"));
  CHECK(read.ends_with(value));
  CHECK(client->ends_with_alert());
  client->send_raw(client->closing_alert());
  client->wait([&] { return f.counters.connections_open == 0; });
  CHECK(f.counters.bytes_received == upload.size() + last.size());
  CHECK(f.counters.bytes_sent == written.size() + read.size());
  CHECK(f.counters.reply_bytes_unsent == 0);
}

TEST_CASE("a client may update its keys within a request and within a reply", "[http][tls]") {
  Secure f(any_threads());
  const bool asks_server_too = GENERATE(false, true);
  const std::string value = test::numbered_bytes(2048 * kib);
  f.backend.put("k", value);
  const auto client = f.connect(TLS1_3_VERSION);
  for (const char letter : get("/v1/kv/k")) {
    client->send_raw(client->update_keys(asks_server_too));
    client->send({&letter, 1});
  }
  client->wait([&] { return f.counters.bytes_sent != 0; });
  for (int i = 0; i < 100; ++i) client->send_raw(client->update_keys(asks_server_too));
  CHECK(client->reply().ends_with(value));
  CHECK(is_served(*client));
}

// Catches an end of the input that overtakes records which wait for their turn.
TEST_CASE("a half-closed TLS connection gets all replies and the closing alert", "[http][tls]") {
  Secure f(any_threads());
  const auto [sends_alert, closes] =
      GENERATE(table<bool, bool>({{true, false}, {false, true}, {true, true}}));
  const std::string value = test::numbered_bytes(GENERATE(1U, 600U) * kib);
  f.backend.put("k", value);
  const auto client = f.connect(any_version());
  REQUIRE(is_served(*client));
  // They fill the first read exactly, so the read right after it finds the end.
  std::string records;
  for (int i = 0; i < 40; ++i) records += client->encrypt(get("/livez"));
  const std::size_t overhead = records.size() / 40 - get("/livez").size();
  const std::size_t used = records.size() + overhead + get("/v1/kv/k", "X: \r\n").size();
  records += client->encrypt(get("/v1/kv/k", "X: " + std::string(8 * kib - used, 'x') + "\r\n"));
  client->send_raw(sends_alert ? records + client->closing_alert() : records);
  if (closes) client->close_sending();
  for (int i = 0; i < 40; ++i) REQUIRE(client->reply().starts_with("HTTP/1.1 200"));
  CHECK(client->reply().ends_with(value));
  CHECK(client->ends_with_alert());
  client->wait([&] { return f.counters.connections_open == 0; });
}

TEST_CASE("a connection that ends within a handshake or a record is closed", "[http][tls]") {
  Secure f(any_threads());
  const auto client = f.dial(any_version());
  const bool is_in_handshake = GENERATE(true, false);
  if (!is_in_handshake) client->shake_hands();
  std::string bytes = is_in_handshake ? client->output() : client->encrypt(put("/v1/kv/k", "v"));
  bytes.pop_back();
  client->send_raw(bytes);
  client->close_sending();
  client->ends_with_alert();
  client->wait([&] { return f.counters.connections_open == 0; });
  CHECK(client->plain.empty());
  CHECK(f.backend.commands.empty());
}

// Catches a server that spends its time on clients that gave up while they waited to be accepted.
TEST_CASE("a half-closed client gets no handshake once it has waited", "[http][tls]") {
  const bool has_waited = GENERATE(false, true);
  Secure f(any_threads(), has_waited ? behind() : patient());
  const auto client = f.dial(any_version());
  client->send_raw(client->output());
  client->close_sending();
  client->ends_with_alert();
  const bool has_got_handshake = !client->output().empty();
  CHECK(has_got_handshake == !has_waited);
  client->wait([&] { return f.counters.connections_open == 0; });
}

TEST_CASE("a client may close its sending side right after its handshake", "[http][tls]") {
  Secure f(any_threads(), behind());
  const auto client = f.dial(TLS1_3_VERSION);
  client->send_raw(client->output());
  client->wait([&] {
    client->receive();
    return client->is_ready();
  });
  client->send(get("/livez"));  // The last message of the handshake goes with it.
  client->close_sending();
  CHECK(client->reply().starts_with("HTTP/1.1 200"));
}

TEST_CASE("a half-closed client without TLS is told to use it", "[http][tls]") {
  Secure f(any_threads(), behind());
  RawClient client = f.client();
  client.send(get("/livez"));
  client.close_sending();
  CHECK_THAT(client.receive().body, Catch::Contains("use https://"));
}

TEST_CASE("a damaged record gets an alert, and harms no other connection", "[http][tls]") {
  Secure f(any_threads());
  const int version = any_version();
  const auto other = f.connect(version);
  const auto client = f.connect(version);
  std::string record = client->encrypt(put("/v1/kv/k", "v"));
  record.back() ^= 1;
  client->send_raw(record);
  CHECK_FALSE(client->ends_with_alert());
  CHECK(client->error == SSL_R_SSLV3_ALERT_BAD_RECORD_MAC);
  CHECK(f.backend.commands.empty());
  CHECK(is_served(*other));
}

// OpenSSL cannot write while it has only a part of a handshake message.
TEST_CASE("a reply that cannot be encrypted closes its connection", "[http][tls]") {
  Secure f(any_threads());
  const int version = any_version();
  const auto client = f.connect(version);
  const std::string begun =
      version == TLS1_3_VERSION ? std::string("\x18\0\0\1", 4) : test::client_hello().substr(0, 9);
  const std::string request = client->forge(SSL3_RT_APPLICATION_DATA, get("/livez"));
  client->send_raw(request + client->forge(SSL3_RT_HANDSHAKE, begun));
  CHECK_FALSE(client->ends_with_alert());
  CHECK(client->plain.empty());
  client->wait([&] { return f.counters.connections_open == 0; });
  CHECK(f.counters.replies[static_cast<std::size_t>(kv::RouteClass::health)][200] == 1);
  CHECK(f.counters.reply_bytes_unsent == 0);
}

TEST_CASE("a handshake that stalls or trickles is cut by one deadline", "[http][tls][limits]") {
  kv::HttpLimits limits = patient();
  limits.head_deadline = milliseconds(30);
  Secure f(any_threads(), limits);
  const auto silent = f.dial(TLS1_3_VERSION);
  const auto stalled = f.dial(TLS1_3_VERSION);
  stalled->send_raw(stalled->output());
  const auto trickling = f.dial(TLS1_3_VERSION);
  trickling->send_raw(std::string("\x16\3\1\x40\0", 5) + std::string(16'000, '\1'), 1);
  silent->wait([&] { return f.counters.connections_slow == 3; });
  for (const auto* client : {&silent, &stalled, &trickling}) {
    CHECK_FALSE((*client)->ends_with_alert());
  }
}

TEST_CASE("records without plaintext do not keep a connection open", "[http][tls][limits]") {
  kv::HttpLimits limits = patient();
  limits.idle = milliseconds(100);
  Secure f(any_threads(), limits);
  const auto client = f.connect(TLS1_3_VERSION);
  client->wait([&] {
    client->send_raw(client->update_keys(true));
    return f.counters.connections_idle == 1;
  });
  CHECK(client->ends_with_alert());
  CHECK(f.counters.bytes_received == 0);
}

TEST_CASE("TLS sessions are resumed", "[http][tls]") {
  Secure f(any_threads());
  const int version = any_version();
  const std::uint64_t options = GENERATE(std::uint64_t{0}, std::uint64_t{SSL_OP_NO_TICKET});
  test::TlsTicket ticket;
  for (const bool is_resumed : {false, true}) {
    const auto client = f.dial(version, ticket, options);
    client->shake_hands();
    CHECK(client->is_resumed() == is_resumed);
    client->send(get("/livez", "Connection: close\r\n"));
    CHECK(client->reply().starts_with("HTTP/1.1 200"));
    CHECK(client->ends_with_alert());
    ticket = client->ticket();
  }
}

// Closed at once, the connection would be reset, and the client might never see the reply.
TEST_CASE("a refused TLS client may send on after the closing alert", "[http][tls][limits]") {
  Secure f(any_threads());
  const auto client = f.connect(any_version());
  const std::string head = "PUT /v1/kv/k HTTP/1.1\r\nHost: t\r\nContent-Length: 99999999\r\n\r\n";
  client->send(head);
  client->wait([&] { return f.counters.bytes_sent != 0; });
  client->send(std::string(500 * kib, 'v'));
  client->wait([&] { return f.counters.bytes_received == head.size() + 500 * kib; });
  CHECK(f.counters.connections_open == 1);
  CHECK(client->reply().starts_with("HTTP/1.1 413"));
  CHECK(client->ends_with_alert());
}

TEST_CASE("the server decrypts little in advance of a request that waits", "[http][tls][limits]") {
  Secure f(0);
  f.backend.holding = true;
  const auto client = f.connect(any_version());
  client->send(put("/v1/kv/k", "v"));
  client->wait([&] { return f.backend.held() == 1; });
  const std::string records = client->encrypt(std::string(1024 * kib, 'x'));
  std::string_view rest = records;
  for (int turn = 0; turn < 100; ++turn) {
    REQUIRE(client->offer(rest));
    f.context.poll();
  }
  CHECK(f.counters.bytes_received > 8 * kib);
  CHECK(f.counters.bytes_received < 100 * kib);
  f.backend.release_one();
  CHECK(client->reply().starts_with("HTTP/1.1 201"));
}

// Catches a fast reader for which Raft's thread encrypts megabytes without a break.
TEST_CASE("a large reply is encrypted in many turns", "[http][tls][limits]") {
  Secure f(0);
  const std::string value = test::numbered_bytes(4096 * kib);
  f.backend.put("k", value);
  const auto client = f.connect(TLS1_3_VERSION);
  client->send(get("/v1/kv/k"));
  std::uint64_t before = 0;
  std::uint64_t most = 0;
  client->wait([&] {
    client->receive();
    const std::uint64_t sent = f.counters.bytes_sent;
    most = std::max(most, sent - std::exchange(before, sent));
    return client->plain.size() > value.size();
  });
  CHECK(most <= 128 * kib);
  CHECK(client->reply().ends_with(value));
}

TEST_CASE("a TLS client that does not read holds little, and is cut", "[http][tls][limits]") {
  kv::HttpLimits limits = patient();
  limits.write_grace = milliseconds(50);
  Secure f(any_threads(), limits);
  const auto [target, bytes_max] = GENERATE(table<std::string, std::size_t>(
      {{"/v1/kv/k", 1300 * kib}, {"/v1/snapshot", 100 * kib}, {"/v1/watch", 100 * kib}}));
  INFO(target);
  f.backend.put("k", std::string(1024 * kib, 'v'));
  f.backend.backup = std::make_unique<EndlessBackup>();
  const auto client = f.connect(TLS1_3_VERSION);
  std::string requests;
  for (int i = 0; i < 50; ++i) requests += get(target);
  client->send(requests);
  std::uint64_t most = 0;
  client->wait([&, is_watch = target == "/v1/watch"] {
    if (is_watch && f.counters.reply_bytes_unsent == 0) {
      f.backend.put("w", std::string(20 * kib, 'v'));
      f.context.poll();
    }
    most = std::max<std::uint64_t>(most, f.counters.reply_bytes_unsent);
    return f.counters.connections_slow == 1;
  });
  CHECK(most > 0);
  CHECK(most < bytes_max);
  client->wait([&] { return f.counters.reply_bytes_unsent == 0; });
  CHECK_FALSE(client->ends_with_alert());
}

TEST_CASE("at the limit, a stalled handshake gives way and a busy connection stays",
          "[http][tls][limits]") {
  kv::HttpLimits limits = patient();
  limits.connections_max = 3;
  limits.rest_min = milliseconds(0);
  Secure f(0, limits);
  f.backend.holding = true;
  const auto busy = f.connect(TLS1_3_VERSION);
  busy->send(put("/v1/kv/k", "v"));
  busy->wait([&] { return f.backend.held() == 1; });
  const auto stalled = f.dial(TLS1_3_VERSION);
  stalled->send_raw(stalled->output());
  const auto idle = f.connect(TLS1_3_VERSION);
  // The server's clock advances with each sweep.
  const auto until = std::chrono::steady_clock::now() + 2 * limits.sweep;
  idle->wait([&] { return std::chrono::steady_clock::now() > until; });
  f.context.poll();
  REQUIRE(is_served(*idle));
  const auto newcomer = f.connect(TLS1_3_VERSION);
  CHECK_FALSE(stalled->ends_with_alert());
  CHECK(is_served(*idle));
  CHECK(f.counters.connections_idle == 1);
  f.backend.release_one();
  CHECK(busy->reply().starts_with("HTTP/1.1 201"));
}

}  // namespace http_test::tls_connection_cases
