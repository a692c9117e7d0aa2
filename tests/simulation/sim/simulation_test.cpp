// The simulator itself: it must find what is planted, repeat what it found, and say how.
#include <algorithm>
#include <catch2/catch.hpp>
#include <memory>
#include <set>
#include <sstream>
#include <stdexcept>
#include <string>

#include <libraft/sim.hpp>
#include "sim/explain/explanation.hpp"

namespace raft::sim::simulation_cases {
namespace {

using Catch::Contains;

Options small() {
  Options options;
  options.nodes = 3;
  options.operations = 60;
  return options;
}

/// Counts commands, and adds the address of something: another number in every process.
class Forgetful final : public MemoryMachine {
 public:
  Bytes apply(const AppliedEntry&) override {
    ++count_;
    return std::to_string(count_ + (reinterpret_cast<std::uintptr_t>(this) >> 4));
  }
  Bytes save() const override { return std::to_string(count_); }
  void load(const Bytes& saved) override { count_ = std::stoull(saved); }

 protected:
  std::uint64_t count_ = 0;
};

/// Answers alike everywhere, but its state holds what it was told when: lost with its process.
class Drifting final : public MemoryMachine {
 public:
  Bytes apply(const AppliedEntry& entry) override {
    state_ += entry.command.substr(0, 1);
    since_start_ += 1;
    return {};
  }
  Bytes save() const override { return state_ + std::to_string(since_start_); }
  void load(const Bytes& saved) override {
    state_ = saved;
    since_start_ = 0;
  }

 private:
  Bytes state_;
  std::uint64_t since_start_ = 0;
};

/// Numbers its jobs, and forgets to save the number. To list them tidies up.
class Queue final : public MemoryMachine {
 public:
  Bytes apply(const AppliedEntry& entry) override {
    jobs_ += "job-" + Bytes(entry.command) + " ";
    return "number " + std::to_string(++last_);
  }
  Bytes save() const override { return jobs_; }
  void load(const Bytes& saved) override { jobs_ = saved; }
  Bytes list() { return std::exchange(jobs_, {}); }

 private:
  Bytes jobs_;
  std::uint64_t last_ = 0;
};

/// Replies with a token, and counts those that come back.
class Leases final : public MemoryMachine {
 public:
  Bytes apply(const AppliedEntry& entry) override {
    if (!entry.command.starts_with("token ")) return "token " + to_string(entry.index);
    ++returned_;
    return {};
  }
  Bytes save() const override { return std::to_string(returned_); }
  void load(const Bytes& saved) override { returned_ = std::stoull(saved); }
  std::uint64_t returned() const { return returned_; }

 private:
  std::uint64_t returned_ = 0;
};

/// Counts its commands, and how often its state has passed through a snapshot.
struct Tally final : MemoryMachine {
  Bytes apply(const AppliedEntry&) override { return {'\0', static_cast<char>(++commands)}; }
  Bytes save() const override { return std::to_string(commands) + " " + std::to_string(loads); }
  void load(const Bytes& saved) override {
    std::istringstream(saved) >> commands >> loads;
    ++loads;
  }

  int commands = 0;
  int loads = 0;
};

/// Clients get the value and then set it to one more, so they lose updates.
struct Cell final : MemoryMachine {
  Bytes apply(const AppliedEntry& entry) override {
    if (entry.command.starts_with("set ")) {
      value = std::stoi(Bytes(entry.command.substr(4)));
      ++sets;
    }
    return std::to_string(value);
  }
  Bytes save() const override { return std::to_string(value) + " " + std::to_string(sets); }
  void load(const Bytes& saved) override { std::istringstream(saved) >> value >> sets; }

  int value = 0;
  int sets = 0;
};

/// Its captures show the count of the moment at which they are first read.
class Unfrozen final : public StateMachine {
 public:
  Bytes apply(const AppliedEntry&) override { return std::to_string(++*count_); }
  std::unique_ptr<SnapshotReader> capture() override { return std::make_unique<Reader>(count_); }
  Result<void> restore(SnapshotReader& snapshot) override {
    *count_ = std::stoi(read_all(snapshot).value());
    return {};
  }

 private:
  struct Reader final : SnapshotReader {
    explicit Reader(std::shared_ptr<int> live) : count(std::move(live)) {}
    Result<Bytes> read(std::size_t max) override {
      if (!bytes) bytes = snapshot_of(std::to_string(*count));
      return bytes->read(max);
    }
    std::shared_ptr<int> count;
    std::unique_ptr<SnapshotReader> bytes;
  };

  std::shared_ptr<int> count_ = std::make_shared<int>(0);
};

template <class Machine>
Subject subject_of() {
  Subject subject;
  subject.machine = [] { return std::make_unique<Machine>(); };
  subject.command = [](const Draw&, std::uint64_t number) { return std::to_string(number); };
  return subject;
}

Subject tally_that_fails_if(const std::function<bool(const Tally&)>& is_wrong) {
  Subject subject = subject_of<Tally>();
  subject.digest = [](const StateMachine& machine) {
    return std::to_string(static_cast<const Tally&>(machine).commands);
  };
  subject.check = [is_wrong](const StateMachine& machine) -> std::optional<std::string> {
    if (is_wrong(static_cast<const Tally&>(machine))) return "the tally is wrong";
    return std::nullopt;
  };
  return subject;
}

/// The first violation among some seeds.
Summary::Violation first_violation(const Subject& subject) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    const Summary summary = run(seed, small(), subject);
    if (!summary.violations.empty()) return summary.violations.front();
  }
  return {};
}

}  // namespace

// A run that cannot be repeated cannot be debugged.
TEST_CASE("the same seed gives the same trace", "[sim]") {
  const Subject subject = register_subject();
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    const Summary once = run(seed, small(), subject);
    const Summary again = run(seed, small(), subject);
    CHECK(once.trace_hash == again.trace_hash);
    CHECK(once.steps == again.steps);
    const Summary other = run(seed + 100, small(), subject);
    CHECK(once.trace_hash != other.trace_hash);
  }
}

// Without the reply, no client could make the command that breaks this machine's check.
TEST_CASE("a client's next command may follow from its last reply", "[sim]") {
  Subject subject = subject_of<Leases>();
  subject.check = [](const StateMachine& machine) -> std::optional<std::string> {
    if (static_cast<const Leases&>(machine).returned() == 0) return std::nullopt;
    return "a token came back";
  };
  CHECK(run(1, small(), subject).violations.empty());
  subject.follow_up = [](const Draw&, BytesView, BytesView reply) -> std::optional<Bytes> {
    return reply.empty() ? std::nullopt : std::optional(Bytes(reply));
  };
  CHECK_THAT(first_violation(subject).what, Catch::Contains("a token came back"));
}

TEST_CASE("an example keeps the replies from which its commands follow", "[sim][reports]") {
  Subject subject = subject_of<Cell>();
  subject.command = [](const Draw&, std::uint64_t) { return "get"; };
  subject.follow_up = [](const Draw&, BytesView command, BytesView reply) -> std::optional<Bytes> {
    if (command != "get") return std::nullopt;
    return "set " + std::to_string(std::stoi(Bytes(reply)) + 1);
  };
  subject.check = [](const StateMachine& machine) -> std::optional<std::string> {
    const auto& cell = static_cast<const Cell&>(machine);
    return cell.value == cell.sets ? std::nullopt : std::optional("an update was lost");
  };
  const std::string text = first_violation(subject).explanation;
  INFO(text);
  REQUIRE_THAT(text, Contains("Smallest example") && Contains("the clients' protocol or apply()"));
  std::multiset<int> replies;
  int sets = 0;
  std::istringstream words(text.substr(text.find("Smallest example")));
  for (std::string word, arrow; words >> word;) {
    int value = 0;
    if (word == "get" && words >> arrow >> value) replies.insert(value);
    if (word != "set" || !(words >> value)) continue;
    CHECK(replies.extract(value - 1));
    ++sets;
  }
  CHECK(sets >= 2);
  CHECK(replies.empty());
}

TEST_CASE("a capture that is not frozen is named in every report", "[sim][reports]") {
  int reports = 0;
  for (std::uint64_t seed = 1; seed <= 60 && reports < 5; ++seed) {
    for (const Summary::Violation& found : run(seed, {}, subject_of<Unfrozen>()).violations) {
      ++reports;
      INFO(found.what);
      CHECK_THAT(found.explanation, Contains("capture()") && Contains("not a frozen view"));
    }
  }
  CHECK(reports > 0);
}

TEST_CASE("a state whose bytes always differ is not blamed on a read", "[sim][reports]") {
  Subject subject = subject_of<Tally>();
  int calls = 0;
  subject.digest = [&](const StateMachine&) { return std::to_string(++calls); };
  subject.read = [](StateMachine&, const Draw&) { return Bytes(); };
  const Summary summary = run(1, {.nodes = 3, .operations = 60, .faults = {}}, subject);
  REQUIRE(summary.violations.size() == 1);
  const Summary::Violation& found = summary.violations.front();
  CHECK_THAT(found.what + found.explanation,
             !Contains("read changes") && Contains("not in the log"));
}

TEST_CASE("a save that throws is not blamed on libraft", "[sim][reports]") {
  struct Unsaved final : MemoryMachine {
    Bytes apply(const AppliedEntry&) override { return std::to_string(++count); }
    Bytes save() const override {
      return count < 8 ? std::to_string(count) : throw std::runtime_error("too many");
    }
    void load(const Bytes& saved) override { count = std::stoi(saved); }
    int count = 0;
  };
  Subject subject = subject_of<Unsaved>();
  subject.digest = [](const StateMachine&) { return Bytes(); };
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    for (const Summary::Violation& found : run(seed, small(), subject).violations) {
      CHECK_THAT(headline_of(found), Contains("machine must not throw"));
      CHECK_THAT(found.explanation, Contains("thrown while libraft called"));
    }
  }
  CHECK_THAT(first_violation(subject).what, Contains("too many"));
}

TEST_CASE("printing does not change what happens", "[sim]") {
  std::ostringstream text;
  Options options = small();
  const Summary silent = run(5, options, register_subject());
  options.trace = &text;
  const Summary printed = run(5, options, register_subject());
  CHECK(silent.trace_hash == printed.trace_hash);
  CHECK(text.str().find(" starts ") != std::string::npos);
  CHECK_THAT(text.str(), !Contains("machine applies"));
  options.shows_commands = true;
  CHECK(run(5, options, register_subject()).trace_hash == silent.trace_hash);
  CHECK_THAT(text.str(), Contains("machine applies"));
}

// Users' machines are wrong in ways that no test of theirs shows: this is what the simulator is
// for.
TEST_CASE("a machine that answers otherwise on each node is found out", "[sim]") {
  CHECK(first_violation(subject_of<Forgetful>()).invariant == "D8");
}

// An index says nothing to the author of a machine.
TEST_CASE("what machines do differently is shown word for word", "[sim]") {
  const Summary::Violation found = first_violation(subject_of<Queue>());
  CHECK(found.invariant == "D8");
  INFO(found.explanation);
  CHECK(found.has_example);
  CHECK_THAT(found.explanation, Contains("Smallest example: 2 of") && Contains(" -> number 2\n") &&
                                    Contains("loads that snapshot") &&
                                    Contains("leaves out a field"));
}

TEST_CASE("a read that changes the machine is found out", "[sim]") {
  Subject subject = subject_of<Queue>();
  subject.read = [](StateMachine& machine, const Draw&) {
    return static_cast<Queue&>(machine).list();
  };
  const Summary::Violation found = first_violation(subject);
  CHECK(found.invariant == "D8");
  CHECK(found.what.find("a read changes the machine") == 0);
  INFO(found.explanation);
  CHECK_THAT(found.explanation, Contains("Smallest example: 1 of") && Contains("before: job-") &&
                                    Contains("after : (empty)\n"));
}

TEST_CASE("a read that draws the same finds the same everywhere", "[sim]") {
  Subject subject = register_subject();
  std::set<Bytes> answers;
  subject.read = [&](StateMachine&, const Draw& draw) {
    return *answers.insert(std::to_string(draw(0, 1000))).first;
  };
  CHECK(run(1, small(), subject).violations.empty());
  CHECK(answers.size() > 1);
}

TEST_CASE("a machine whose state is another one after a restart is found out", "[sim]") {
  const Summary::Violation found = first_violation(subject_of<Drifting>());
  CHECK((found.invariant == "D8" || found.invariant == "P3"));
  INFO(found.explanation);
  CHECK_THAT(found.explanation, Contains("A and B now have different states:\n    A: "));
}

TEST_CASE("a user's own check is asked", "[sim]") {
  Subject subject = register_subject();
  subject.check = [](const StateMachine&) { return std::optional<std::string>("never right"); };
  const Summary summary = run(1, small(), subject);
  REQUIRE(summary.violations.size() == 1);
  CHECK(summary.violations.front().what == "never right");
}

// Catches a check that is sampled: the next command makes the machine right again.
TEST_CASE("a check that fails for one command is found in every seed", "[sim]") {
  const Subject subject = tally_that_fails_if([](const Tally& one) { return one.commands == 3; });
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    const Summary summary = run(seed, small(), subject);
    REQUIRE(summary.violations.size() == 1);
    CHECK_THAT(summary.violations.front().explanation, Contains("Smallest example: 3 of"));
  }
}

TEST_CASE("a report shows bytes as the subject describes them, unless that throws", "[sim]") {
  Subject subject = tally_that_fails_if([](const Tally& one) { return one.commands == 2; });
  CHECK_THAT(first_violation(subject).explanation, Contains(" -> \\x00\\x02\n"));
  subject.describe.command = [](BytesView) { return "count\nit"; };
  subject.describe.reply = [](BytesView, BytesView reply) {
    return reply[1] == 1 ? "first" : throw std::runtime_error("cannot decode it");
  };
  CHECK_THAT(first_violation(subject).explanation,
             Contains("count\\x0ait -> first\n") && Contains("count\\x0ait -> \\x00\\x02\n"));
}

TEST_CASE("the report of a long example leaves out its middle", "[sim]") {
  const Subject subject = tally_that_fails_if([](const Tally& one) { return one.commands == 25; });
  const Summary::Violation found = first_violation(subject);
  const std::string report = report_of(found, small(), subject);
  CHECK(std::ranges::count(found.explanation, '\n') > 30);
  CHECK(std::ranges::count(report, '\n') == 27);
  CHECK_THAT(report, Contains("25 of the run's") && Contains(" more lines") &&
                         Contains("The check fails") && Contains("Likely cause"));
}

// An example has one snapshot at most.
TEST_CASE("a bug that needs the cluster is reported with its faults", "[sim]") {
  const Subject subject = tally_that_fails_if([](const Tally& one) { return one.loads >= 3; });
  Options options = small();
  options.faults = {Fault::crash};
  Summary summary;
  for (std::uint64_t seed = 1; seed <= 100 && summary.violations.empty(); ++seed) {
    summary = run(seed, options, subject);
  }
  REQUIRE(summary.violations.size() == 1);
  CHECK_FALSE(summary.violations.front().has_example);
  const std::string report = report_of(summary.violations.front(), options, subject);
  INFO(report);
  CHECK_THAT(report, Contains("No example was found") && Contains("these faults: crash"));
}

TEST_CASE("a violation that does not come again is reported as such", "[sim]") {
  int checks = 0;
  const Subject subject = tally_that_fails_if([&](const Tally&) { return ++checks == 10; });
  CHECK_THAT(report_of(first_violation(subject), small(), subject),
             Contains("This seed fails only sometimes"));
}

// What a client sees is the last word: a machine that answers reads with what it held before is
// wrong although all nodes agree.
TEST_CASE("reads that nothing explains are D9, and found in a long run as it goes", "[sim]") {
  Subject subject = register_subject();
  subject.registers->value_of = [](const StateMachine&, const Bytes&) {
    return std::optional<Bytes>{};
  };
  Options options = small();
  options.faults = {};
  const Summary summary = run(1, options, subject);
  REQUIRE(summary.violations.size() == 1);
  CHECK(summary.violations.front().invariant == "D9");

  options.operations = 4000;
  const Summary long_run = run(1, options, subject);
  REQUIRE(long_run.violations.size() == 1);
  CHECK(long_run.operations_done + long_run.reads_done < 2000);
}

// Whoever loses more than it can bear may stop, and must not be wrong.
TEST_CASE("some runs lose too many directories, and nothing wrong is ever answered", "[sim]") {
  Options options = small();
  options.faults = {Fault::rot, Fault::wipe, Fault::crash, Fault::over_limit};
  Summary all;
  for (std::uint64_t seed = 120; seed <= 160; ++seed)
    all.add(run(seed, options, register_subject()));
  for (const auto& violation : all.violations) {
    INFO("seed " << violation.seed << " " << violation.invariant << ": " << violation.what);
    CHECK(false);
  }
  CHECK(all.hits[Fault::over_limit] > 0);
}

// A core that only works again once everybody is back would wait for a dead machine for ever.
TEST_CASE("in some runs only a core comes back, and it works alone", "[sim]") {
  Options options = small();
  options.nodes = 5;
  Summary all;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) all.add(run(seed, options, register_subject()));
  CHECK(all.violations.empty());
  CHECK(all.cores_alone > 0);
  CHECK(all.cores_alone < all.seeds);
}

TEST_CASE("a failing run shrinks to a script that fails in the same way", "[sim]") {
  Options options = small();
  options.operations = 30;
  const Subject subject = subject_of<Drifting>();
  std::uint64_t seed = 1;
  while (run(seed, options, subject).violations.empty()) ++seed;
  const std::string invariant = run(seed, options, subject).violations.front().invariant;
  const std::string script = shrink(seed, options, subject);
  REQUIRE_FALSE(script.empty());
  CHECK(script.find("violates " + invariant) != std::string::npos);
  const auto again = replay(script, options, subject);
  REQUIRE(again);
  REQUIRE(again->violations.size() == 1);
  CHECK(again->violations.front().invariant == invariant);
}

TEST_CASE("a script that is none is refused by its line", "[sim]") {
  const auto refused = replay("seed 1\n1.000000 cras 2 0 0\n", small(), register_subject());
  REQUIRE_FALSE(refused);
  CHECK(refused.error().detail.find("cras") != std::string::npos);
}

TEST_CASE("a release that changes a command before the cluster is raised is found out", "[sim]") {
  struct Steps final : MemoryMachine {
    explicit Steps(int by) : step(by) {}
    Bytes apply(const AppliedEntry&) override { return std::to_string(total += step); }
    Bytes save() const override { return std::to_string(total); }
    void load(const Bytes& saved) override { total = std::stoi(saved); }
    int step;
    int total = 0;
  };
  Subject subject = subject_of<Queue>();
  subject.machine_version = 2;
  subject.machine = [] { return std::make_unique<Steps>(10); };
  subject.earlier_machine = [] { return std::make_unique<Steps>(1); };
  CHECK(first_violation(subject).invariant == "D8");
}

}  // namespace raft::sim::simulation_cases
