// A long start logs its steps. Each look at the clock advances it, which makes all work slow.
#include <catch2/catch.hpp>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "history.hpp"
#include "replica/host/host.hpp"

namespace raft::test::start_progress_cases {
namespace {

using namespace std::chrono_literals;

/// The only voter, which has a snapshot of 3 MB and 9,990 entries after it.
struct Restart final : replica::IdentityKeeper {
  struct Line {
    Instant at;
    std::string text;
  };

  explicit Restart(Duration per_look) {
    write_log(disk.engine(), 10, last.value);
    storage::SnapshotFiles files(disk.files(), history_group);
    REQUIRE(save_snapshot(files, 10, 1, 3'000'000));
    const auto keep = [this](LogLevel, std::string_view, std::string_view text) {
      if (text.find(" % of ") != text.npos) lines.push_back({process.time, std::string(text)});
    };
    HandStorage storage(disk.engine(), history_group);
    GroupOptions options;
    options.group = history_group;
    replica::Host host(process, *this, util::Log(keep, LogLevel::info));
    replica::HostedGroup group(host, options,
                               {machine, storage, worker, storage.store, disk.engine(), files});
    process.per_look = per_look;
    REQUIRE(group.open());
    host.take_in(group);
    for (int turn = 0; turn < 1000; ++turn) {
      host.tick();
      host.turn();
      worker.run_all();
      host.run_completions();
    }
    host.close();
    REQUIRE(machine.state().last == last);
  }

  std::shared_ptr<const storage::Identity> identity() const override { return own; }
  Result<void> change_identity(const std::function<void(storage::Identity&)>& change) override {
    change(*own);
    return {};
  }
  std::optional<Error> final_error() const override { return std::nullopt; }

  const Index last{10'000};
  std::shared_ptr<storage::Identity> own = std::make_shared<storage::Identity>(
      storage::Identity{NodeId{1}, {1, 1}, {7, 7}, BootNumber{1}, {}});
  sim::Disk disk;
  NoWitness witness;
  VolatileRegister machine{witness, {false, 3'000'000}};
  HandWorker worker;
  HandProcess process;
  std::vector<Line> lines;
};

// Catches a step that reports nothing, and a line for each report.
TEST_CASE("a long start logs each step's progress, ten seconds apart", "[replica][progress]") {
  const Restart start(4s);
  std::vector<std::string> steps;
  Instant before{};
  for (const auto& [at, text] : start.lines) {
    CHECK(at - std::exchange(before, at) >= 10s);
    const std::string step = text.substr(0, text.rfind(':'));
    if (steps.empty() || steps.back() != step) steps.push_back(step);
  }
  REQUIRE(steps ==
          std::vector<std::string>{"group 3: checking the log", "group 3: checking the snapshot",
                                   "group 3: restoring the snapshot", "group 3: applying the log"});
  CHECK(start.lines.back().text.ends_with(" % of 9990 entries"));
}

TEST_CASE("a short start logs no progress", "[replica][progress]") {
  CHECK(Restart(1us).lines.empty());
}

// Catches steps of nine seconds each that stay silent, and lines for ever without a leader.
TEST_CASE("steps share one interval, and work that stands still is silent", "[replica][progress]") {
  std::string lines;
  Instant now{1h};
  const auto keep = [&](LogLevel, std::string_view, std::string_view line) { lines += line; };
  const util::ProgressLog progress(util::Log(keep, LogLevel::info), [&] { return now; });
  progress.report({"first", 8, "bytes"}, 1);
  now += 9s;
  progress.report({"first", 8, "bytes"}, 8);
  now += 1s;
  progress.report({"second", 8, "bytes"}, 2);
  now += 1h;
  progress.report({"second", 8, "bytes"}, 2);
  CHECK(lines == "second: 25 % of 8 bytes");
}

}  // namespace
}  // namespace raft::test::start_progress_cases
