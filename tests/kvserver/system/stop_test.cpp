// The end of a node. Catches requests that are cut off though there was time for them, and a node
// that clients or its log keep from ending.
#include <fcntl.h>
#include <sys/stat.h>

#include <boost/asio/buffer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <future>

#include "tests/kvserver/system/binaries.hpp"
#include "tests/kvserver/system/cluster.hpp"
#include "tests/kvserver/system/ports.hpp"

namespace system_test::stop_cases {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;

tcp::endpoint endpoint_of(const std::string& address) {
  const std::size_t colon = address.rfind(':');
  return {asio::ip::make_address(address.substr(0, colon)),
          static_cast<unsigned short>(std::stoi(address.substr(colon + 1)))};
}

}  // namespace

TEST_CASE("an upload under way is finished before the end", "[O10][system][stop]") {
  Cluster cluster(any_store());
  cluster.found(1);
  asio::io_context context;
  tcp::socket upload(context);
  upload.connect(endpoint_of(cluster.http(1)));
  const std::string head = "PUT /v1/kv/late HTTP/1.1\r\nHost: x\r\nContent-Length: 6\r\n\r\n";
  asio::write(upload, asio::buffer(head + "abc"));
  wait_for("the upload has begun", [&] {
    return cluster.client(1).get("/metrics").body.find("kv_http_body_bytes_inflight 3\n") !=
           std::string::npos;
  });
  auto ended = std::async(std::launch::async, [&] { return cluster.stop(1); });
  wait_for("no more clients are accepted",
           [&] { return cluster.client(1).get("/livez").status == 0; });
  asio::write(upload, asio::buffer(std::string("def")));
  std::string reply;
  boost::system::error_code end;
  asio::read(upload, asio::dynamic_buffer(reply), end);
  CHECK(reply.starts_with("HTTP/1.1 201"));
  CHECK(reply.find("Connection: close") != reply.npos);
  upload.close();
  CHECK(ended.get() == Ended{0, 0});
  cluster.bring_back(1);
  CHECK(cluster.client(1).get("/v1/kv/late").body == "abcdef");
}

// They were certainly not applied, and waiting longer would not help them.
TEST_CASE("clients that wait for a leader in vain do not hold the end up", "[O10][system][stop]") {
  Cluster cluster(any_store());
  cluster.found(2);
  cluster.kill(2);
  wait_for("the leader is gone",
           [&] { return cluster.client(1).get("/v1/cluster/leader").status == 503; });
  const std::string http = cluster.http(1);
  auto write = std::async(std::launch::async, [&] {
    return HttpClient(http, std::chrono::seconds(7)).put("/v1/kv/vain?timeout=10m", "x");
  });
  wait_for("the write waits", [&] {
    return cluster.client(1).get("/metrics").body.find("kv_http_body_bytes_inflight 1\n") !=
           std::string::npos;
  });
  CHECK(cluster.stop(1) == Ended{0, 0});
  const HttpReply reply = write.get();
  CHECK(reply.status == 503);
  CHECK(reply.headers.at("x-kv-applied") == "no");
}

TEST_CASE("a log that is not read stops neither the node nor its end", "[system][stop]") {
  const TemporaryFolder folder;
  const std::string pipe = folder.path() / "log";
  REQUIRE(::mkfifo(pipe.c_str(), 0600) == 0);
  const int collector = ::open(pipe.c_str(), O_RDONLY | O_NONBLOCK);
  ::fcntl(collector, F_SETPIPE_SZ, 4096);
  const std::string http = free_address();
  Command command;
  command.words = {kvserver_program(), "--dev", "--http=" + http, "--log-level=debug"};
  command.folder = folder.path();
  command.log = pipe;
  Process node(command);
  wait_for("the node serves", [&] { return HttpClient(http).get("/readyz").status == 200; });
  // Each client that goes leaves a line.
  for (int i = 0; i < 300; ++i) REQUIRE(HttpClient(http).put("/v1/kv/a", "x").status / 100 == 2);
  node.send(SIGTERM);
  CHECK(node.wait(patience()) == Ended{0, 0});
  ::close(collector);
}

}  // namespace system_test::stop_cases
