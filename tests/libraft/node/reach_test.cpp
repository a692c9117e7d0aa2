// A node without TLS stays on loopback. 192.0.2.1 is reserved for examples, so nothing can listen
// there.
#include <fcntl.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <catch2/catch.hpp>
#include <string>

#include <libraft/node.hpp>
#include "tests/libraft/storage/temporary_folder.hpp"
#include "tests/support/certificates.hpp"

namespace reach_cases {
namespace {

using boost::asio::ip::tcp;

struct Fixture {
  std::string why_refused() {
    const auto node = raft::Node::open(context, options);
    if (node) return {};
    CHECK(node.code() == raft::Errc::invalid_argument);
    return node.error().detail;
  }

  void allow_network(bool by_tls) {
    if (by_tls) options.tls = authority.issue("node");
    options.trusts_network = !by_tls;
  }

  raft::TemporaryFolder folder;
  test::Authority authority;
  boost::asio::io_context context;
  raft::NodeOptions options{.id = {1}, .data_dir = folder.path()};
};

}  // namespace

TEST_CASE_METHOD(Fixture, "a node without TLS does not listen beyond loopback", "[node][reach]") {
  options.advertise = "127.0.0.1:7001";
  // "0" is a name that resolves to 0.0.0.0.
  options.listen = GENERATE("192.0.2.1:0", "[2001:db8::1]:0", "0.0.0.0:0", ":0", "[::]:0", "0:0");
  CHECK_THAT(why_refused(), Catch::Contains(options.listen) && Catch::Contains("trusts_network"));
}

TEST_CASE_METHOD(Fixture, "a node on loopback needs no consent, whatever it advertises",
                 "[node][reach]") {
  options.advertise = "192.0.2.1:7001";  // A tunnel may lead from there to the node.
  options.listen = GENERATE("127.0.0.1:0", "127.0.0.2:0", "localhost:0");
  CHECK(why_refused().empty());
}

TEST_CASE_METHOD(Fixture, "with TLS or consent a node tries any address", "[node][reach]") {
  allow_network(GENERATE(true, false));
  options.listen = "192.0.2.1:0";
  CHECK(why_refused() == "cannot listen on 192.0.2.1:0: Cannot assign requested address");
}

TEST_CASE_METHOD(Fixture, "a shared port beyond loopback needs TLS or consent", "[node][reach]") {
  options.advertise = "localhost:7001";
  CHECK(why_refused().empty());
  options.advertise = "192.0.2.1:7001";
  CHECK_THAT(why_refused(), Catch::Contains("192.0.2.1:7001") && Catch::Contains("trusts_network"));
  allow_network(GENERATE(true, false));
  CHECK(why_refused().empty());
}

// Catches a program that advertises loopback, but accepts on all interfaces. A socket that is not
// bound has the address 0.0.0.0, and stands for a connection from another host.
TEST_CASE_METHOD(Fixture, "a connection from beyond loopback is adopted only with TLS or consent",
                 "[node][reach]") {
  options.advertise = "127.0.0.1:7001";
  const int descriptor = tcp::socket(context, tcp::v4()).release();
  {
    const auto node = raft::Node::open(context, options).value();
    const auto adopted = node->adopt(descriptor);
    REQUIRE_FALSE(adopted);
    CHECK_THAT(adopted.error().detail, Catch::Contains("trusts_network"));
    CHECK(::fcntl(descriptor, F_GETFD) == -1);
    const tcp::endpoint loopback(boost::asio::ip::address_v4::loopback(), 0);
    CHECK(node->adopt(tcp::socket(context, loopback).release()));
  }
  allow_network(GENERATE(true, false));
  const auto node = raft::Node::open(context, options).value();
  CHECK(node->adopt(tcp::socket(context, tcp::v4()).release()));
}

}  // namespace reach_cases
