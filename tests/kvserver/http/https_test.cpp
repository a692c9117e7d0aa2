// The server with TLS. Catches a write that loses the rest of a reply, which plain connections do
// not need to wait for; plain text that is answered; and a new certificate that ends what is under
// way.
#include <boost/asio/awaitable.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/write.hpp>
#include <catch2/catch.hpp>
#include <cstdlib>
#include <ctime>
#include <fstream>
#include <optional>

#include "kvserver/http/client.hpp"
#include "tests/kvserver/http/server_fixture.hpp"
#include "tests/support/certificates.hpp"

namespace http_test::https_cases {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;

class TlsClient {
 public:
  TlsClient(ServerFixture& fixture, const kv::HttpTls& tls)
      : fixture_(fixture), stream_(fixture.context, *tls) {
    stream_.next_layer().connect({asio::ip::address_v4::loopback(), fixture.port});
    wait([&](auto done) { stream_.async_handshake(asio::ssl::stream_base::client, done); });
  }

  void send(const std::string& bytes) {
    wait([&](auto done) {
      asio::async_write(stream_, asio::buffer(bytes), [=](error_code e, std::size_t) { done(e); });
    });
  }
  /// Reads until so much has come, or the end.
  std::string receive(std::size_t bytes) {
    std::string got(bytes, '\0');
    std::size_t size = 0;
    wait([&](auto done) {
      asio::async_read(stream_, asio::buffer(got), [&, done](error_code e, std::size_t count) {
        size = count;
        done(e);
      });
    });
    got.resize(size);
    return got;
  }

  error_code error;

 private:
  template <class Start>
  void wait(Start start) {
    bool is_done = false;
    start([&](error_code ended) {
      error = ended;
      is_done = true;
    });
    REQUIRE(fixture_.run_until([&] { return is_done; }));
  }

  ServerFixture& fixture_;
  asio::ssl::stream<asio::ip::tcp::socket> stream_;
};

// Whether the program's own client gets an answer.
bool is_answered(ServerFixture& f, const std::string& host, const kv::ClientTls& tls) {
  std::optional<raft::Result<kv::HttpAnswer>> answer;
  kv::HttpClient client(f.context.get_executor(), {host, f.port}, tls, "secret");
  const auto run = [&]() -> asio::awaitable<void> {
    answer.emplace(co_await client.ask("GET", "/livez"));
  };
  asio::co_spawn(f.context, run, asio::detached);
  REQUIRE(f.run_until([&] { return answer.has_value(); }));
  return answer->has_value();
}

void append_file(const std::string& to, const std::string& from) {
  std::ofstream(to, std::ios::app) << std::ifstream(from).rdbuf();
}

}  // namespace

TEST_CASE("a server with TLS answers whole replies and nothing else", "[http][tls][S01]") {
  const test::Authority authority;
  const raft::TlsFiles files = authority.issue("node");
  ServerFixture f({}, {}, GENERATE(0U, 2U));
  const std::string large(std::size_t{1} << 20, 'v');
  f.backend.put("k", large);
  f.server->set_tls(kv::server_tls(*raft::read_tls(files)));
  const kv::HttpTls trust = kv::read_client_tls(files.authority)->context;

  TlsClient client(f, trust);
  REQUIRE_FALSE(client.error);
  client.send(put("/v1/kv/a", "1") + get("/v1/kv/k") + get("/livez", "Connection: close\r\n"));
  const std::string replies = client.receive(std::size_t{2} << 20);
  CHECK(client.error == asio::error::eof);  // And not cut off: the end is TLS's own.
  CHECK(replies.starts_with("HTTP/1.1 201"));
  CHECK(replies.find(large) != replies.npos);
  CHECK(replies.find("[+]") != replies.npos);

  for (const std::string& plain : {get("/v1/kv/k"), put("/v1/kv/b", large),
                                   std::string("DELETE /v1/kv/k HTTP/1.1\r\nHost: t\r\n\r\n")}) {
    const RawReply reply = f.client().ask(plain);
    CHECK(reply.status == 400);
    CHECK_THAT(reply.body, Catch::Contains("use https://"));
  }
  CHECK(f.backend.commands.size() == 1);
  const test::Authority another;
  CHECK(TlsClient(f, kv::read_client_tls(another.file())->context).error);
}

TEST_CASE("a new certificate is shown to new clients only", "[http][tls][S03]") {
  const test::Authority old;
  const test::Authority next;
  const raft::TlsFiles before = old.issue("node");
  const raft::TlsFiles after = next.issue("node");
  ServerFixture f({}, {}, GENERATE(0U, 2U));
  f.server->set_tls(kv::server_tls(*raft::read_tls(before)));
  TlsClient first(f, kv::read_client_tls(before.authority)->context);
  f.server->set_tls(kv::server_tls(*raft::read_tls(after)));
  TlsClient second(f, kv::read_client_tls(after.authority)->context);
  CHECK_FALSE(second.error);
  first.send(get("/livez"));
  CHECK(first.receive(12) == "HTTP/1.1 200");
}

// Would show a token to any server with a certificate that the system trusts, for any
// name.
TEST_CASE("a client without an authority of its own wants the server's name in the certificate",
          "[http][tls]") {
  const test::Authority authority;
  ::setenv("SSL_CERT_FILE", authority.file().c_str(), 1);
  const kv::ClientTls tls = *kv::read_client_tls("");
  ::unsetenv("SSL_CERT_FILE");
  const bool is_right = GENERATE(true, false);
  const raft::TlsFiles files = authority.issue(is_right ? "localhost" : "another");
  ServerFixture f;
  f.server->set_tls(kv::server_tls(*raft::read_tls(files)));
  CHECK(is_answered(f, "localhost", tls) == is_right);
  CHECK(is_answered(f, "localhost", *kv::read_client_tls(authority.file())));
}

// Catches a node that cannot join, since it alone asks for the root.
TEST_CASE("a client trusts an intermediate authority, and no other one of its root",
          "[http][tls]") {
  const test::Authority root;
  const test::Authority ours(std::chrono::hours(24), &root);
  const test::Authority another(std::chrono::hours(24), &root);
  const raft::TlsFiles files = ours.issue("node");
  ServerFixture f;
  f.server->set_tls(kv::server_tls(*raft::read_tls(files)));
  CHECK(is_answered(f, "127.0.0.1", *kv::read_client_tls(ours.file())));
  CHECK_FALSE(is_answered(f, "127.0.0.1", *kv::read_client_tls(another.file())));
}

TEST_CASE("a client sends a host name as the server's name, and no address", "[http][tls]") {
  const test::Authority authority;
  const raft::TlsFiles files = authority.issue("node");
  const kv::HttpTls server = kv::server_tls(*raft::read_tls(files));
  std::string sent;
  const auto note_name = +[](SSL* session, void* name) {
    const char* const text = ::SSL_get_servername(session, TLSEXT_NAMETYPE_host_name);
    *static_cast<std::string*>(name) = text == nullptr ? "none" : text;
    return 1;
  };
  ::SSL_CTX_set_cert_cb(server->native_handle(), note_name, &sent);
  ServerFixture f;
  f.server->set_tls(server);
  REQUIRE(is_answered(f, "localhost", *kv::read_client_tls(files.authority)));
  CHECK(sent == "localhost");
  REQUIRE(is_answered(f, "127.0.0.1", *kv::read_client_tls(files.authority)));
  CHECK(sent == "none");
}

TEST_CASE("the certificate that expires first is found anywhere in the chain", "[http][tls]") {
  using std::chrono::days;
  const int first = GENERATE(0, 1, 2);
  const days left(GENERATE(3, -3));
  const auto validity = [&](int depth) { return depth == first ? left : days(365); };
  const test::Authority root(validity(2));
  const test::Authority intermediate(validity(1), &root);
  const raft::TlsFiles files = intermediate.issue("node", validity(0));
  // An authority that has been replaced is in no chain.
  const test::Authority replaced(days(-30));
  append_file(replaced.file(), root.file());
  append_file(GENERATE(true, false) ? files.certificate : replaced.file(), intermediate.file());

  const auto expiry =
      kv::first_expiry(*raft::read_tls({files.certificate, files.key, replaced.file()}));
  const auto expected = std::time(nullptr) + std::chrono::seconds(left).count();
  CHECK(std::abs(static_cast<std::time_t>(expiry.time) - expected) < 3600);
  const std::string& issuer = (first == 1 ? intermediate : root).name();
  CHECK(expiry.name ==
        (first == 0 ? "this node's certificate" : "the CA certificate 'CN=" + issuer + "'"));
}

}  // namespace http_test::https_cases
