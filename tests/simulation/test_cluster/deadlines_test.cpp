// Machines with deadlines, in a TestCluster and in the search: what they are told, and what the
// reports say about their mistakes.
#include <fcntl.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <stdexcept>

#include <libraft/bytes.hpp>
#include "tests/simulation/test_cluster/counter.hpp"

namespace cluster_test::deadlines {

using Catch::Contains;
using raft::sim::Subject;

enum class Flaw {
  none,
  has_no_deadlines,  ///< The earlier release.
  names_version_1,
  loads_no_index,
  hides_staged,
  throws,
  loses_count,
  never_rests,  ///< No mistake: the next deadline is always a millisecond away.
};

/// "a700" sets the key "a" for 700 ms.
struct Leases final : raft::MemoryMachine {
  explicit Leases(Flaw with, std::uint32_t since = 1) : flaw(with), since_version(since) {}

  std::string apply(const raft::AppliedEntry& entry) override {
    const int millis = std::stoi(std::string(entry.command.substr(1)));
    if (!ends.contains(entry.command[0])) ++count;
    ends[entry.command[0]] = entry.time.since_founding / 1ms + millis;
    index();
    return {};
  }
  std::optional<raft::Deadline> next_deadline() const override {
    if (!earliest || flaw == Flaw::has_no_deadlines) return std::nullopt;
    return raft::Deadline({*earliest * 1ms}, flaw == Flaw::names_version_1 ? 1 : since_version);
  }
  void on_time(const raft::AppliedEntry& entry) override {
    const std::int64_t now = entry.time.since_founding / 1ms;
    const auto erased = std::erase_if(ends, [now](const auto& key) { return key.second <= now; });
    if (flaw == Flaw::throws && erased > 0) throw std::runtime_error("cannot erase");
    if (flaw == Flaw::never_rests) ends['r'] = now + 1;
    if (flaw != Flaw::loses_count) count = ends.size();
    index();
  }
  std::string save() const override {
    std::ostringstream out;
    for (const auto& [key, end] : ends) out << key << end << ' ';
    return out.str();
  }
  void load(const std::string& saved) override {
    ends.clear();
    std::istringstream in(saved);
    for (char key = 0; in >> key;) in >> ends[key];
    count = ends.size();
    if (flaw != Flaw::loads_no_index) index();
  }
  void index() {
    earliest.reset();
    for (const auto& [key, end] : ends) earliest = std::min(end, earliest.value_or(end));
  }

  const Flaw flaw;
  const std::uint32_t since_version;
  std::map<char, std::int64_t> ends;
  std::optional<std::int64_t> earliest;
  std::size_t count = 0;
};

/// Replaces one file at each commit.
class StoredLeases final : public raft::DurableStateMachine {
 public:
  StoredLeases(std::string folder, Flaw flaw) : leases(flaw), folder_(std::move(folder)) {
    sync(folder_);
    std::ostringstream content;
    content << std::ifstream(folder_ + "/leases").rdbuf();
    const std::string bytes = content.str();
    if (bytes.empty()) return;
    raft::util::Reader in(bytes);
    applied_ = {in.u64()};
    leases.load(std::string(in.bytes()));
    while (!in.done()) {
      const std::string key(in.bytes());
      meta_[key] = in.bytes();
    }
    committed_ = leases.next_deadline();
  }

  std::string apply(const raft::AppliedEntry& entry) override { return leases.apply(entry); }
  std::optional<raft::Deadline> next_deadline() const override {
    return leases.flaw == Flaw::hides_staged ? committed_ : leases.next_deadline();
  }
  void on_time(const raft::AppliedEntry& entry) override { leases.on_time(entry); }
  std::unique_ptr<raft::SnapshotReader> capture() override { return leases.capture(); }
  raft::Result<void> commit(raft::Index applied, std::span<const raft::MetaRecord> meta) override {
    for (const auto& [key, value] : meta) {
      meta_.erase(key);
      if (value) meta_.emplace(key, *value);
    }
    std::string bytes;
    raft::util::Writer out(bytes);
    out.u64(applied.value);
    out.bytes(leases.save());
    for (const auto& [key, value] : meta_) {
      out.bytes(key);
      out.bytes(value);
    }
    if (!(std::ofstream(folder_ + "/new") << bytes << std::flush)) return Errc::storage_failed;
    sync(folder_ + "/new");
    std::filesystem::rename(folder_ + "/new", folder_ + "/leases");
    sync(folder_);
    applied_ = applied;
    committed_ = leases.next_deadline();
    return {};
  }
  raft::Result<void> restore(raft::SnapshotReader& snapshot, raft::Index applied,
                             std::span<const raft::MetaRecord> meta) override {
    leases.load(raft::read_all(snapshot).value());
    meta_.clear();
    return commit(applied, meta);
  }
  raft::Result<std::vector<raft::MetaRecord>> load_meta() override {
    std::vector<raft::MetaRecord> records;
    records.reserve(meta_.size());
    for (const auto& [key, value] : meta_) records.push_back({key, value});
    return records;
  }
  raft::Index durable_index() const override { return applied_; }
  bool has_prior_state() const override { return false; }
  void request_durable(raft::Index) override {}

  Leases leases;

 private:
  static void sync(const std::string& path) {
    const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (file < 0) throw std::runtime_error("cannot open " + path);
    ::fsync(file);
    ::close(file);
  }

  const std::string folder_;
  raft::Index applied_;
  std::map<std::string, std::string> meta_;
  std::optional<raft::Deadline> committed_;
};

Subject leases(Flaw flaw = Flaw::none, bool is_durable = false) {
  Subject subject;
  subject.command = [](const raft::sim::Draw& draw, std::uint64_t) {
    return "abc"[draw(0, 3)] + std::to_string(draw(10, 900));
  };
  if (is_durable) {
    subject.durable_machine = [=](const std::string& folder) {
      return std::make_unique<StoredLeases>(folder, flaw);
    };
    subject.fills_disk = true;
    return subject;
  }
  subject.machine = [=] { return std::make_unique<Leases>(flaw); };
  subject.check = [](const raft::StateMachine& machine) -> std::optional<std::string> {
    const auto& own = dynamic_cast<const Leases&>(machine);
    return own.count == own.ends.size() ? std::nullopt : std::optional("the count is wrong");
  };
  return subject;
}

Subject adopting(Flaw flaw = Flaw::none) {
  Subject subject = leases();
  subject.machine = [=] { return std::make_unique<Leases>(flaw, 2); };
  subject.earlier_machine = [] { return std::make_unique<Leases>(Flaw::has_no_deadlines); };
  subject.machine_version = 2;
  return subject;
}

std::size_t keys_on(TestCluster& cluster, NodeId id, bool is_durable = false) {
  return cluster.node(id).read([&] {
    return (is_durable ? cluster.machine<StoredLeases>(id).leases : cluster.machine<Leases>(id))
        .ends.size();
  });
}

/// The report of the first seed that fails; empty if all pass.
std::string search(const Subject& subject, std::uint64_t seeds,
                   const std::set<raft::sim::Fault>& faults = raft::sim::Options::every_fault()) {
  const raft::sim::Options options{.nodes = 3, .operations = 60, .faults = faults};
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const auto violations = raft::sim::run(seed, options, subject).violations;
    if (!violations.empty()) return raft::sim::report_of(violations.front(), options, subject);
  }
  return {};
}

TEST_CASE("keys expire in an idle cluster, with one entry each", "[deadlines]") {
  const bool is_durable = GENERATE(false, true);
  TestCluster cluster(leases(Flaw::none, is_durable), 1);
  cluster.run_for(2s);
  cluster.node({1}).execute("a1000");
  const raft::Index last = cluster.node({1}).propose("b5000").id.index;
  cluster.run_for(900ms);
  CHECK(keys_on(cluster, {2}, is_durable) == 2);
  cluster.run_for(200ms);
  CHECK(keys_on(cluster, {2}, is_durable) == 1);
  cluster.run_for(1min);
  CHECK(keys_on(cluster, {3}, is_durable) == 0);
  CHECK(cluster.node({3}).status().last_index.value == last.value + 2);
  cluster.finish();
}

TEST_CASE("the first read after an outage sees no key that has expired in it", "[deadlines]") {
  const bool is_durable = GENERATE(false, true);
  const bool is_pause = GENERATE(false, true);
  TestCluster cluster(leases(Flaw::none, is_durable), GENERATE(1U, 2U, 3U));
  cluster.node({1}).execute("a10000");
  cluster.node({1}).execute("b90000");
  cluster.run_for(2s);
  cluster.take_snapshot({2});
  for (const NodeId id : cluster.nodes()) is_pause ? cluster.pause(id) : cluster.cut_power(id);
  cluster.run_for(1min);
  for (const NodeId id : cluster.nodes()) is_pause ? cluster.resume(id) : cluster.restart(id);
  CHECK(keys_on(cluster, {cluster.draw(1, 4)}, is_durable) == 1);
  cluster.run_for(30s);
  CHECK(keys_on(cluster, {2}, is_durable) == 0);
  cluster.finish();
}

TEST_CASE("a running service adopts deadlines in a rolling upgrade", "[deadlines]") {
  const bool is_held = GENERATE(false, true);
  raft::sim::TestOptions options{.starts_earlier = true};
  if (is_held) options.group.hold_version = {raft::newest_library_version, 1};
  TestCluster cluster(adopting(), GENERATE(1U, 2U, 3U), options);
  cluster.node({1}).execute("a100");
  for (const NodeId id : cluster.nodes()) {
    cluster.run_for(3s);
    CHECK(keys_on(cluster, id) == 1);
    cluster.upgrade(id);
  }
  cluster.run_for(5s);
  CHECK(keys_on(cluster, {1}) == (is_held ? 1 : 0));
  cluster.finish();
}

TEST_CASE("correct machines with deadlines pass the search", "[deadlines][applications]") {
  CHECK(search(leases(), 3).empty());
  CHECK(search(leases(Flaw::none, true), 2).empty());
  CHECK(search(leases(Flaw::never_rests), 2).empty());
  CHECK(search(adopting(), 6, {raft::sim::Fault::upgrade, raft::sim::Fault::crash}).empty());
}

TEST_CASE("the search explains a mistake in on_time()", "[deadlines][applications]") {
  const auto example = Contains("Smallest example: 2 of");
  CHECK_THAT(search(leases(Flaw::loses_count), 1),
             example && Contains("  on_time()\n") &&
                 Contains("Likely cause: on_time() breaks your invariant"));
  CHECK_THAT(search(leases(Flaw::throws), 1), example &&
                                                  Contains("on_time() fails: cannot erase") &&
                                                  Contains("Likely cause: on_time() throws"));
}

TEST_CASE("the search explains a mistake in next_deadline()", "[deadlines][applications]") {
  CHECK_THAT(search(leases(Flaw::loads_no_index), 20),
             Contains("next_deadline() uses a field that load() does not rebuild"));
  CHECK_THAT(search(leases(Flaw::loads_no_index, true), 20), Contains("does not rebuild"));
  CHECK_THAT(search(leases(Flaw::hides_staged, true), 1), Contains("changes that are staged"));
  CHECK_THAT(search(adopting(Flaw::names_version_1), 40, {raft::sim::Fault::upgrade}),
             Contains("Give the Deadline the machine version of the new release"));
}

TEST_CASE("a TestCluster explains mistakes with deadlines", "[deadlines]") {
  const auto report = [](const Subject& subject, const std::string& command) {
    try {
      TestCluster cluster(subject, 1);
      cluster.node({1}).execute(command);
      cluster.run_for(2s);
      cluster.finish();
    } catch (const TestFailure& failure) {
      return std::string(failure.what());
    }
    return std::string();
  };
  CHECK_THAT(report(leases(Flaw::loses_count), "a100"),
             Contains("the count is wrong") && Contains(": on_time()\n"));
  CHECK_THAT(report(leases(Flaw::loads_no_index), "a90000"),
             Contains("names another deadline") && Contains("load() does not rebuild"));
  CHECK_THAT(report({.machine = adopting().machine}, "a100"),
             Contains("raise Subject::machine_version"));
}

}  // namespace cluster_test::deadlines
