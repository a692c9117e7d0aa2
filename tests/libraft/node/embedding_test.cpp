// A node within a program's own Asio code: errors with their text, its executors, its port.
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/consign.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <catch2/catch.hpp>
#include <map>
#include <optional>
#include <string>
#include <thread>

#include <libraft/node.hpp>
#include "tests/libraft/node/services.hpp"
#include "tests/support/certificates.hpp"
#include "tests/support/wait_until.hpp"

namespace embedding_cases {
/// A token that starts nothing, and returns what asio::cancel_after makes its timer on.
struct AsksForExecutor {};
}  // namespace embedding_cases

template <class Signature>
struct boost::asio::async_result<embedding_cases::AsksForExecutor, Signature> {
  template <class Initiation, class... Args>
  static typename Initiation::executor_type initiate(const Initiation& initiation,
                                                     const Args&... /*token_and_arguments*/) {
    return initiation.get_executor();
  }
};

namespace embedding_cases {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using Catch::Contains;
using Catch::StartsWith;
using raft::as_result;

template <class Value>
std::string text_of(const raft::Result<Value>& result) {
  return result ? "ok" : std::string(to_string(result.code())) + ": " + result.error().detail;
}

/// A program's port, which greets its own clients and passes those of libraft on.
class SharedPort {
 public:
  ~SharedPort() {
    thread_.stop();
    thread_.join();
  }
  tcp::endpoint endpoint() const { return endpoint_; }
  std::string address() const { return "127.0.0.1:" + std::to_string(endpoint_.port()); }

  void serve(raft::Node& node) {
    acceptor_.async_accept([this, &node](boost::system::error_code error, tcp::socket socket) {
      unsigned char first = 0;
      if (!error) socket.receive(asio::buffer(&first, 1), tcp::socket::message_peek, error);
      if (!error && node.recognizes(first)) {
        node.adopt(socket.release()).value();
      } else if (!error) {
        socket.receive(asio::buffer(&first, 1), 0, error);
        socket.send(asio::buffer("hello", 5), 0, error);
      }
      serve(node);
    });
  }

 private:
  asio::thread_pool thread_{1};
  tcp::acceptor acceptor_{thread_, {asio::ip::address_v4::loopback(), 0}};
  const tcp::endpoint endpoint_ = acceptor_.local_endpoint();
};

}  // namespace

TEST_CASE("as_result gives the value, or the error with its text", "[embedding]") {
  test::Services servers;
  raft::Group& group = servers.start(1, raft::bootstrap_alone()).group();
  const auto token = as_result(asio::use_future);
  const raft::Applied applied = group.async_propose("one", token).get().value();
  CHECK(applied.reply == "1");
  const auto index_of = [](raft::Index at) { return at; };
  CHECK(group.async_read(raft::ReadLevel::stale, index_of, token).get().value() >=
        applied.id.index);
  CHECK(text_of(group.async_take_snapshot(token).get()) == "ok");

  CHECK(text_of(group.async_propose("two", raft::Session("client", 0), token).get()) ==
        "invalid_argument: the requests of a session are numbered from 1");
  const auto throws = []() -> int { throw std::runtime_error("my own reason"); };
  CHECK_THAT(text_of(group.async_read(raft::ReadLevel::stale, throws, token).get()),
             StartsWith("invalid_argument: ") && Contains("my own reason"));
  CHECK_THAT(text_of(group.async_transfer_leadership({7}, asio::deferred)(token).get()),
             StartsWith("invalid_argument: ") && Contains("node 7 is no member"));

  servers[1].node().async_stop_group({}, {}, token).get().value();
  CHECK(text_of(group.async_compare(token).get()) == "stopped: group 0 is stopped");
  servers[1].node().async_stop({}, token).get().value();
  CHECK(text_of(group.async_propose("three", token).get()) == "stopped: the node is shutting down");
}

TEST_CASE("a request that waits for the bootstrap is told what is missing", "[embedding]") {
  test::Services servers;
  const SharedPort own;
  const std::string closed = SharedPort().address();
  servers.options.node = {.advertise = own.address()};
  raft::Server& one = servers.start(1, raft::bootstrap_with({{1, own.address()}, {2, closed}}));
  test_support::wait_until([&] { return !one.status().waiting_for.empty(); });
  const raft::Duration soon = std::chrono::milliseconds(50);
  const auto refused = one.group().async_propose("one", soon, as_result(asio::use_future)).get();
  CHECK_THAT(text_of(refused), StartsWith("no_leader: waiting for node 2 at " + closed));
  CHECK(refused.error().cause == raft::Cause::not_started);
  CHECK_THROWS_WITH(one.propose("one", soon),
                    Contains("(waiting for node 2") && !Contains("; waiting for"));
}

TEST_CASE("as_result keeps the executor and the cancellation of its token", "[embedding]") {
  test::Nodes nodes;
  raft::Group& group = *nodes.start(1, test::bootstrap()).group;
  const auto strand = asio::make_strand(nodes.context());
  asio::cancellation_signal signal;
  std::optional<std::string> told;
  const auto handler = [&](const raft::Result<void>& result) {
    told = strand.running_in_this_thread() ? text_of(result) : "on another executor";
  };
  const auto bound = [&](auto token) {
    return asio::bind_cancellation_slot(signal.slot(), asio::bind_executor(strand, token));
  };
  SECTION("outermost") { group.async_await_applied({1000}, as_result(bound(handler))); }
  SECTION("within another adapter") {
    group.async_await_applied({1000}, asio::consign(as_result(bound(handler)), 0));
  }
  signal.emit(asio::cancellation_type::terminal);
  nodes.run_until([&] { return told.has_value(); });
  CHECK(told == "timed_out: cancelled");
}

// Catches a node that polls: it would run a handler each millisecond. A busy machine runs fewer.
TEST_CASE("an idle node gives any executor no more work than its ticks", "[embedding]") {
  using std::chrono::milliseconds;
  const test::TemporaryFolder folder;
  test::Words words;
  asio::io_context context;
  const auto node =
      raft::Node::open(asio::make_strand(context),
                       {.id = {1}, .data_dir = folder.path(), .listen = "127.0.0.1:0"})
          .value();
  const raft::Timing slow{milliseconds(100), milliseconds(100), milliseconds(1000)};
  raft::Group* group =
      node->start_group({.founding = raft::bootstrap_alone(), .timing = slow}, words).value();
  bool is_applied = false;
  group->async_propose("one", as_result([&](const auto& result) { is_applied = bool(result); }));
  while (!is_applied) context.run_one();
  CHECK(context.run_for(milliseconds(500)) < 100);
}

TEST_CASE("after a stop, handlers still run on the program's strand", "[embedding]") {
  const test::TemporaryFolder folder;
  test::Words words;
  asio::io_context context;
  asio::any_io_executor strand = asio::make_strand(context);
  if (GENERATE(false, true)) strand = asio::make_strand(strand);
  const auto node =
      raft::Node::open(strand, {.id = {1}, .data_dir = folder.path(), .listen = "127.0.0.1:0"})
          .value();
  raft::Group* group = node->start_group({.founding = raft::bootstrap_alone()}, words).value();
  node->async_stop({}, [](boost::system::error_code) {});
  context.run();
  // A future does not depend on the context, which may never run again.
  CHECK(group->async_propose("late", as_result(asio::use_future)).get().code() ==
        raft::Errc::stopped);

  std::atomic<int> on_this_thread = 0;
  const auto count = [&, id = std::this_thread::get_id()](auto&&...) {
    if (std::this_thread::get_id() == id) ++on_this_thread;
  };
  group->async_propose("late", count);
  group->async_read(
      raft::ReadLevel::stale, [] { return 0; }, count);
  node->async_stop_group({}, {}, count);
  node->async_stop({}, count);
  context.restart();
  context.run();
  CHECK(on_this_thread == 4);
}

// Catches operations with which asio::cancel_after does not compile.
TEST_CASE("an operation tells its token the node's executor", "[embedding]") {
  test::Services servers;
  raft::Server& server = servers.start(1, raft::bootstrap_alone());
  const asio::any_io_executor strand = server.node().executor();
  const AsksForExecutor token;
  CHECK(server.group().async_propose("one", token) == strand);
  CHECK(server.group().async_propose("one", as_result(token)) == strand);
  CHECK(server.group().async_read(
            raft::ReadLevel::stale, [] { return 0; }, token) == strand);
  CHECK(server.node().async_stop({}, token) == strand);
}

TEST_CASE("nodes bootstrap and replicate through ports that they share", "[embedding]") {
  const bool has_tls = GENERATE(false, true);
  const test::Authority authority;
  test::Services servers;
  std::map<std::uint64_t, SharedPort> ports;
  std::map<std::uint64_t, std::string> members;
  for (std::uint64_t id = 1; id <= 3; ++id) members[id] = ports[id].address();
  for (auto& [id, port] : ports) {
    servers.options.node = {.advertise = port.address()};
    if (has_tls) servers.options.node.tls = authority.issue("node " + std::to_string(id));
    port.serve(servers.start(id, raft::bootstrap_with(members)).node());
  }
  for (std::uint64_t id = 1; id <= 3; ++id) CHECK(servers[id].execute("x") == std::to_string(id));
  CHECK(servers.count(1) == 3);
  CHECK(servers[1].node().recognizes(0x16) == has_tls);

  asio::io_context context;
  tcp::socket client(context);
  client.connect(ports[1].endpoint());
  client.send(asio::buffer("G", 1));
  std::string greeting(5, ' ');
  client.receive(asio::buffer(greeting), MSG_WAITALL);
  CHECK(greeting == "hello");
}

TEST_CASE("a node closes what it cannot adopt", "[embedding]") {
  test::Services servers;
  raft::Node& node = servers.start(1, raft::bootstrap_alone()).node();
  CHECK(text_of(node.adopt(-1)) ==
        "invalid_argument: cannot adopt descriptor -1: it is no TCP connection");
  char byte = 0;
  int ends[2] = {};
  REQUIRE(::pipe(ends) == 0);
  CHECK_THAT(text_of(node.adopt(ends[1])), Contains("no TCP connection"));
  CHECK(::read(ends[0], &byte, 1) == 0);
  ::close(ends[0]);

  node.async_stop({}, asio::use_future).get();
  asio::io_context context;
  tcp::acceptor acceptor(context, {asio::ip::address_v4::loopback(), 0});
  tcp::socket client(context);
  client.connect(acceptor.local_endpoint());
  CHECK(text_of(node.adopt(acceptor.accept().release())) == "ok");
  CHECK(::read(client.native_handle(), &byte, 1) == 0);
}

}  // namespace embedding_cases
