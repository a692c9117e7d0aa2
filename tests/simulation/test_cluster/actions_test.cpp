// Each action of a test has its effect, and each wait ends when it says.
#include <fcntl.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>

#include <libraft/bytes.hpp>
#include "tests/simulation/test_cluster/counter.hpp"

namespace cluster_test::actions {
namespace {

/// Appends its whole state to a file at each commit, and by default syncs only when it is asked to.
class StoredCounter final : public raft::DurableStateMachine {
 public:
  enum class Syncs : std::uint8_t { when_asked, always, never };

  StoredCounter(const std::string& folder, Syncs syncs)
      : path_(folder + "/counter"), syncs_(syncs) {
    std::ostringstream content;
    content << std::ifstream(path_).rdbuf();
    const std::string bytes = content.str();
    const std::size_t whole = bytes.find_last_of('\n') + 1;
    std::istringstream lines(bytes.substr(0, std::min(whole, bytes.find('\0'))));
    std::size_t kept = 0;
    for (std::string line; std::getline(lines, line) && !lines.eof(); kept += line.size() + 1) {
      parse(line);
    }
    file_ = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0600);
    REQUIRE(::ftruncate(file_, static_cast<off_t>(kept)) == 0);
    sync();
    found = count;
  }
  ~StoredCounter() override { ::close(file_); }

  raft::Bytes apply(const raft::AppliedEntry&) override { return std::to_string(++count); }
  std::unique_ptr<raft::SnapshotReader> capture() override {
    return raft::snapshot_of(std::to_string(count));
  }
  raft::Result<void> commit(raft::Index applied, std::span<const raft::MetaRecord> meta) override {
    applied_ = applied;
    for (const auto& [key, value] : meta)
      value ? void(meta_[key] = *value) : void(meta_.erase(key));
    std::string line = std::to_string(applied.value) + " " + std::to_string(count);
    for (const auto& [key, value] : meta_) line += " " + spelled(key) + " " + spelled(value);
    line += '\n';
    REQUIRE(::write(file_, line.data(), line.size()) == static_cast<ssize_t>(line.size()));
    if (syncs_ != Syncs::when_asked) sync();
    return {};
  }
  raft::Result<std::vector<raft::MetaRecord>> load_meta() override {
    std::vector<raft::MetaRecord> records;
    records.reserve(meta_.size());
    for (const auto& [key, value] : meta_) records.push_back({key, value});
    return records;
  }
  raft::Index durable_index() const override { return durable_; }
  bool has_prior_state() const override { return false; }
  void request_durable(raft::Index) override { sync(); }
  raft::Result<void> restore(raft::SnapshotReader& snapshot, raft::Index applied,
                             std::span<const raft::MetaRecord> meta) override {
    count = std::stol(raft::read_all(snapshot).value());
    meta_.clear();
    commit(applied, meta).value();
    sync();
    return {};
  }

  long count = 0;
  long found = 0;  ///< The count in the file when it was opened.

 private:
  static std::string spelled(const raft::Bytes& bytes) {
    std::string text = "x";
    for (const char c : bytes) {
      const auto byte = static_cast<unsigned char>(c);
      text += {static_cast<char>('a' + byte / 16), static_cast<char>('a' + byte % 16)};
    }
    return text;
  }
  static raft::Bytes unspelled(const std::string& text) {
    raft::Bytes bytes;
    for (std::size_t at = 1; at < text.size(); at += 2) {
      bytes += static_cast<char>((text[at] - 'a') * 16 + text[at + 1] - 'a');
    }
    return bytes;
  }
  void parse(const std::string& line) {
    std::istringstream words(line);
    words >> applied_.value >> count;
    meta_.clear();
    for (std::string key, value; words >> key >> value;) meta_[unspelled(key)] = unspelled(value);
  }
  void sync() {
    if (syncs_ != Syncs::never) ::fsync(file_);
    durable_ = applied_;
  }

  std::string path_;
  Syncs syncs_;
  int file_ = -1;
  raft::Index applied_;
  raft::Index durable_;
  std::map<raft::Bytes, raft::Bytes> meta_;
};

raft::sim::Subject stored_counter(StoredCounter::Syncs syncs = StoredCounter::Syncs::when_asked) {
  raft::sim::Subject subject;
  subject.durable_machine = [syncs](const std::string& folder) {
    return std::make_unique<StoredCounter>(folder, syncs);
  };
  return subject;
}

}  // namespace

TEST_CASE("a leader that is cut off cannot commit, and the majority goes on", "[test-cluster]") {
  TestCluster cluster(counter(), GENERATE(range(1U, 4U)));
  const NodeId old = cluster.await_leader();
  cluster.isolate(old);
  CHECK(error_of([&] { cluster.node(old).execute("up"); }) == Errc::unknown_outcome);
  CHECK(cluster.node(cluster.await_leader()).execute("up") == "1");
  cluster.heal();
  cluster.await_agreement();
  CHECK(cluster.machine<Counter>(old).count == 1);
}

TEST_CASE("await_leader passes over a leader that only believes to lead", "[test-cluster]") {
  TestCluster cluster(counter(), 1, {.nodes = 5});
  const NodeId old = cluster.await_leader();
  const std::vector<NodeId> others = cluster.others(old);
  SECTION("on the smaller side") { cluster.partition({old, others[0]}); }
  SECTION("that is paused") { cluster.pause(old); }
  SECTION("that nothing reaches") {
    for (const NodeId id : others) cluster.cut_link(id, old);
  }
  const NodeId next = cluster.await_leader();
  CHECK(next != old);
  CHECK(cluster.node(next).execute("up") == "1");
}

TEST_CASE("two named sides still reach the nodes between them", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  const NodeId leader = cluster.await_leader();
  const std::vector<NodeId> others = cluster.others(leader);
  cluster.partition({leader}, {others[0]});
  cluster.node(leader).execute("up");
  cluster.run_for(200ms);
  CHECK(cluster.machine<Counter>(others[0]).count == 0);
  CHECK(cluster.machine<Counter>(others[1]).count == 1);
}

TEST_CASE("a cut link passes the other direction", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  const NodeId leader = cluster.await_leader();
  const NodeId mute = cluster.others(leader)[0];
  cluster.cut_link(mute, leader);
  const raft::Index written = cluster.node(leader).propose("up").id.index;
  cluster.await([&] { return cluster.node(mute).status().last_index == written; }, 1s);
  CHECK(error_of([&] { count_on(cluster, mute); }) == Errc::timed_out);
}

TEST_CASE("a delayed link slows the calls that need it, until it heals", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  const NodeId leader = cluster.await_leader();
  const auto time_of_a_write = [&] {
    const raft::Duration before = cluster.elapsed();
    cluster.node(leader).execute("up");
    return cluster.elapsed() - before;
  };
  for (const NodeId id : cluster.others(leader)) cluster.delay_link(leader, id, 100ms);
  CHECK(time_of_a_write() >= 100ms);
  cluster.heal();
  cluster.run_for(1s);
  CHECK(time_of_a_write() < 50ms);
}

TEST_CASE("a node that is down refuses calls, and returns with what it has missed",
          "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  const NodeId old = cluster.await_leader();
  raft::Server& server = cluster.node(old);
  server.execute("up");
  SECTION("killed") { cluster.kill(old); }
  SECTION("without power") { cluster.cut_power(old); }
  CHECK_FALSE(cluster.is_up(old));
  CHECK(error_of([&] { server.execute("up"); }) == Errc::stopped);
  CHECK(server.status().failure->code == Errc::stopped);
  cluster.node(cluster.await_leader()).execute("up");
  cluster.await_agreement();
  cluster.restart(old);
  CHECK(server.execute("up") == "3");
}

TEST_CASE("a running leader that restarts hands its leadership over first", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  const NodeId old = cluster.await_leader();
  const raft::Duration before = cluster.elapsed();
  cluster.restart(old);
  CHECK(cluster.await_leader() != old);
  CHECK(cluster.elapsed() - before < raft::Timing{}.election_timeout);
  CHECK(cluster.node(old).execute("up") == "1");
}

TEST_CASE("a paused node answers nothing, and its clock goes on", "[test-cluster]") {
  TestCluster cluster(counter(), 1, {.patience = 2s});
  const NodeId old = cluster.await_leader();
  cluster.pause(old);
  CHECK(error_of([&] { cluster.node(old).execute("up"); }) == Errc::unknown_outcome);
  CHECK(error_of([&] { count_on(cluster, old, raft::ReadLevel::stale); }) == Errc::timed_out);
  CHECK(cluster.node(old).status().role == raft::RoleNow::leader);
  cluster.resume(old);
  cluster.await_agreement();
  CHECK(cluster.node(old).status().role == raft::RoleNow::follower);
}

TEST_CASE("a kill keeps a store's unsynced data, and a power cut may take it", "[test-cluster]") {
  bool has_lost = false;
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    TestCluster cluster(stored_counter(), seed);
    const auto write_five = [&] {
      for (int count = 0; count < 5; ++count) cluster.node({1}).execute("up");
      cluster.await_agreement();
    };
    write_five();
    cluster.kill({1});
    cluster.restart({1});
    CHECK(cluster.machine<StoredCounter>({1}).found == 5);
    write_five();
    cluster.cut_power();
    for (const NodeId id : cluster.nodes()) cluster.restart(id);
    has_lost = has_lost || cluster.machine<StoredCounter>({2}).found < 10;
    CHECK(cluster.node({2}).execute("up") == "11");
  }
  CHECK(has_lost);
}

TEST_CASE("a new node joins by itself or is added, and gets a snapshot", "[test-cluster]") {
  raft::sim::TestOptions options;
  options.group.retention = {.snapshot_log_entries = 5, .trailing_entries = 0};
  TestCluster cluster(GENERATE(counter(), stored_counter()), 1, options);
  for (int count = 0; count < 30; ++count) cluster.node({1}).execute("up");
  cluster.run_for(5s);
  const NodeId joiner = cluster.add_node();
  const NodeId added = cluster.add_node(raft::wait_to_be_added());
  cluster.await_agreement();
  CHECK(cluster.node(joiner).status().counters.snapshots_installed == 1);
  CHECK(cluster.node({1}).status().membership.membership->voters().size() == 4);
  cluster.node({2}).add_member(added.value, cluster.node(added).address());
  CHECK(cluster.node(added).execute("up") == "31");
}

TEST_CASE("a log is whole until the test takes a snapshot, which a node behind it then needs",
          "[test-cluster]") {
  TestCluster cluster(
      GENERATE(counter(), stored_counter(), stored_counter(StoredCounter::Syncs::always)), 1);
  for (int count = 0; count < 5; ++count) cluster.node({1}).execute("up");
  cluster.restart({1});
  cluster.kill({3});
  const raft::Index last = cluster.node({1}).propose("up").id.index;
  cluster.run_for(1s);
  CHECK(cluster.node({1}).read_log({1}).commands.size() == 6);
  for (const NodeId id : cluster.others({3})) {
    cluster.take_snapshot(id);
    CHECK(error_of([&] { cluster.node(id).read_log(last); }) == Errc::compacted);
  }
  cluster.restart({3});
  cluster.await_agreement();
  CHECK(cluster.node({3}).status().counters.snapshots_installed == 1);
  cluster.restart({2});
  CHECK(cluster.node({2}).execute("up") == "7");
  cluster.finish();
}

TEST_CASE("a snapshot keeps the entries that the test's retention asks for", "[test-cluster]") {
  raft::sim::TestOptions options;
  options.group.retention.trailing_entries = 3;
  TestCluster cluster(counter(), 1, options);
  for (int count = 0; count < 10; ++count) cluster.node({1}).execute("up");
  cluster.await_agreement();
  cluster.take_snapshot({1});
  CHECK(cluster.node({1}).read_log(cluster.node({1}).status().first_index).commands.size() == 3);
}

TEST_CASE("a snapshot waits for a node that has just started", "[test-cluster]") {
  TestCluster cluster(GENERATE(counter(), stored_counter()), 1);
  cluster.node({2}).execute("up");
  cluster.restart({2});
  SECTION("until the log is compacted") {
    for (const NodeId id : {NodeId{2}, cluster.add_node()}) {
      cluster.take_snapshot(id);
      CHECK(error_of([&] { cluster.node(id).read_log({1}); }) == Errc::compacted);
    }
  }
  SECTION("until the node goes down") {
    cluster.spawn([&](Task&) { cluster.kill({2}); });
    cluster.take_snapshot({2});
    CHECK_FALSE(cluster.is_up({2}));
  }
  cluster.finish();
}

TEST_CASE("a store works under random faults", "[test-cluster]") {
  TestCluster cluster(
      stored_counter(GENERATE(StoredCounter::Syncs::when_asked, StoredCounter::Syncs::always)),
      GENERATE(range(1U, 4U)));
  cluster.start_faults();
  for (int count = 0; count < 30; ++count, cluster.run_for(200ms)) {
    error_of([&] { cluster.node({cluster.draw(1, 4)}).propose("up", raft::Duration(500ms)); });
  }
  cluster.stop_faults();
  cluster.await_agreement();
  CHECK(cluster.machine<StoredCounter>({1}).count > 0);
  cluster.finish();
}

TEST_CASE("the report of a store that never syncs says so", "[test-cluster]") {
  const auto test = [] {
    TestCluster cluster(stored_counter(StoredCounter::Syncs::never), 1);
    for (int round = 0; round < 20; ++round) {
      cluster.node({1}).execute("up");
      cluster.cut_power();
      for (const NodeId id : cluster.nodes()) cluster.restart(id);
    }
  };
  CHECK_THROWS_WITH(test(), Catch::Contains("the file counter") &&
                                Catch::Contains("only after the files are synced"));
}

TEST_CASE("a new node does not reach an isolated one", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  const NodeId old = cluster.await_leader();
  cluster.isolate(old);
  const NodeId added = cluster.add_node();
  cluster.run_for(10s);
  cluster.node(added).transfer_leadership(added.value);
  cluster.node(added).execute("up");
  cluster.run_for(5s);
  CHECK(cluster.machine<Counter>(old).count == 0);
}

TEST_CASE("a removed node is not waited for, even after a restart", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  const NodeId removed = cluster.await_leader();
  cluster.node(cluster.others(removed)[0]).remove_member(removed.value);
  cluster.await_agreement();
  cluster.run_for(1s);
  CHECK(error_of([&] { cluster.node(removed).execute("up"); }) == Errc::removed);
  cluster.restart(removed);
  cluster.await_agreement();
  CHECK(error_of([&] { cluster.node(removed).execute("up"); }));
  CHECK(cluster.node(cluster.await_leader()).execute("up") == "1");
}

TEST_CASE("the nodes run with the test's options", "[test-cluster]") {
  raft::sim::TestOptions options{.nodes = 1};
  options.group.machine_version = 3;
  options.group.hold_version = raft::ClusterVersion{raft::newest_library_version, 2};
  options.group.limits.command_bytes_max = 10;
  TestCluster cluster(counter(), 1, options);
  raft::Server& server = cluster.node({1});
  CHECK(server.execute_at_version(2, "up") == "1");
  CHECK(error_of([&] { server.execute_at_version(3, "up"); }) == Errc::version_too_old);
  CHECK(error_of([&] { server.execute("more than ten bytes"); }) == Errc::too_large);
}

TEST_CASE("a repeated request gets the reply that its machine remembers", "[test-cluster]") {
  struct Forgetful final : Counter {
    raft::Bytes reply_to_remember(const raft::AppliedEntry&, raft::BytesView) const override {
      return "done";
    }
  };
  TestCluster cluster({.machine = [] { return std::make_unique<Forgetful>(); }}, 1);
  CHECK(cluster.node({1}).propose("up", raft::Session("client", 1)).reply == "1");
  CHECK(cluster.node({2}).propose("up", raft::Session("client", 1)).reply == "done");
}

TEST_CASE("random faults strike, stop, and undo none of the test's", "[test-cluster]") {
  std::ostringstream trace;
  TestCluster cluster(counter(), GENERATE(range(1U, 4U)), {.nodes = 7, .trace = &trace});
  cluster.start_faults();
  cluster.run_for(10s);
  cluster.kill({1});
  cluster.pause({2});
  cluster.isolate({3});
  cluster.run_for(40s);
  cluster.stop_faults();
  for (const char* fault :
       {"kill", "power cut", "pause", "partition", "slow disk", "bad network"}) {
    CHECK_THAT(trace.str(), Catch::Contains(std::string("nemesis ") + fault));
  }
  trace.str("");
  CHECK(cluster.node(cluster.await_leader()).execute("up") == "1");
  cluster.run_for(15s);
  CHECK_THAT(trace.str(), !Catch::Contains("nemesis"));
  CHECK_FALSE(cluster.is_up({1}));
  for (const NodeId id : cluster.others({1})) {
    CHECK(cluster.machine<Counter>(id).count == (id.value <= 3 ? 0 : 1));
  }
}

TEST_CASE("only the chosen kinds of random faults strike", "[test-cluster]") {
  std::ostringstream trace;
  TestCluster cluster(counter(), 1, {.trace = &trace});
  cluster.start_faults({.network = false, .crashes = false, .slow_disks = false});
  cluster.run_for(20s);
  std::istringstream lines(trace.str());
  int faults = 0;
  for (std::string line; std::getline(lines, line);) {
    if (line.find("nemesis") == std::string::npos) continue;
    ++faults;
    CHECK((line.ends_with("pause") || line.ends_with("resume")));
  }
  CHECK(faults > 10);
}

}  // namespace cluster_test::actions
