// Pipelines on real nodes. Catches requests that overtake each other on their way to a leader.
#include <arpa/inet.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <catch2/catch.hpp>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/kvserver/system/cluster.hpp"

namespace system_test::pipeline_cases {
namespace {

class Link {
 public:
  explicit Link(const std::string& address) {
    const std::size_t colon = address.rfind(':');
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(static_cast<std::uint16_t>(std::stoi(address.substr(colon + 1))));
    REQUIRE(::inet_pton(AF_INET, address.substr(0, colon).c_str(), &to.sin_addr) == 1);
    const timeval limit{6 * patience().count(), 0};
    ::setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
    REQUIRE(::connect(socket_, reinterpret_cast<const sockaddr*>(&to), sizeof(to)) == 0);
  }
  ~Link() { ::close(socket_); }
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  void send_all(const std::string& bytes) const {
    REQUIRE(::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL) == std::ssize(bytes));
    ::shutdown(socket_, SHUT_WR);
  }

  /// All that come until the server closes the connection, each from its status on.
  std::vector<std::string> replies() const {
    std::string all;
    std::array<char, 16384> buffer;
    for (ssize_t size = 0; (size = ::recv(socket_, buffer.data(), buffer.size(), 0)) > 0;) {
      all.append(buffer.data(), static_cast<std::size_t>(size));
    }
    const std::string start = "HTTP/1.1 ";
    std::vector<std::string> found;
    for (std::size_t at = all.find(start); at != std::string::npos;) {
      const std::size_t begin = at + start.size();
      at = all.find(start, begin);
      found.push_back(all.substr(begin, at - begin));
    }
    return found;
  }

 private:
  const int socket_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
};

constexpr std::size_t requests = 200;

bool is_read(std::size_t place) { return place % 50 >= 47; }

// Each write stores its place.
std::string pipeline_for(const std::string& key) {
  const std::string rest = " /v1/kv/" + key + "?timeout=" + std::to_string(patience().count()) +
                           "s HTTP/1.1\r\nHost: localhost\r\n";
  std::string bytes;
  for (std::size_t place = 0; place < requests; ++place) {
    const std::string value = is_read(place) ? "" : std::to_string(place);
    bytes.append(is_read(place) ? "GET" : "PUT").append(rest).append("Content-Length: ");
    bytes.append(std::to_string(value.size())).append("\r\n\r\n").append(value);
  }
  return bytes;
}

// A write may fail in an election. Those that succeed have ascending indexes, and a read shows the
// last of them or a later one whose outcome is open.
void check_order(const std::vector<std::string>& replies) {
  REQUIRE(replies.size() == requests);
  std::uint64_t last_index = 0;
  std::size_t last_written = 0;
  for (std::size_t place = 0; place < requests; ++place) {
    const std::string& reply = replies[place];
    INFO("place " << place << ": " << reply);
    if (reply.starts_with("50") || (reply.starts_with("404") && last_index == 0)) continue;
    REQUIRE(reply.starts_with("20"));
    if (is_read(place)) {
      const std::size_t value = std::stoul(reply.substr(reply.find("\r\n\r\n") + 4));
      REQUIRE(value >= last_written);
      REQUIRE(value < place);
      continue;
    }
    const std::uint64_t index = std::stoull(reply.substr(reply.find("ETag: \"") + 7));
    REQUIRE(index > last_index);
    last_index = index;
    last_written = place;
  }
  CHECK(last_index != 0);
}

}  // namespace

TEST_CASE("pipelines keep their order on every node and through the leader's death",
          "[system][retry]") {
  Cluster cluster(any_store(), {"--io-threads=2"});
  cluster.found();
  for (const int id : {1, 2, 3}) {
    const Link link(cluster.http(id));
    link.send_all(pipeline_for("calm" + std::to_string(id)));
    check_order(link.replies());
  }
  const int leader = cluster.wait_leader();
  const int follower = leader % 3 + 1;
  const Link link(cluster.http(follower));
  link.send_all(pipeline_for("election"));
  cluster.kill(leader);
  check_order(link.replies());
  CHECK(cluster.stop(follower) == Ended{0, 0});
}

}  // namespace system_test::pipeline_cases
