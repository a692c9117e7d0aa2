// `/v1/snapshot` over a real socket.
#include <atomic>
#include <catch2/catch.hpp>
#include <chrono>
#include <thread>

#include "tests/kvserver/http/server_fixture.hpp"
#include "tests/kvserver/http/service_fixture.hpp"
#include "tests/support/wait_until.hpp"

namespace http_test::backup_cases {
namespace {

/// So many parts, and then the end or an error.
class Parts final : public raft::SnapshotReader {
 public:
  Parts(int count, bool is_broken) : left_(count), is_broken_(is_broken) {}

  raft::Result<raft::Bytes> read(std::size_t max) override {
    if (left_-- > 0) return raft::Bytes(max, 'x');
    if (is_broken_) return raft::Errc::storage_failed;
    return raft::Bytes();
  }

 private:
  int left_;
  const bool is_broken_;
};

/// A disk that hangs until it is told to go on.
struct Disk {
  std::atomic<bool> is_asked{false};
  std::atomic<bool> goes_on{false};
  std::atomic<bool> was_waited_for{false};
};
class Hanging final : public raft::SnapshotReader {
 public:
  explicit Hanging(Disk& disk) : disk_(disk) {}

  raft::Result<raft::Bytes> read(std::size_t) override {
    disk_.is_asked = true;
    disk_.was_waited_for =
        !test_support::holds_within(std::chrono::seconds(10), [&] { return disk_.goes_on.load(); });
    return raft::Bytes();
  }

 private:
  Disk& disk_;
};

/// Has no end, and notes the thread that destroys it.
class Endless final : public raft::SnapshotReader {
 public:
  explicit Endless(std::atomic<std::thread::id>& destroyer) : destroyer_(destroyer) {}
  ~Endless() override { destroyer_ = std::this_thread::get_id(); }

  raft::Result<raft::Bytes> read(std::size_t max) override { return raft::Bytes(max, 'x'); }

 private:
  std::atomic<std::thread::id>& destroyer_;
};

}  // namespace

// Catches a backup that ends like a whole one where the disk failed in its middle.
TEST_CASE("a backup comes to its end, or its connection does", "[http][backup]") {
  ServerFixture f({}, {}, GENERATE(0U, 2U));
  const bool is_broken = GENERATE(false, true);
  f.backend.backup = std::make_unique<Parts>(20, is_broken);
  RawClient client = f.client();
  const RawReply reply = client.ask(get("/v1/snapshot"));
  CHECK(reply.status == 200);
  CHECK(reply.field("Content-Type") == "application/octet-stream");
  const auto has_end = [&] { return client.unread().ends_with("\r\n0\r\n\r\n"); };
  CHECK(f.run_until([&] {
    client.take();
    return has_end() || client.ended();
  }));
  CHECK(has_end() != is_broken);
  if (!is_broken) CHECK(client.unread().size() > 20 * 60'000);
}

// Catches a node that waits for a client that is gone, or reads on for it.
TEST_CASE("a client may leave in the middle of a backup", "[http][backup]") {
  ServerFixture f;
  f.backend.backup = std::make_unique<Parts>(1 << 30, false);
  {
    RawClient client = f.client();
    CHECK(client.ask(get("/v1/snapshot")).status == 200);
  }
  CHECK(f.run_until([&] { return f.counters.connections_open == 0; }));
}

// Catches a loop that is silent while it frees the gigabytes that only a backup still holds.
TEST_CASE("an abandoned backup is freed on a worker", "[http][backup]") {
  std::atomic<std::thread::id> destroyer;
  Fixture f;
  f.backend.backup = std::make_unique<Endless>(destroyer);
  CHECK(f.serve(Method::get, "/v1/snapshot").stream != nullptr);
  REQUIRE(run_until(f.context, [&] { return destroyer.load() != std::thread::id(); }));
  CHECK(destroyer.load() != std::this_thread::get_id());
}

// Catches a loop that waits for a disk as soon as a client leaves: no heartbeat is answered then.
TEST_CASE("a client may leave while the disk of a backup hangs", "[http][backup]") {
  Disk disk;
  ServerFixture f;
  f.backend.backup = std::make_unique<Hanging>(disk);
  {
    RawClient client = f.client();
    client.send(get("/v1/snapshot"));
    REQUIRE(f.run_until([&] { return disk.is_asked.load(); }));
  }
  CHECK(f.client().ask(get("/livez")).status == 200);
  CHECK_FALSE(disk.was_waited_for);
  disk.goes_on = true;
  CHECK(f.run_until([&] { return f.counters.connections_open == 0; }));
}

// Would catch a cut backup that looks whole: `nc -N` closes its sending side at once.
TEST_CASE("a client that stops sending gets all of a backup", "[http][backup]") {
  ServerFixture f;
  f.backend.backup = std::make_unique<Parts>(100, false);
  RawClient client = f.client();
  client.send("GET /v1/snapshot HTTP/1.0\r\nHost: t\r\n\r\n");
  client.close_sending();
  REQUIRE(client.is_closed_by_server());
  CHECK(client.unread().size() > std::size_t{100} * 64 * 1024);
}

// Each of them may keep a copy of all that is overwritten meanwhile.
TEST_CASE("a store in memory gives one backup at a time", "[http][backup]") {
  ServerFixture f;
  std::vector<RawClient> readers;
  for (int i = 0; i < 2; ++i) {
    f.backend.backup = std::make_unique<Parts>(1 << 30, false);
    readers.push_back(f.client());
    CHECK(readers.back().ask(get("/v1/snapshot")).status == (i == 0 ? 200 : 503));
  }
  readers.front().close();
  int status = 0;
  CHECK(f.run_until([&] { return (status = f.client().ask(get("/v1/snapshot")).status) != 503; }));
  CHECK(status == 200);
}

}  // namespace http_test::backup_cases
