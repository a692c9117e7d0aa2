// The TLS filter without a socket. Catches work and memory that a client can make unbounded.
#include "kvserver/http/tls_filter.hpp"

#include <openssl/err.h>

#include <boost/asio/ssl/context.hpp>
#include <catch2/catch.hpp>

#include "kvserver/http/tls.hpp"
#include "tests/support/certificates.hpp"
#include "tests/support/tls_connection.hpp"

namespace http_test::tls_filter_cases {
namespace {

using kv::TlsFilter;
using Input = TlsFilter::Input;

kv::HttpTls server_context(std::uint64_t options) {
  const test::Authority authority;
  const raft::TlsFiles files = authority.issue("node");
  kv::HttpTls tls = kv::server_tls(*raft::read_tls(files));
  ::SSL_CTX_set_options(tls->native_handle(), options);
  return tls;
}

struct Pair {
  explicit Pair(int version, std::uint64_t options = 0, void (*prepare)(SSL*) = nullptr)
      : context(server_context(options)),
        server(*context->native_handle()),
        client(version, {}, 0, prepare) {
    while (!server.is_ready()) {
      REQUIRE(server.decrypt(client.output(), plain) == Input::open);
      REQUIRE_FALSE(server.output().empty());
      REQUIRE(deliver() == 0);
    }
  }

  std::size_t deliver(std::size_t bytes = std::string::npos) {
    const std::string_view some = server.output().substr(0, bytes);
    client.take(some);
    return server.sent(some.size());
  }

  kv::HttpTls context;
  TlsFilter server;
  test::TlsPeer client;
  std::string plain;
};

}  // namespace

// Catches a client that holds up Raft with thousands of tiny records in one read.
TEST_CASE("one call decrypts few records, whether they have plaintext or not", "[http][tls]") {
  Pair pair(TLS1_3_VERSION);
  const bool has_plaintext = GENERATE(true, false);
  std::string records;
  for (int i = 0; i < 10 * TlsFilter::records_max; ++i) {
    records += has_plaintext ? pair.client.encrypt("x") : pair.client.update_keys(true);
  }
  REQUIRE(pair.server.decrypt(records + pair.client.encrypt("end"), pair.plain) == Input::open);
  int calls = 1;
  for (; pair.server.has_input(); ++calls) {
    pair.deliver();
    REQUIRE(pair.server.decrypt({}, pair.plain) == Input::open);
  }
  CHECK(calls == 11);
  CHECK(pair.plain == std::string(has_plaintext ? 10 * TlsFilter::records_max : 0, 'x') + "end");
  REQUIRE(pair.server.encrypt("reply"));
  CHECK(pair.deliver() == 5);
  CHECK(pair.client.plain == "reply");
}

// Catches a large reply that is in memory twice, and counters that include the overhead of TLS.
TEST_CASE("a reply is encrypted one piece at a time, and counted as plaintext", "[http][tls]") {
  Pair pair(GENERATE(TLS1_2_VERSION, TLS1_3_VERSION));
  const std::string reply = test::numbered_bytes(200'000);
  for (std::string_view unsent = reply; !unsent.empty();) {
    REQUIRE(pair.server.encrypt(unsent));
    REQUIRE(pair.server.output().size() < std::size_t{64} << 10);
    unsent.remove_prefix(pair.deliver(7000));
  }
  CHECK(pair.server.output().empty());
  CHECK((pair.client.plain == reply));
}

// Catches a slow client that pipelines, and is taken for one that reads no answers.
TEST_CASE("the overhead of small records does not break a connection", "[http][tls]") {
  Pair pair(TLS1_2_VERSION, 0, [](SSL* session) {
    ::SSL_set_cipher_list(session, "ECDHE-ECDSA-AES256-SHA384");
    ::SSL_set_tlsext_max_fragment_length(session, TLSEXT_max_fragment_length_512);
  });
  const std::string reply = test::numbered_bytes(TlsFilter::piece_bytes);
  REQUIRE(pair.server.encrypt(reply));
  REQUIRE(pair.server.output().size() > reply.size() + TlsFilter::overhead_bytes_max);
  while (!pair.server.output().empty()) {
    REQUIRE(pair.server.decrypt(pair.client.encrypt("next"), pair.plain) == Input::open);
    pair.deliver(3000);
  }
  CHECK((pair.client.plain == reply));
}

// A write to the shut socket would reset it, and the client would lose the end of its last reply.
TEST_CASE("nothing follows the closing alert, also if the client asks for new keys",
          "[http][tls]") {
  Pair pair(TLS1_3_VERSION);
  pair.server.shut_down();
  pair.server.sent(pair.server.output().size());
  for (int i = 0; i < 5; ++i) {
    REQUIRE(pair.server.decrypt(pair.client.update_keys(true), pair.plain) == Input::open);
    REQUIRE(pair.server.output().empty());
  }
  CHECK(pair.server.decrypt(pair.client.closing_alert(), pair.plain) == Input::ended);
}

TEST_CASE("a renegotiation is refused, and unread refusals do not pile up", "[http][tls]") {
  Pair pair(TLS1_2_VERSION, SSL_OP_ALLOW_CLIENT_RENEGOTIATION);
  const std::string hello = test::client_hello();
  const auto ask = [&] {
    return pair.server.decrypt(pair.client.forge(SSL3_RT_HANDSHAKE, hello), pair.plain);
  };
  REQUIRE(ask() == Input::open);
  pair.client.take(pair.server.output());
  CHECK(pair.client.error == SSL_R_NO_RENEGOTIATION);
  while (ask() == Input::open) REQUIRE(pair.server.output().size() <= std::size_t{4} << 10);
  CHECK_THAT(pair.server.failure(), Catch::Contains("does not read"));
}

TEST_CASE("unread answers to key updates do not pile up", "[http][tls]") {
  Pair pair(TLS1_3_VERSION);
  for (int i = 0; i < 300; ++i) {
    if (pair.server.decrypt(pair.client.update_keys(true), pair.plain) != Input::open) break;
    REQUIRE(pair.server.output().size() <= std::size_t{4} << 10);
  }
}

// Catches one client's error that breaks the next connection on the same thread.
TEST_CASE("the filter neither heeds nor leaves errors in OpenSSL's queue", "[http][tls]") {
  Pair pair(GENERATE(TLS1_2_VERSION, TLS1_3_VERSION));
  std::string record = pair.client.encrypt("text");
  ERR_raise(ERR_LIB_SSL, SSL_R_HTTP_REQUEST);
  CHECK(pair.server.decrypt(record.substr(0, 9), pair.plain) == Input::open);
  record.back() ^= 1;
  CHECK(pair.server.decrypt(record.substr(9), pair.plain) == Input::broken);
  CHECK(::ERR_peek_error() == 0);
  CHECK_FALSE(pair.server.encrypt("reply"));
  CHECK(::ERR_peek_error() == 0);
  pair.server.shut_down();
  CHECK(::ERR_peek_error() == 0);
  CHECK(pair.plain.empty());
}

// Catches a reply in plain text on a connection that was encrypted.
TEST_CASE("only text in place of a handshake counts as a lack of TLS", "[http][tls]") {
  Pair pair(GENERATE(TLS1_2_VERSION, TLS1_3_VERSION));
  const std::string text = GENERATE("GET / HTTP/1.1\r\n", "DELETE / HTTP/1.1\r\n");
  CHECK(pair.server.decrypt(text, pair.plain) == Input::broken);
  CHECK(TlsFilter(*pair.context->native_handle()).decrypt(text, pair.plain) == Input::not_tls);
}

}  // namespace http_test::tls_filter_cases
