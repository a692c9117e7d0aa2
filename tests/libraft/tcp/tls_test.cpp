// Who is let in with TLS, and what both sides are told. That links work over it as without is in
// transport_conformance_test.cpp.
#include "transport/tcp/tls.hpp"

#include <openssl/ssl.h>

#include <algorithm>
#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl/context.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <catch2/catch.hpp>
#include <chrono>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/libraft/tcp/raw_client.hpp"
#include "tests/libraft/tcp/tcp_node.hpp"
#include "tests/libraft/tcp/worlds.hpp"
#include "tests/support/certificates.hpp"

namespace tls_cases {

using namespace raft;
using namespace raft::test;
using namespace std::chrono_literals;
using ::test::Authority;
namespace asio = boost::asio;

namespace {

net::TcpOptions quick() {
  net::TcpOptions options;
  options.redial_first = 10ms;
  options.redial_max = 20ms;
  return options;
}

net::TlsCredentials read(const TlsFiles& files) {
  auto credentials = net::TlsCredentials::read(files);
  if (!credentials) FAIL(credentials.error().detail);
  return *credentials;
}

std::ptrdiff_t times_logged(const TcpNode& node, const std::string& part) {
  return std::count_if(node.lines.begin(), node.lines.end(), [&](const std::string& line) {
    return line.find(part) != std::string::npos;
  });
}

std::string why_unreadable(const TlsFiles& files) {
  const auto credentials = net::TlsCredentials::read(files);
  REQUIRE_FALSE(credentials);
  CHECK(credentials.code() == Errc::invalid_argument);
  return credentials.error().detail;
}

}  // namespace

// Catches: a peer let in with a certificate that is good for nothing, or without any; a refusal of
// which only one side learns why; one line in the log for each of a thousand attempts.
TEST_CASE("both sides say what is wrong with a peer's certificate", "[net][tls][S01][S02]") {
  const Authority ours;
  const Authority another;
  struct Row {
    const char* shown;
    std::optional<TlsFiles> files;  // Absent: the node has no TLS.
    const char* by_us;
    const char* by_it;
  };
  TlsFiles foreign = another.issue("foreign");
  foreign.authority = ours.file();
  const Row rows[] = {
      {"expired", ours.issue("expired", -1h), "certificate has expired", "certificate expired"},
      {"foreign", foreign, "not signed by the cluster's CA", "unknown ca"},
      {"plain text", std::nullopt, "TLS", "it sends TLS, which this node is not set to use"},
  };
  const Row& row = rows[GENERATE(0, 1, 2)];
  const bool is_dialled = GENERATE(false, true);
  CAPTURE(row.shown, is_dialled);

  asio::io_context context;
  TcpNode node(context, one, quick());
  node.transport.set_tls(read(ours.issue("node")));
  TcpNode stranger(context, two, quick());
  if (row.files) stranger.transport.set_tls(read(*row.files));
  TcpNode& dialler = is_dialled ? node : stranger;
  TcpNode& listener = is_dialled ? stranger : node;
  dialler.transport.set_peers({{listener.recorder.own.node, listener.address()}});

  const auto refusals = [&] {
    return std::max(node.transport.status().connections_refused,
                    stranger.transport.status().frames_rejected);
  };
  REQUIRE(run_until(context, [&] { return refusals() >= 3; }));
  CHECK(times_logged(node, row.by_us) == 1);
  CHECK(times_logged(stranger, row.by_it) == 1);
  CHECK(node.recorder.events.empty());
  CHECK(stranger.recorder.events.empty());
  CHECK(dialler.transport.status().peers.at(0).last_error.find("TLS") != std::string::npos);
}

// Catches: encryption without a check of who is there, and old versions that can be broken.
TEST_CASE("a client without a certificate, or with old TLS, is refused", "[net][tls][S01][S02]") {
  const Authority ours;
  asio::io_context context;
  TcpNode node(context, one);
  node.transport.set_tls(read(ours.issue("node")));

  const std::unique_ptr<SSL_CTX, net::TlsDeleter> tls(SSL_CTX_new(TLS_client_method()));
  const bool is_old = GENERATE(false, true);
  if (is_old) {
    SSL_CTX_set_security_level(tls.get(), 0);
    SSL_CTX_set_min_proto_version(tls.get(), TLS1_VERSION);
    SSL_CTX_set_max_proto_version(tls.get(), TLS1_1_VERSION);
  }
  net::TlsSession session(*tls, net::TlsSession::Side::dialler);
  RawClient client(context, node.address());
  client.write(session.encrypt({}));
  Bytes plain;
  std::size_t fed = 0;
  Result<void> end;
  REQUIRE(run_until(context, [&] {
    if (client.got().size() > fed) end = session.decrypt(client.got().substr(fed), plain);
    fed = client.got().size();
    if (session.has_output()) client.write(session.encrypt({}));
    return !end;
  }));
  CHECK(end.error().detail.find(is_old ? "protocol version" : "certificate required") !=
        std::string::npos);
  CHECK(plain.empty());
  CHECK(run_until(context, [&] { return client.is_closed_by_peer(); }));
  CHECK(node.transport.status().connections_refused == 1);
  // Once the client has had the time to read the refusal.
  CHECK(run_until(context, [&] {
    return node.logged(is_old ? "unsupported protocol" : "peer did not return a certificate");
  }));
}

// With 1.2 the listener has the last word of TLS. Catches a dialler that waits for another one
// before it says who it is.
TEST_CASE("a peer with TLS 1.2 is told who is calling", "[net][tls]") {
  const Authority ours;
  const TlsFiles files = ours.issue("old");
  asio::io_context context;
  asio::ssl::context tls(asio::ssl::context::tlsv12);
  tls.use_certificate_chain_file(files.certificate);
  tls.use_private_key_file(files.key, asio::ssl::context::pem);
  asio::ip::tcp::acceptor acceptor(context, {asio::ip::address_v4::loopback(), 0});
  asio::ssl::stream<asio::ip::tcp::socket> peer(context, tls);
  std::array<char, 64> hello{};
  std::size_t received = 0;
  acceptor.async_accept(peer.next_layer(), [&](auto) {
    peer.async_handshake(asio::ssl::stream_base::server, [&](auto) {
      peer.async_read_some(asio::buffer(hello), [&](auto, std::size_t size) { received = size; });
    });
  });
  TcpNode node(context, one, quick());
  node.transport.set_tls(read(ours.issue("node")));
  node.transport.set_peers(
      {{two, "127.0.0.1:" + std::to_string(acceptor.local_endpoint().port())}});
  CHECK(run_until(context, [&] { return received > 0; }));
}

// Catches: a change of the authority for which all nodes have to stop at once, and one after which
// the old authority still opens the door.
TEST_CASE("certificates and their authority are replaced while links stand", "[net][tls][S03]") {
  const Authority old;
  const Authority next;
  asio::io_context context;
  TcpNode node1(context, one, quick());
  auto node2 = std::make_unique<TcpNode>(context, two, quick());
  node1.transport.set_tls(read(old.issue("node 1")));
  node2->transport.set_tls(read(old.issue("node 2")));
  node1.transport.set_peers({{two, node2->address()}});
  REQUIRE(run_until(context, [&] { return node1.transport.is_connected(two); }));

  // Node 1 gets its new certificate and trusts both authorities; node 2 still has its old one.
  TlsFiles files = next.issue("node 1");
  files.authority += ".both";
  std::ofstream(files.authority) << std::ifstream(old.file()).rdbuf()
                                 << std::ifstream(next.file()).rdbuf();
  node1.transport.set_tls(read(files));
  node1.transport.send(group, heartbeat_reply(one, two, 1));
  node1.transport.flush();
  REQUIRE(run_until(context, [&] { return !node2->recorder.messages.empty(); }));
  CHECK(node1.recorder.events == std::vector<std::string>{"connected 2"});

  // Node 2 starts again with its new one, and trusts the new authority alone.
  const std::string address = node2->address();
  node2.reset();
  TcpNode again(context, two, quick(), address);
  again.transport.set_tls(read(next.issue("node 2")));
  REQUIRE(run_until(context, [&] { return node1.recorder.count("connected 2") == 2; }));

  TcpNode late(context, NodeId{3}, quick());
  const TlsFiles outdated = old.issue("node 3");
  late.transport.set_tls(read({outdated.certificate, outdated.key, files.authority}));
  late.transport.set_peers({{two, address}});
  REQUIRE(run_until(context, [&] { return again.logged("not signed by the cluster's"); }));
  CHECK(late.recorder.events.empty());
}

TEST_CASE("a link ends when its CA leaves the file, and at no other reload", "[net][tls]") {
  const Authority old;
  const Authority next;
  asio::io_context context;
  TcpNode node1(context, one, quick());
  TcpNode node2(context, two, quick());
  node1.transport.set_tls(read(old.issue("node")));
  node2.transport.set_tls(read(old.issue("node")));
  node1.transport.set_peers({{two, node2.address()}});
  REQUIRE(run_until(context, [&] { return node1.transport.is_connected(two); }));
  TcpNode& reloading = GENERATE(false, true) ? node1 : node2;

  reloading.transport.set_tls(read(old.issue("node")));
  node1.transport.send(group, heartbeat_reply(one, two, 1));
  node1.transport.flush();
  REQUIRE(run_until(context, [&] { return !node2.recorder.messages.empty(); }));
  CHECK(node1.recorder.events == std::vector<std::string>{"connected 2"});

  reloading.transport.set_tls(read(next.issue("node")));
  REQUIRE(run_until(context, [&] {
    return node1.recorder.count("lost 2") == 1 && node2.recorder.count("lost 1") == 1;
  }));
}

TEST_CASE("a peer's name is this node's, or one that is listed", "[net][tls]") {
  CHECK(net::is_peer_name("node", "node", {}));
  CHECK(net::is_peer_name("node 12", "node 1", {}));
  CHECK(net::is_peer_name("kv2.example", "kv1.example", {"other", "kv*.example"}));
  CHECK(net::is_peer_name("a[1]", "b", {"a[1]"}));
  CHECK_FALSE(net::is_peer_name("printer 1", "node 1", {}));
  CHECK_FALSE(net::is_peer_name("host-18.example", "host-17.example", {}));
  CHECK_FALSE(net::is_peer_name("10.0.0.2", "10.0.0.1", {}));
  CHECK_FALSE(net::is_peer_name("kv1.example.org", "kv1.example", {"kv*.example"}));
}

// The stranger accepts any name, so only this node's rule keeps it out.
TEST_CASE("another service's certificate opens no link", "[net][tls]") {
  const Authority company;
  asio::io_context context;
  TcpNode node(context, one, quick());
  node.transport.set_tls(read(company.issue("node")));
  TcpNode stranger(context, two, quick());
  TlsFiles files = company.issue("printer");
  files.peer_names = {"*"};
  stranger.transport.set_tls(read(files));
  const bool is_dialled = GENERATE(false, true);
  TcpNode& dialler = is_dialled ? node : stranger;
  TcpNode& listener = is_dialled ? stranger : node;
  dialler.transport.set_peers({{listener.recorder.own.node, listener.address()}});

  REQUIRE(run_until(context, [&] { return node.transport.status().connections_refused >= 3; }));
  CHECK(times_logged(node, "is for 'printer'") == 1);
  CHECK(node.logged("TlsFiles::peer_names"));
  CHECK(node.recorder.events.empty());
}

TEST_CASE("only a cluster that ran before keeps its members' first names", "[net][tls]") {
  std::string stored = net::KnownNames::first_text(true);
  const auto is_member = [](const Hello& hello) { return hello.instance == InstanceId{7, 7}; };
  const auto store = [&](const std::string& text) { stored = text; };
  Hello member;
  member.node = two;
  member.instance = {7, 7};
  Hello impostor = member;
  impostor.instance = {8, 8};

  net::KnownNames before(stored, is_member, store);
  before.meet(impostor, "printer");
  before.meet(member, "kv 2.example");
  net::KnownNames restarted(stored, is_member, store);
  restarted.meet(member, "printer");
  CHECK(restarted.knows(two, "kv 2.example"));
  CHECK_FALSE(restarted.knows(two, "printer"));
  CHECK_FALSE(restarted.knows(one, "kv 2.example"));

  net::KnownNames fresh(net::KnownNames::first_text(false), is_member, store);
  fresh.meet(member, "printer");
  CHECK_FALSE(fresh.knows(two, "printer"));
}

// Catches: a node that starts, or goes on with new files, and is then refused by all others.
TEST_CASE("unusable files are named, with what is wrong with them", "[net][tls]") {
  const Authority ours;
  const Authority another;
  const TlsFiles good = ours.issue("node");
  REQUIRE(read(good).check());

  TlsFiles files = good;
  files.certificate = "/no/such.pem";
  CHECK(why_unreadable(files) ==
        "cannot use the certificate '/no/such.pem': No such file or directory");
  files = good;
  files.key = ours.issue("other").key;
  CHECK(why_unreadable(files) == "cannot use the key '" + files.key +
                                     "': it does not belong to the certificate '" +
                                     good.certificate + "'");
  files.key = ours.key_of_another_type();
  CHECK(why_unreadable(files) ==
        "cannot use the key '" + files.key + "': the certificate has another type of key");
  files = good;
  files.authority = good.key;
  CHECK(why_unreadable(files).find("cannot use the CA '" + good.key) == 0);
  files.authority.clear();
  CHECK(why_unreadable(files) == "TLS between nodes needs a certificate, a key and a CA");

  files = good;
  files.authority = another.file();
  const auto checked = read(files).check();
  REQUIRE_FALSE(checked);
  CHECK(checked.error().detail.find("not signed by the cluster's CA") != std::string::npos);
  const auto expired = read(ours.issue("late", -1s)).check();
  REQUIRE_FALSE(expired);
  CHECK(expired.error().detail.find("certificate has expired") != std::string::npos);
  CHECK_THAT(why_unreadable(ours.issue("odd", 1h, "secp256k1")),
             Catch::Contains("no handshake works"));
}

// tests/kvserver/operator/certificates.py has all the ways in which people save these files.
TEST_CASE("a file that OpenSSL cannot read is refused with its cause", "[net][tls]") {
  const Authority ours;
  const auto [content, cause] = GENERATE(table<std::string, std::string>(
      {{"0\x82\x01", "convert DER"},
       {"-----BEGIN ENCRYPTED PRIVATE KEY-----\nAA==\n-----END ENCRYPTED PRIVATE KEY-----\n",
        "has a password"},
       {"  -----BEGIN CERTIFICATE-----\n  AA==\n  -----END CERTIFICATE-----\n", "indented"},
       {std::string((std::size_t{1} << 20) + 1, '#'), "larger than 1MiB"}}));
  for (const auto file : {&TlsFiles::certificate, &TlsFiles::key, &TlsFiles::authority}) {
    TlsFiles files = ours.issue("node");
    files.*file += ".bad";
    std::ofstream(files.*file) << content;
    CHECK_THAT(why_unreadable(files), Catch::Contains(files.*file) && Catch::Contains(cause));
  }
}

}  // namespace tls_cases
