// A user's durable machine in the simulator: a correct one passes, and each planted bug is found
// and explained.
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <catch2/catch.hpp>
#include <chrono>
#include <filesystem>
#include <mutex>
#include <set>
#include <sstream>
#include <stdexcept>

#include <libraft/sim.hpp>
#include "sim/sandbox/folder.hpp"
#include "tests/simulation/sim/journal.hpp"

namespace raft::sim {
namespace {

using Catch::Contains;

/// Correct: no thread can read the index between its rise and the sync.
class LockedJournal final : public Journal {
 public:
  explicit LockedJournal(std::string folder)
      : Journal(std::move(folder), Bug::durable_before_sync) {}

  Index durable_index() const override {
    const std::lock_guard lock(mutex_);
    return Journal::durable_index();
  }
  void request_durable(Index upto) override {
    const std::lock_guard lock(mutex_);
    Journal::request_durable(upto);
  }

 private:
  mutable std::mutex mutex_;
};

/// Correct: one start takes back what is not synced, and the next one finds it again, unless a
/// later commit has been synced meanwhile.
class Relapsing final : public Journal {
 public:
  Relapsing(const std::string& folder, int& returns)
      : Journal(prepared(folder, returns), Bug::none), folder_(folder) {
    note_durable();
  }

  void request_durable(Index upto) override {
    forget();
    Journal::request_durable(upto);
    note_durable();
  }
  Result<void> restore(SnapshotReader& snapshot, Index applied,
                       std::span<const MetaRecord> meta) override {
    forget();
    return Journal::restore(snapshot, applied, meta);
  }

 private:
  static const std::string& prepared(const std::string& folder, int& returns) {
    namespace fs = std::filesystem;
    ::sync();
    if (fs::exists(folder + "/taken")) {
      fs::rename(folder + "/taken", folder + "/journal");
      fs::remove(folder + "/durable");
      ++returns;
    } else if (fs::exists(folder + "/durable")) {
      fs::rename(folder + "/journal", folder + "/taken");
      fs::copy_file(folder + "/durable", folder + "/journal");
    }
    return folder;
  }
  void forget() {
    std::filesystem::remove(folder_ + "/taken");
    std::filesystem::remove(folder_ + "/durable");
    ::sync();
  }
  void note_durable() {
    std::filesystem::copy_file(folder_ + "/journal", folder_ + "/next",
                               std::filesystem::copy_options::overwrite_existing);
    ::sync();
    std::filesystem::rename(folder_ + "/next", folder_ + "/durable");
    ::sync();
  }

  const std::string folder_;
};

/// Counts its commands in memory, in one of two ways, and replies with the count.
class Counting final : public Journal {
 public:
  Counting(std::string folder, bool forgets_at_commit)
      : Journal(std::move(folder), Bug::none), forgets_at_commit_(forgets_at_commit) {}

  Bytes apply(const AppliedEntry& entry) override {
    Journal::apply(entry);
    return std::to_string(++count_);
  }
  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override {
    if (forgets_at_commit_) count_ = 0;
    return Journal::commit(applied, meta);
  }

 private:
  const bool forgets_at_commit_;
  int count_ = 0;
};

/// Shows its last command, and whether it has committed that.
class Batching final : public Journal {
 public:
  explicit Batching(std::string folder) : Journal(std::move(folder), Bug::none) {}

  Bytes apply(const AppliedEntry& entry) override {
    ++staged;
    last = entry.index;
    return Journal::apply(entry);
  }
  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override {
    staged = 0;
    return Journal::commit(applied, meta);
  }

  int staged = 0;
  Index last;
};

/// Correct, like SQLite: it cannot sync within a transaction, and it stops on a full disk. It knows
/// only the commands of its clients.
class Transactional final : public Journal {
 public:
  Transactional(std::string folder, int& unknown_commands)
      : Journal(std::move(folder), Bug::none), unknown_commands_(unknown_commands) {}

  Bytes apply(const AppliedEntry& entry) override {
    if (entry.command.substr(1, 3) != "key") ++unknown_commands_;
    is_open_ = true;
    return Journal::apply(entry);
  }
  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override {
    is_open_ = false;
    Journal::commit(applied, meta).value();
    return {};
  }
  void request_durable(Index upto) override {
    if (is_open_) throw std::runtime_error("the table is locked");
    Journal::request_durable(upto);
  }

 private:
  int& unknown_commands_;
  bool is_open_ = false;
};

/// Takes its keys from a counter that starts anew with each process.
class SeededOnce final : public Journal {
 public:
  explicit SeededOnce(std::string folder) : Journal(std::move(folder), Bug::none) {}

  Bytes apply(const AppliedEntry&) override {
    const Bytes command = "+" + std::to_string(++count_);
    return Journal::apply({.command = command});
  }

 private:
  int count_ = 0;
};

Options small() {
  Options options;
  options.nodes = 3;
  options.operations = 100;
  return options;
}

/// The first violation within 200 seeds, as simulate() prints it.
std::string report_of(const Subject& subject) {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    for (const Summary::Violation& found : run(seed, small(), subject).violations) {
      std::string report = "seed " + std::to_string(seed) + " violates " + found.invariant + ": " +
                           found.what + '\n' + found.explanation;
      UNSCOPED_INFO(report);
      return report;
    }
  }
  return "nothing is found";
}

Summary passed(const Subject& subject, std::uint64_t seeds) {
  Summary all;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) all.add(run(seed, small(), subject));
  for (const Summary::Violation& found : all.violations) {
    FAIL_CHECK(found.seed << ' ' << found.invariant << ": " << found.what << '\n'
                          << found.explanation);
  }
  return all;
}

/// Keeps the last reading of a clock.
class Stamp final : public MemoryMachine {
 public:
  explicit Stamp(std::function<Bytes()> clock) : clock_(std::move(clock)) {}
  Bytes apply(const AppliedEntry&) override {
    last_ = clock_();
    return {};
  }
  Bytes save() const override { return last_; }
  void load(const Bytes& saved) override { last_ = saved; }

 private:
  std::function<Bytes()> clock_;
  Bytes last_;
};

Subject stamp(const std::function<Bytes()>& clock) {
  Subject subject;
  subject.machine = [clock] { return std::make_unique<Stamp>(clock); };
  subject.command = some_command;
  return subject;
}

}  // namespace

TEST_CASE("a correct store passes, although power cuts set it back", "[sim][stores]") {
  const Summary all = passed(journal(Bug::none, GENERATE(true, false)), 12);
  CHECK(all.stores_set_back > 0);
  CHECK(all.snapshots_installed > 0);
}

TEST_CASE("a run with a store repeats", "[sim][stores]") {
  const Subject subject = journal(Bug::none);
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    CHECK(run(seed, small(), subject).trace_hash == run(seed, small(), subject).trace_hash);
  }
}

TEST_CASE("data and meta records in two writes are found", "[sim][stores]") {
  CHECK_THAT(
      report_of(journal(Bug::two_writes)),
      Contains("violates S1") && Contains("has data and meta records of different commits") &&
          Contains("but the data is that of the commit at ") && Contains("in one atomic write"));
}

TEST_CASE("a durable_index that is too early is found", "[sim][stores]") {
  CHECK_THAT(report_of(journal(Bug::durable_too_early)),
             Contains("violates S2") && Contains("durable_index() has returned ") &&
                 Contains("raise durable_index() only after the files are synced"));
}

TEST_CASE("an index that runs ahead only within a call is found", "[sim][stores]") {
  CHECK_THAT(report_of(journal(Bug::durable_before_sync)),
             Contains("violates S2") && Contains("in the middle of request_durable()") &&
                 Contains("the file journal has "));
  CHECK_THAT(report_of(journal(Bug::index_first)),
             Contains("violates S3") && Contains("is ahead of its data"));
}

TEST_CASE("durable_index may wait for the call that syncs", "[sim][stores]") {
  Subject subject = journal(Bug::none);
  subject.durable_machine = [](const std::string& in) {
    return std::make_unique<LockedJournal>(in);
  };
  CHECK(passed(subject, 4).operations_done > 0);
}

TEST_CASE("a store that does not sync when it opens is found", "[sim][stores]") {
  CHECK_THAT(report_of(journal(Bug::no_sync_on_open)),
             Contains("violates S2") && Contains("sync what the store finds when it opens"));
}

TEST_CASE("a log without checksums is found", "[sim][stores]") {
  CHECK_THAT(report_of(journal(Bug::no_checksum)), Contains("the file journal has zeros"));
}

// Would catch a false alarm for a store that overwrites its log in place.
TEST_CASE("a store may find a commit again that a power cut had taken", "[sim][stores]") {
  int returns = 0;
  Subject subject = journal(Bug::none);
  subject.durable_machine = [&](const std::string& folder) {
    return std::make_unique<Relapsing>(folder, returns);
  };
  passed(subject, 6);
  CHECK(returns > 0);
}

TEST_CASE("a restore that keeps old keys is found", "[sim][stores]") {
  CHECK_THAT(report_of(journal(Bug::restore_keeps_keys, GENERATE(true, false))),
             Contains("violates P3") && Contains("Smallest example: 2 of") && Contains("-key") &&
                 Contains("keeps something of the old state"));
}

// In the cluster one commit often covers several commands.
TEST_CASE("a store is checked after every command, but never before its commit", "[sim][stores]") {
  Subject subject = journal(Bug::none);
  subject.durable_machine = [](const std::string& in) { return std::make_unique<Batching>(in); };
  std::set<Index> checked;
  subject.check = [&](const StateMachine& machine) -> std::optional<std::string> {
    const auto& store = dynamic_cast<const Batching&>(machine);
    checked.insert(store.last);
    return store.staged == 0 ? std::nullopt : std::optional("it has staged changes");
  };
  std::set<Index> applied;
  std::ostringstream trace;
  Options options = small();
  options.faults = {Fault::overload, Fault::slow_disk};
  options.trace = &trace;
  options.shows_commands = true;
  options.shows_packets = false;
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    checked.clear();
    trace.str("");
    CHECK(run(seed, options, subject).violations.empty());
    std::istringstream words(trace.str());
    for (std::string word; words >> word;) {
      if (Index index; word == "applies" && words >> index.value) applied.insert(index);
    }
    CHECK(applied.size() > 10);
    CHECK(std::ranges::includes(checked, std::exchange(applied, {})));
  }
}

TEST_CASE("a store whose replies depend on its commits or its restarts gets an example",
          "[sim][stores]") {
  const bool forgets_at_commit = GENERATE(true, false);
  Subject subject = journal(Bug::none);
  subject.durable_machine = [=](const std::string& folder) {
    return std::make_unique<Counting>(folder, forgets_at_commit);
  };
  const std::string report = report_of(subject);
  CHECK_THAT(report, Contains("Smallest example: 2 of"));
  if (forgets_at_commit) {
    CHECK_THAT(report,
               Contains("depends on where commit() falls") && Contains("or commit() may change"));
  } else {
    CHECK_THAT(report, Contains("opens it again") || Contains("loads that snapshot"));
  }
}

TEST_CASE("a restore that a power cut can tear or undo is found", "[sim][stores]") {
  CHECK_THAT(report_of(journal(Bug::restore_in_place)),
             Contains("violates S2") && Contains("a power cut in the middle of restore()"));
  CHECK_THAT(report_of(journal(Bug::restore_without_folder_sync)),
             Contains("violates S2") && Contains("journal.new is back: its folder was not synced"));
}

TEST_CASE("other breaches of a store's contract are named", "[sim][stores]") {
  CHECK_THAT(report_of(journal(Bug::restore_without_index)),
             Contains("violates S3") && Contains("after restore() at"));
  CHECK_THAT(report_of(journal(Bug::meta_not_erased)),
             Contains("violates S1") && Contains("erase those without a value"));
  CHECK_THAT(report_of(journal(Bug::does_not_reopen)),
             Contains("violates recovery") && Contains("it is locked"));
}

TEST_CASE("a digest stands for snapshots whose bytes differ", "[sim][stores]") {
  // Real nodes ignore Subject::digest, so a report must not advise it.
  CHECK_THAT(report_of(journal(Bug::salted_snapshots, false)),
             Contains("override capture_for_digest()") && !Contains("Subject::digest"));
  CHECK(passed(journal(Bug::salted_snapshots), 10).snapshots_installed > 0);
}

TEST_CASE("a digest serves a volatile machine too", "[sim][stores]") {
  Subject subject = stamp([calls = std::make_shared<int>()] { return std::to_string(++*calls); });
  CHECK_THAT(report_of(subject), Contains("violates D8") || Contains("violates P3"));
  subject.digest = [](const StateMachine&) { return Bytes("the stamp is no part of the state"); };
  CHECK(passed(subject, 10).snapshots_installed > 0);
}

TEST_CASE("a durable machine that is given as a volatile one is refused", "[sim][stores]") {
  const sandbox::Folder folder({}, false, 1);
  Subject subject;
  subject.machine = [&] { return std::make_unique<Journal>(folder.path(), Bug::none); };
  subject.command = some_command;
  CHECK_THAT(report_of(subject), Contains("give it as Subject::durable_machine"));
}

TEST_CASE("a store is asked what sessions remember", "[sim][stores]") {
  CHECK_THAT(report_of(journal(Bug::cannot_remember)), Contains("nothing to remember"));
}

TEST_CASE("an apply that reads the date is found at the first seed", "[sim][stores]") {
  const auto day_by_chrono = [] {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return std::to_string(std::chrono::floor<std::chrono::days>(now).count());
  };
  const auto day_by_gettimeofday = [] {
    timeval now{};
    ::gettimeofday(&now, nullptr);
    return std::to_string(now.tv_sec / 86'400);
  };
  for (const Subject& subject : {stamp(year), stamp(day_by_chrono), stamp(day_by_gettimeofday),
                                 journal(Bug::stores_the_date)}) {
    CHECK_THAT(report_of(subject), Contains("seed 1 violates D8") &&
                                       Contains("apply() reads the wall clock") &&
                                       Contains("put the time into the command"));
  }
}

TEST_CASE("an apply may read the clock if it keeps nothing of it", "[sim][stores]") {
  CHECK(passed(stamp([] { return year().substr(0, 0); }), 3).operations_done > 0);
}

TEST_CASE("a store survives a full disk, or its mistake is found", "[sim][stores]") {
  const auto filling = [](Bug bug) {
    Subject subject = journal(bug);
    subject.fills_disk = true;
    return subject;
  };
  CHECK(passed(filling(Bug::none), 6).snapshots_installed > 0);
  for (const Bug bug : {Bug::ignores_full_disk, Bug::leaves_half_a_batch}) {
    CHECK_THAT(report_of(filling(bug)), Contains("violates S2") && Contains("on a full disk"));
  }
  CHECK_THAT(report_of(filling(Bug::forgets_staged)),
             Contains("violates S1") && Contains("only if all staged changes are kept"));
  CHECK_THAT(report_of(filling(Bug::syncs_staged)),
             Contains("violates S1") && Contains("on a full disk"));
}

TEST_CASE("a store that never returns storage_full is not synced within a transaction",
          "[sim][stores][reports]") {
  int unknown_commands = 0;
  Subject subject = journal(Bug::none);
  subject.durable_machine = [&](const std::string& folder) {
    return std::make_unique<Transactional>(folder, unknown_commands);
  };
  for (const std::string seed : {"1", "2", "3"}) {
    const std::string script = "seed " + seed +
                               "\nnodes 3\noperations 100\nfaults\n"
                               "0.500000 fill-machine 2 0 1500\n1.000000 snapshot 2 0 0\n"
                               "1.200000 squeeze-disk 2 0 800\n";
    const Summary summary = replay(script, {}, subject).value();
    for (const Summary::Violation& found : summary.violations) FAIL_CHECK(found.what);
  }
}

TEST_CASE("a trial on a full disk gives a store only the commands of its clients",
          "[sim][stores][reports]") {
  int unknown_commands = 0;
  Subject subject = journal(Bug::none);
  subject.durable_machine = [&](const std::string& folder) {
    return std::make_unique<Transactional>(folder, unknown_commands);
  };
  subject.fills_disk = true;
  passed(subject, 3);
  CHECK(unknown_commands == 0);
}

TEST_CASE("a bug that needs no full disk is not blamed on one", "[sim][stores][reports]") {
  Subject subject = journal(GENERATE(Bug::durable_too_early, Bug::no_sync_on_open));
  subject.fills_disk = true;
  int reports = 0;
  for (std::uint64_t seed = 1; seed <= 40 && reports < 3; ++seed) {
    for (const Summary::Violation& found : run(seed, small(), subject).violations) {
      ++reports;
      CHECK_THAT(found.explanation,
                 !Contains("full disk") && Contains("after the files are synced"));
    }
  }
  CHECK(reports > 0);
}

// With one node and no faults, only a trial on a full disk opens a second machine and applies to
// it.
TEST_CASE("a state that is only in memory is not blamed on a commit that is not atomic",
          "[sim][stores][reports]") {
  Subject subject = journal(Bug::none);
  subject.durable_machine = [](const std::string& in) { return std::make_unique<SeededOnce>(in); };
  subject.fills_disk = true;
  const Summary summary = run(1, {.nodes = 1, .operations = 200, .faults = {}}, subject);
  REQUIRE(summary.violations.size() == 1);
  CHECK_THAT(summary.violations.front().explanation,
             Contains("only in memory") && !Contains("atomic") && !Contains("full disk"));
}

TEST_CASE("a record that load_meta leaves out is not blamed on a sync", "[sim][stores][reports]") {
  CHECK_THAT(report_of(journal(Bug::hides_a_record)),
             Contains("load_meta() must return all") && !Contains("are synced"));
}

TEST_CASE("the report of a broken store has no list of faults", "[sim][stores][reports]") {
  const Subject subject = journal(Bug::durable_too_early);
  Summary summary;
  for (std::uint64_t seed = 1; seed <= 40 && summary.violations.empty(); ++seed) {
    summary = run(seed, small(), subject);
  }
  REQUIRE(summary.violations.size() == 1);
  const Summary::Violation& found = summary.violations.front();
  CHECK_THAT(sim::report_of(found, small(), subject),
             Contains("violates S2") && Catch::EndsWith(found.explanation));
}

TEST_CASE("an exception without an example is reported with its call", "[sim][stores][reports]") {
  struct Locked final : Journal {
    explicit Locked(std::string folder) : Journal(std::move(folder), Bug::none) {}
    void request_durable(Index upto) override {
      if (++requests > 1) throw std::runtime_error("the table is locked");
      Journal::request_durable(upto);
    }
    int requests = 0;
  };
  Subject subject = journal(Bug::none);
  subject.durable_machine = [](const std::string& in) { return std::make_unique<Locked>(in); };
  CHECK_THAT(report_of(subject),
             Contains("the table is locked") && Contains("while libraft called request_durable()"));
}

}  // namespace raft::sim
