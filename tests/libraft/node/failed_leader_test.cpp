// A leader whose replica has failed, while its process runs on and answers.
#include <array>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <catch2/catch.hpp>
#include <list>
#include <stdexcept>

#include "tests/libraft/node/group_nodes.hpp"

namespace failed_leader_test {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;
using namespace std::chrono_literals;

/// Passes bytes on as a narrow link does: reads at the other end stop in the middle of a frame.
struct Pump : std::enable_shared_from_this<Pump> {
  Pump(std::shared_ptr<tcp::socket> source, std::shared_ptr<tcp::socket> sink)
      : from(std::move(source)), to(std::move(sink)), timer(from->get_executor()) {}

  void run() {
    from->async_read_some(asio::buffer(bytes),
                          [this, self = shared_from_this()](error_code error, std::size_t size) {
                            if (error) return to->close();
                            asio::write(*to, asio::buffer(bytes, size - 1), error);
                            timer.expires_after(2ms);
                            timer.async_wait([this, self, size](error_code ignored) {
                              asio::write(*to, asio::buffer(&bytes[size - 1], 1), ignored);
                              run();
                            });
                          });
  }

  std::shared_ptr<tcp::socket> from, to;
  asio::steady_timer timer;
  std::array<char, 1500> bytes{};
};

class Relay {
 public:
  Relay(asio::io_context& context, const std::string& target)
      : acceptor_(context, {asio::ip::address_v4::loopback(), 0}),
        target_(asio::ip::address_v4::loopback(),
                static_cast<std::uint16_t>(std::stoi(target.substr(target.find(':') + 1)))) {
    accept();
  }
  std::string address() const {
    return "127.0.0.1:" + std::to_string(acceptor_.local_endpoint().port());
  }

 private:
  void accept() {
    acceptor_.async_accept([this](error_code error, tcp::socket accepted) {
      if (error) return;
      const auto guest = std::make_shared<tcp::socket>(std::move(accepted));
      const auto host = std::make_shared<tcp::socket>(guest->get_executor());
      host->connect(target_);
      for (const auto& socket : {guest, host}) socket->set_option(tcp::no_delay(true));
      std::make_shared<Pump>(guest, host)->run();
      std::make_shared<Pump>(host, guest)->run();
      accept();
    });
  }

  tcp::acceptor acceptor_;
  tcp::endpoint target_;
};

// The arriving bytes of its refusals must not pass for heartbeats that are held up.
TEST_CASE("a failed leader that keeps refusing commands is replaced", "[node][leaders]") {
  const std::set<std::uint64_t> three{1, 2, 3};
  test::GroupNodes nodes;
  std::list<Relay> relays;
  for (const std::uint64_t id : three) {
    const Relay& relay = relays.emplace_back(nodes.context(), nodes.open(id).address());
    nodes.stop(id);
    nodes.open(id, relay.address());
  }
  for (const std::uint64_t id : three) nodes.start(id, 1, nodes.list(three));
  std::uint64_t leader = 0;
  nodes.run_until([&] {
    const raft::Status status = nodes.group(1, 1).status();
    return (leader = status.leader.value) != 0 && status.version.library >= 2;
  });
  nodes.machine(leader, 1).before_apply = [] { throw std::runtime_error("broken"); };
  nodes.group(leader, 1).async_propose("last", [](error_code, const raft::Applied&) {});
  nodes.run_until([&] { return !nodes.failures(leader).empty(); });

  raft::Group& follower = nodes.group(leader % 3 + 1, 1);
  bool is_served = false;
  auto next_at = std::chrono::steady_clock::now();
  nodes.run_until([&] {
    if (std::chrono::steady_clock::now() < next_at) return is_served;
    next_at += 50ms;
    follower.async_propose(
        "next", [&](error_code error, const raft::Applied&) { is_served = is_served || !error; });
    return is_served;
  });
  CHECK(follower.status().leader.value != leader);
  for (const std::uint64_t id : three) nodes.stop(id);
}

}  // namespace failed_leader_test
