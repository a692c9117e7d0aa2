// Machines that read the wall clock, in a TestCluster and in the search. Catches a simulator that
// compares states at the real date, where every key looks expired and all snapshots agree.
#include <catch2/catch.hpp>
#include <cstdint>
#include <future>
#include <map>
#include <set>
#include <sstream>

#include "tests/simulation/test_cluster/counter.hpp"

namespace cluster_test::dates {

using Catch::Contains;
using raft::sim::Subject;

std::int64_t wall_millis() { return std::chrono::system_clock::now().time_since_epoch() / 1ms; }

enum class Dump { all_keys, skips_expired, erases_expired, time_left };

/// "sa" sets the key "a" for 700 ms, and "ga" gets it.
struct Cache : raft::MemoryMachine {
  explicit Cache(Dump kind = Dump::all_keys) : dump(kind) {}
  virtual std::int64_t now() const { return log_time; }

  std::string apply(const raft::AppliedEntry& entry) override {
    log_time = entry.time.since_founding / 1ms;
    const char key = entry.command[1];
    if (entry.command[0] == 's') ends[key] = now() + 700;
    return ends.contains(key) && ends[key] > now() ? "hit" : "miss";
  }
  std::string save() const override {
    const std::int64_t time = now();
    if (dump == Dump::erases_expired) {
      std::erase_if(ends, [&](const auto& item) { return item.second <= time; });
    }
    std::ostringstream out;
    out << log_time;
    for (const auto& [key, end] : ends) {
      if (dump != Dump::all_keys && end <= time) continue;
      out << ' ' << key << ' ' << (dump == Dump::time_left ? end - time : end);
    }
    return out.str();
  }
  void load(const std::string& saved) override {
    ends.clear();
    std::istringstream in(saved);
    in >> log_time;
    const std::int64_t origin = dump == Dump::time_left ? now() : 0;
    for (char key = 0; in >> key; ends[key] += origin) in >> ends[key];
  }

  const Dump dump;
  std::int64_t log_time = 0;
  mutable std::map<char, std::int64_t> ends;
};

struct WallClockCache final : Cache {
  using Cache::Cache;
  std::int64_t now() const override { return wall_millis(); }
};

/// Begins its dump with the date, which must fit into 32-bit seconds and lie before the load.
struct StampedCache : Cache {
  using Cache::Cache;
  std::string save() const override {
    return std::to_string(wall_millis() / 1000) + " " + Cache::save();
  }
  void load(const std::string& saved) override {
    std::size_t length = 0;
    const int stamp = std::stoi(saved, &length);
    if (stamp <= 0 || stamp > wall_millis() / 1000) throw std::runtime_error("the date is wrong");
    Cache::load(saved.substr(length));
  }
};

struct DigestedCache : StampedCache {
  using StampedCache::StampedCache;
  std::unique_ptr<raft::SnapshotReader> capture_for_digest() override {
    return raft::snapshot_of(Cache::save());  // NOLINT(bugprone-parent-virtual-call): no stamp.
  }
};

template <class Machine>
Subject subject_of(Dump dump = Dump::all_keys, const std::string& verbs = "sg") {
  return {.machine = [=] { return std::make_unique<Machine>(dump); },
          .command =
              [=](const raft::sim::Draw& draw, std::uint64_t) {
                return std::string{verbs[draw(0, verbs.size())], "abc"[draw(0, 3)]};
              }};
}

// These two return the report, which is empty if the seed passes.

std::string in_test_cluster(const Subject& subject, std::uint64_t seed) try {
  TestCluster cluster(subject, seed);
  const auto draw = [&](std::uint64_t low, std::uint64_t high) { return cluster.draw(low, high); };
  cluster.start_faults();
  for (std::uint64_t number = 0; number < 60; ++number) {
    cluster.run_for(150ms);
    error_of([&] { cluster.node({draw(1, 4)}).execute(subject.command(draw, number)); });
  }
  cluster.stop_faults();
  cluster.await_agreement();
  cluster.finish();
  return {};
} catch (const TestFailure& failure) {
  return failure.what();
}

std::string in_search(const Subject& subject, std::uint64_t seed) {
  const raft::sim::Options options{.nodes = 3, .operations = 100};
  const auto violations = raft::sim::run(seed, options, subject).violations;
  return violations.empty() ? "" : raft::sim::report_of(violations.front(), options, subject);
}

template <class Matcher>
void check_reports(const Subject& subject, const Matcher& matcher) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    CHECK_THAT(in_test_cluster(subject, seed), matcher);
    CHECK_THAT(in_search(subject, seed), matcher);
  }
}

TEST_CASE("expiry by the wall clock is found, whatever the dump leaves out", "[dates]") {
  const Dump dump =
      GENERATE(Dump::all_keys, Dump::skips_expired, Dump::erases_expired, Dump::time_left);
  CAPTURE(dump);
  for (const char* verbs : {"sg", "s"}) {
    check_reports(subject_of<WallClockCache>(dump, verbs),
                  Contains("Likely cause: apply() reads the wall clock") && !Contains("digest"));
  }
  check_reports(subject_of<Cache>(dump), Catch::Equals(""));
}

TEST_CASE("a dump that drops keys by a deadline from the client's clock is found", "[dates]") {
  struct Deadline final : raft::MemoryMachine {
    explicit Deadline(bool in_load) : drops_in_load(in_load) {}
    static std::string unexpired(const std::string& text) {
      return std::stoll(text) > wall_millis() ? text : "0";
    }
    std::string apply(const raft::AppliedEntry& entry) override { return end = entry.command; }
    std::string save() const override { return drops_in_load ? end : unexpired(end); }
    void load(const std::string& saved) override { end = drops_in_load ? unexpired(saved) : saved; }
    const bool drops_in_load;
    std::string end = "0";
  };
  const bool in_load = GENERATE(false, true);
  const std::chrono::sys_days past = 2026y / 1 / 1;
  const auto deadline = [=](const raft::sim::Draw&, std::uint64_t number) {
    return std::to_string(past.time_since_epoch() / 1ms + static_cast<std::int64_t>(number));
  };
  const Subject subject{.machine = [=] { return std::make_unique<Deadline>(in_load); },
                        .command = deadline};
  const auto cause = Contains(std::string(in_load ? "load()" : "save()") + " reads the wall clock");
  std::string found;  // Only some seeds of the search load a snapshot.
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    CHECK_THAT(in_test_cluster(subject, seed), cause);
    found += in_search(subject, seed);
  }
  CHECK_THAT(found, cause);
}

TEST_CASE("an on_time() that reads the wall clock is found", "[dates]") {
  struct Sweeping final : Cache {
    using Cache::Cache;
    std::optional<raft::Deadline> next_deadline() const override {
      if (!ends.contains('a')) return std::nullopt;
      return raft::Deadline({ends.at('a') * 1ms}, 1);
    }
    void on_time(const raft::AppliedEntry&) override {
      ends.erase('a');
      log_time = wall_millis();
    }
  };
  check_reports(subject_of<Sweeping>(), Contains("Likely cause: on_time() reads the wall clock"));
}

TEST_CASE("a dump may contain the date if the machine has a digest", "[dates]") {
  check_reports(subject_of<StampedCache>(), Contains("Likely cause: save() reads the wall clock") &&
                                                Contains("override capture_for_digest()") &&
                                                !Contains("Subject::digest"));
  check_reports(subject_of<DigestedCache>(), Catch::Equals(""));
}

TEST_CASE("a machine may name its dumps by the date", "[dates]") {
  struct Naming final : DigestedCache {
    using DigestedCache::DigestedCache;
    std::string save() const override {
      const auto name = std::chrono::system_clock::now();
      if (!names.insert(name).second) throw std::runtime_error("the file exists");
      return DigestedCache::save();
    }
    mutable std::set<std::chrono::system_clock::time_point> names;
  };
  check_reports(subject_of<Naming>(), Catch::Equals(""));
}

// Such a machine may use a database there, whose timed waits need the real date.
TEST_CASE("a machine's own restore keeps the real date, and its expiry is still judged",
          "[dates]") {
  struct Streaming final : raft::StateMachine {
    explicit Streaming(Dump dump) : cache(dump) {}
    std::string apply(const raft::AppliedEntry& entry) override { return cache.apply(entry); }
    std::unique_ptr<raft::SnapshotReader> capture() override { return cache.capture(); }
    raft::Result<void> restore(raft::SnapshotReader& snapshot) override {
      if (std::abs(wall_millis() - made) > 24h / 1ms) throw std::runtime_error("a simulated date");
      return cache.restore(snapshot);
    }
    WallClockCache cache;
    const std::int64_t made = wall_millis();
  };
  check_reports(subject_of<Streaming>(Dump::skips_expired, "g"), Catch::Equals(""));
  check_reports(subject_of<Streaming>(Dump::skips_expired),
                Contains("apply() reads the wall clock"));
}

TEST_CASE("save and load may wait until a time of the wall clock", "[dates]") {
  struct Pausing final : DigestedCache {
    using DigestedCache::DigestedCache;
    static void pause() {
      std::promise<void> never;
      never.get_future().wait_until(std::chrono::system_clock::now() + 100us);
    }
    std::string save() const override {
      pause();
      return DigestedCache::save();
    }
    void load(const std::string& saved) override {
      pause();
      DigestedCache::load(saved);
    }
  };
  check_reports(subject_of<Pausing>(), Catch::Equals(""));
}

TEST_CASE("a load that forgets a field is not blamed on the clock that it reads", "[dates]") {
  struct Forgetful final : Cache {
    using Cache::Cache;
    std::int64_t now() const override { return wall_millis() > 0 ? log_time : 0; }
    void load(const std::string& saved) override {
      Cache::load(saved);
      log_time = 0;
    }
  };
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CHECK_THAT(in_test_cluster(subject_of<Forgetful>(Dump::time_left), seed),
               Contains("Likely cause: load() does not") && Contains("capture_for_digest()"));
  }
}

}  // namespace cluster_test::dates
