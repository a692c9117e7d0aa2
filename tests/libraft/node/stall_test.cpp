// A leader that loses its place because a handler blocks must say so, and nobody is to be accused
// because a machine slept. Time comes in as a value: nothing here waits.
#include <boost/asio/thread_pool.hpp>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "node/stall_watch.hpp"

using std::chrono::milliseconds;

namespace {

struct Watched {
  raft::Instant now{};
  std::vector<std::string> lines;
  boost::asio::thread_pool workers{1};
  raft::node::StallWatch watch{
      workers, raft::util::Log([this](raft::LogLevel, std::string_view,
                                      std::string_view line) { lines.emplace_back(line); },
                               raft::LogLevel::warning)};

  void tick_after(milliseconds pause, int beats) {
    for (int beat = 0; beat < beats; ++beat) watch.beat();
    now += pause;
    watch.tick(now);
  }
};

}  // namespace

TEST_CASE("an executor that stands still alone is told of", "[node]") {
  Watched watched;
  watched.tick_after(milliseconds(0), 0);
  watched.tick_after(milliseconds(10), 0);
  watched.tick_after(milliseconds(400), 4);
  CHECK(watched.lines.empty());
  watched.tick_after(milliseconds(3040), 30);
  REQUIRE(watched.lines.size() == 1);
  CHECK(watched.lines[0] == "the executor stood still for 3.0 s: does a handler block?");
}

// Its threads stand still together.
TEST_CASE("a process that was stopped, or slept with its machine, accuses nobody", "[node]") {
  Watched watched;
  watched.tick_after(milliseconds(0), 0);
  watched.tick_after(milliseconds(60'000), 1);
  CHECK(watched.lines.empty());
}

TEST_CASE("an executor that never goes on is told of while it stands", "[node]") {
  Watched watched;
  watched.tick_after(milliseconds(0), 0);
  for (int beat = 0; beat < 500; ++beat) watched.watch.beat();
  REQUIRE(watched.lines.size() == 1);
  CHECK(watched.lines[0].find("has stood still for 5.0 s") != std::string::npos);
}
