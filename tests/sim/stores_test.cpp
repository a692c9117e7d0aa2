// A user's durable machine in the simulator: a correct one passes, and each planted bug is found
// and explained.
#include <fcntl.h>
#include <sys/time.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <chrono>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>

#include <libraft/bytes.hpp>
#include <libraft/sim.hpp>
#include "sandbox/folder.hpp"

namespace raft::sim {
namespace {

using Catch::Contains;

enum class Bug : std::uint8_t {
  none,
  two_writes,
  durable_too_early,
  restore_keeps_keys,
  restore_in_place,
  restore_without_folder_sync,
  restore_without_index,
  meta_not_erased,
  stores_the_date,
  does_not_reopen,
  salted_snapshots,
  cannot_remember,
};

Bytes year() {
  const std::time_t now = std::time(nullptr);
  std::tm date{};
  ::gmtime_r(&now, &date);
  return std::to_string(date.tm_year + 1900);
}

/// Keys and values in a file of batches. A start ignores a last batch that is cut short.
class Journal final : public DurableStateMachine {
 public:
  Journal(std::string folder, Bug bug) : folder_(std::move(folder)), bug_(bug) {
    std::ostringstream file;
    file << std::ifstream(path()).rdbuf();
    const Bytes all = file.str();
    if (bug_ == Bug::does_not_reopen && !all.empty()) throw std::runtime_error("it is locked");
    util::Reader batches(all);
    for (BytesView batch = batches.bytes(); batches.ok(); batch = batches.bytes()) take(batch);
    replace_file(true);
    if (rows_.contains("applied")) durable_ = applied_ = Index{std::stoull(rows_["applied"])};
  }

  /// "+key" adds one to a counter, and "-key" erases it.
  Bytes apply(const AppliedEntry& entry) override {
    const Bytes key = "data/" + Bytes(entry.command.substr(1));
    Bytes value = entry.command[0] == '+' ? rows_[key] + "i" : "";
    if (bug_ == Bug::stores_the_date && !value.empty()) value = year();
    set(key, value, staged_);
    return {};
  }
  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override {
    if (bug_ == Bug::two_writes) write(path(), O_APPEND, std::exchange(staged_, {}));
    set_meta(applied, meta, staged_);
    write(path(), O_APPEND, std::exchange(staged_, {}));
    if (bug_ == Bug::durable_too_early) durable_ = applied;
    return {};
  }
  Result<std::vector<MetaRecord>> load_meta() override {
    std::vector<MetaRecord> records;
    for (const auto& [key, value] : rows_) {
      if (key.starts_with("meta/")) records.push_back({key.substr(5), value});
    }
    return records;
  }
  Bytes reply_to_remember(const AppliedEntry&, BytesView reply) const override {
    if (bug_ == Bug::cannot_remember) throw std::runtime_error("nothing to remember");
    return Bytes(reply);
  }
  Index durable_index() const override { return durable_; }
  void request_durable(Index) override {
    sync(path());
    durable_ = applied_;
  }
  std::unique_ptr<SnapshotReader> capture() override {
    Bytes batch = batch_of("data/");
    if (bug_ == Bug::salted_snapshots) encode("folder", folder_, batch);
    return snapshot_of(batch);
  }
  Result<void> restore(SnapshotReader& snapshot, Index applied,
                       std::span<const MetaRecord> meta) override {
    const Bytes batch = read_all(snapshot).value();
    std::erase_if(rows_, [&](const auto& row) {
      return bug_ != Bug::restore_keeps_keys || !row.first.starts_with("data/");
    });
    take(batch);
    Bytes unused;
    set_meta(applied, meta, unused);
    if (bug_ == Bug::restore_in_place) {
      write(path(), O_TRUNC, batch_of(""));
      sync(path());
    } else {
      replace_file(bug_ != Bug::restore_without_folder_sync);
    }
    if (bug_ != Bug::restore_without_index) durable_ = applied;
    return {};
  }

  Bytes listing() const {
    Bytes text;
    for (const auto& [key, value] : rows_) {
      if (key.starts_with("data/")) text.append(key.substr(5)).append("=").append(value) += ' ';
    }
    return text;
  }

 private:
  std::string path() const { return folder_ + "/journal"; }

  static void encode(BytesView key, BytesView value, Bytes& batch) {
    util::Writer(batch).bytes(key);
    util::Writer(batch).bytes(value);
  }
  /// An empty value erases.
  void set(const Bytes& key, const Bytes& value, Bytes& batch) {
    rows_[key] = value;
    if (value.empty()) rows_.erase(key);
    encode(key, value, batch);
  }
  void set_meta(Index applied, std::span<const MetaRecord> meta, Bytes& batch) {
    for (const MetaRecord& record : meta) {
      if (!record.value && bug_ == Bug::meta_not_erased) continue;
      set("meta/" + record.key, record.value.value_or(""), batch);
    }
    set("applied", to_string(applied), batch);
    applied_ = applied;
  }
  void take(BytesView batch) {
    Bytes unused;
    for (util::Reader in(batch); in.remaining() > 0;) {
      const Bytes key(in.bytes());
      set(key, Bytes(in.bytes()), unused);
    }
  }
  Bytes batch_of(const std::string& prefix) const {
    Bytes batch;
    for (const auto& [key, value] : rows_) {
      if (key.starts_with(prefix)) encode(key, value, batch);
    }
    return batch;
  }

  static void write(const std::string& file, int mode, const Bytes& batch) {
    Bytes framed;
    util::Writer(framed).bytes(batch);
    const int descriptor = ::open(file.c_str(), O_WRONLY | O_CREAT | mode, 0600);
    const ssize_t written = ::write(descriptor, framed.data(), framed.size());
    ::close(descriptor);
    if (written != std::ssize(framed)) throw std::runtime_error("cannot write " + file);
  }
  static void sync(const std::string& file) {
    const int descriptor = ::open(file.c_str(), O_RDONLY);
    ::fsync(descriptor);
    ::close(descriptor);
  }
  void replace_file(bool syncs_folder) {
    write(path() + ".new", O_TRUNC, batch_of(""));
    sync(path() + ".new");
    std::filesystem::rename(path() + ".new", path());
    if (syncs_folder) sync(folder_);
  }

  const std::string folder_;
  const Bug bug_;
  std::map<Bytes, Bytes> rows_;
  Bytes staged_;
  Index applied_;
  Index durable_;
};

Bytes some_command(const Draw& draw, std::uint64_t) {
  const Bytes sign = draw(0, 3) == 0 ? "-" : "+";
  return sign + "key" + std::to_string(draw(0, 8));
}

Subject journal(Bug bug, bool has_digest = true) {
  Subject subject;
  subject.durable_machine = [bug](const std::string& folder) {
    return std::make_unique<Journal>(folder, bug);
  };
  subject.command = some_command;
  if (has_digest) {
    subject.digest = [](const StateMachine& machine) {
      return dynamic_cast<const Journal&>(machine).listing();
    };
  }
  return subject;
}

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

TEST_CASE("a restore that keeps old keys is found", "[sim][stores]") {
  CHECK_THAT(report_of(journal(Bug::restore_keeps_keys, GENERATE(true, false))),
             Contains("violates P3") && Contains("the snapshot: ") && Contains("key") &&
                 Contains("keeps something of the old state"));
}

TEST_CASE("a restore that a power cut can tear or undo is found", "[sim][stores]") {
  CHECK_THAT(report_of(journal(Bug::restore_in_place)),
             Contains("violates S2") && Contains("a power cut in the middle of restore()"));
  CHECK_THAT(report_of(journal(Bug::restore_without_folder_sync)),
             Contains("violates S2") && Contains("a power cut after restore()"));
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
  CHECK_THAT(report_of(journal(Bug::salted_snapshots, false)), Contains("give Subject::digest"));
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
                                       Contains("apply() has read the wall clock, last for the ") &&
                                       Contains("put the time into the command"));
  }
}

TEST_CASE("an apply may read the clock if it keeps nothing of it", "[sim][stores]") {
  CHECK(passed(stamp([] { return year().substr(0, 0); }), 3).operations_done > 0);
}

}  // namespace raft::sim
