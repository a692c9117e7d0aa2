// Eight mistakes of applications, outside their state machines. Random faults must find each within
// 200 seeds, and must let its correction pass. The hidden case "[thousand]" tries more seeds.
#include <catch2/catch.hpp>
#include <map>
#include <sstream>

#include "tests/simulation/test_cluster/counter.hpp"

namespace cluster_test::applications {
namespace {

enum class Version : std::uint8_t { buggy, correct };
using Application = void (*)(Version, std::uint64_t seed);

void expect(const TestCluster& cluster, bool is_so, const std::string& what) {
  if (!is_so) throw std::runtime_error(what + '\n' + cluster.story());
}

void run_under_faults(TestCluster& cluster, raft::Duration duration) {
  cluster.start_faults();
  cluster.run_for(duration);
  cluster.stop_faults();
  cluster.await_tasks();
}

/// Makes a call on one node after the other, until it succeeds.
void until_done(TestCluster& cluster, const std::function<void(NodeId)>& call) {
  while (error_of([&] { call({cluster.draw(1, 4)}); })) continue;
}

// --- a second attempt after unknown_outcome ---

void count_to_fifty(Version version, std::uint64_t seed) {
  TestCluster cluster(counter(), seed);
  cluster.spawn([&](Task& task) {
    for (std::uint64_t number = 1; number <= 50; ++number) {
      raft::ProposeOptions options(1s);
      if (version == Version::correct) options.session = {"client", number};
      until_done(cluster, [&](NodeId id) { cluster.node(id).propose("up", options); });
      task.sleep(100ms);
    }
  });
  run_under_faults(cluster, 10s);
  expect(cluster, cluster.node({1}).execute("up") == "51", "a command is applied twice");
  cluster.finish();
}

// --- a decision on a stale read ---

void take_only_what_is_there(Version version, std::uint64_t seed) {
  const auto level =
      version == Version::correct ? raft::ReadLevel::linearizable : raft::ReadLevel::stale;
  TestCluster cluster(counter(), seed);
  cluster.spawn([&](Task& task) {
    for (std::uint64_t number = 1; number <= 50; ++number) {
      long count = 0;
      until_done(cluster, [&](NodeId id) { count = count_on(cluster, id, level); });
      const raft::ProposeOptions options({"client", number}, 1s);
      const char* const command = count > 0 ? "down" : "up";
      until_done(cluster, [&](NodeId id) { cluster.node(id).propose(command, options); });
      task.sleep(100ms);
    }
  });
  run_under_faults(cluster, 10s);
  cluster.finish();
}

// --- a lease without fencing ---

/// Grants a lease of a second, and replies with its fencing token, or with nothing while it is
/// held.
struct Lease final : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry& entry) override {
    if (entry.time.since_founding.count() < ends) return "";
    ends = (entry.time.since_founding + 1s).count();
    return std::to_string(entry.index.value);
  }
  std::string save() const override { return std::to_string(ends); }
  void load(const std::string& saved) override { ends = std::stol(saved); }

  raft::Duration::rep ends = 0;
};

/// A service outside the cluster, which the lease protects.
struct Storage {
  bool admits(long token) {
    newest_token = std::max(newest_token, token);
    return !fences || token == newest_token;
  }

  bool fences = false;
  long newest_token = 0;
  long value = 0;
  long increments = 0;
};

void increment_under_a_lease(Task& task, Storage& storage) {
  const auto asked = task.now();
  const std::string reply = task.server().propose("acquire", raft::Duration(1s)).reply;
  if (reply.empty()) return;
  const long token = std::stol(reply);
  while (task.now() - asked < 800ms && storage.admits(token)) {
    const long value = storage.value;
    task.sleep(100ms);
    if (!storage.admits(token)) return;
    storage.value = value + 1;
    ++storage.increments;
  }
}

void share_a_storage(Version version, std::uint64_t seed) {
  Storage storage{.fences = version == Version::correct};
  TestCluster cluster({.machine = [] { return std::make_unique<Lease>(); }}, seed);
  cluster.spawn_at_each_start([&](Task& task) {
    while (true) {
      error_of([&] { increment_under_a_lease(task, storage); });
      task.sleep(200ms);
    }
  });
  run_under_faults(cluster, 10s);
  const long before = storage.increments;
  cluster.await([&] { return storage.increments > before; });
  expect(cluster, storage.value == storage.increments, "an increment is lost");
  cluster.finish();
}

// --- a leader's job without its term ---

/// Each command is the number of an invoice, and must be the next one.
struct Invoices final : Counter {
  std::string apply(const raft::AppliedEntry& entry) override {
    count = entry.command == std::to_string(count + 1) ? count + 1 : -1;
    return {};
  }
};

void write_invoices_while_leading(TestCluster& cluster, Task& task, Version version) {
  const raft::Term term = task.server().await_leadership();
  raft::ProposeOptions options({"job " + to_string(term) + " " + to_string(task.node()), 0});
  if (version == Version::correct) options.term = term;
  for (long last = cluster.machine<Invoices>(task.node()).count;; ++last) {
    task.sleep(200ms);
    ++options.session.sequence;
    task.server().propose(std::to_string(last + 1), options);
  }
}

void number_invoices(Version version, std::uint64_t seed) {
  raft::sim::Subject subject = counter();
  subject.machine = [] { return std::make_unique<Invoices>(); };
  TestCluster cluster(subject, seed);
  cluster.spawn_at_each_start([&](Task& task) {
    while (true) error_of([&] { write_invoices_while_leading(cluster, task, version); });
  });
  run_under_faults(cluster, 10s);
  const long before = cluster.machine<Invoices>({1}).count;
  cluster.await([&] { return cluster.machine<Invoices>({1}).count > before; });
  cluster.finish();
}

// --- a change feed that skips what is compacted ---

struct Feed {
  void read_on(TestCluster& cluster, NodeId id, Version version) {
    raft::Server& server = cluster.node(id);
    const auto error = error_of([&] {
      const raft::LogPage page = server.read_log(next, 1000, 1s);
      count += std::ssize(page.commands);
      next = page.next;
    });
    if (error != Errc::compacted) return;
    if (version == Version::buggy) {
      next = std::max(next, server.status().first_index);
      return;
    }
    server.read([&](raft::Index applied) {
      count = cluster.machine<Counter>(id).count;
      next = applied.next();
    });
  }

  raft::Index next{1};
  long count = 0;
};

void follow_the_changes(Version version, std::uint64_t seed) {
  Feed feed;
  TestCluster cluster(counter(), seed);
  cluster.spawn([&](Task& task) {
    for (std::uint64_t number = 1; number <= 50; ++number) {
      const raft::ProposeOptions options({"client", number}, 1s);
      until_done(cluster, [&](NodeId id) { cluster.node(id).propose("up", options); });
      task.sleep(100ms);
    }
  });
  cluster.spawn([&](Task&) {
    while (feed.count < 50 && cluster.elapsed() < 12s) {
      error_of([&] { feed.read_on(cluster, {1}, version); });
    }
  });
  run_under_faults(cluster, 10s);
  cluster.await_agreement();
  while (feed.next <= cluster.node({1}).status().applied) feed.read_on(cluster, {1}, version);
  expect(cluster, feed.count == 50, "the feed has another count");
  cluster.finish();
}

// --- a change feed that saves its cursor before it has delivered the commands ---

void deliver_the_changes(Version version, std::uint64_t seed) {
  std::map<NodeId, Feed> feeds;
  TestCluster cluster(counter(), seed);
  cluster.spawn_at_each_start([&](Task& task) {
    for (Feed& saved = feeds[task.node()];; task.sleep(100ms)) {
      Feed advanced = saved;
      error_of([&] { advanced.read_on(cluster, task.node(), Version::correct); });
      if (version == Version::buggy) saved.next = advanced.next;
      task.sleep(100ms);
      saved = advanced;
    }
  });
  cluster.spawn([&](Task& task) {
    for (; cluster.elapsed() < 10s; task.sleep(200ms)) {
      error_of([&] { cluster.node({cluster.draw(1, 4)}).propose("up", raft::Duration(1s)); });
    }
  });
  run_under_faults(cluster, 10s);
  for (const NodeId id : cluster.nodes()) {
    const raft::Applied last = cluster.node(id).propose("up", {{"test", id.value}, 1min});
    cluster.run_for(2s);
    expect(cluster, feeds[id].count >= std::stol(last.reply), "the feed has lost a command");
  }
  cluster.finish();
}

// --- a lease without a margin for the drift of clocks ---

void hold_a_lease_to_its_end(Version version, std::uint64_t seed) {
  const raft::Duration usable = version == Version::correct ? 850ms : 1s;
  Storage storage{.fences = true};
  TestCluster cluster({.machine = [] { return std::make_unique<Lease>(); }}, seed);
  for (const NodeId id : cluster.nodes()) {
    cluster.set_clock_rate(id, static_cast<double>(cluster.draw(950, 1051)) / 1000);
  }
  cluster.spawn_at_each_start([&](Task& task) {
    for (;; task.sleep(100ms)) {
      const auto asked = task.now();
      std::string token;
      error_of([&] { token = task.server().propose("acquire", raft::Duration(1s)).reply; });
      for (; !token.empty() && task.now() - asked < usable; task.sleep(20ms)) {
        if (!storage.admits(std::stol(token))) throw std::runtime_error("two nodes hold the lease");
      }
    }
  });
  run_under_faults(cluster, 10s);
  const long before = storage.newest_token;
  cluster.await([&] { return storage.newest_token > before; });
  cluster.finish();
}

// --- a new command before all nodes are upgraded ---

void send_a_new_command(Version version, std::uint64_t seed) {
  int resets = 0;
  TestCluster cluster(two_releases(), seed, {.starts_earlier = true});
  cluster.spawn_at_each_start([&](Task& task) {
    const bool is_new = cluster.machine<ResettableCounter>(task.node()).knows_reset;
    for (;; task.sleep(500ms)) {
      error_of([&] {
        task.server().execute("up");
        if (!is_new) return;
        task.server().execute_at_version(version == Version::correct ? 2 : 1, "reset");
        ++resets;
      });
    }
  });
  cluster.start_faults();
  for (const NodeId id : cluster.nodes()) {
    cluster.run_for(1ms * cluster.draw(0, 3000));
    cluster.upgrade(id);
  }
  cluster.stop_faults();
  cluster.await([&] { return resets > 0; });
  cluster.finish();
}

// --- the cases ---

struct Case {
  const char* name;
  Application run;
  const char* symptom;
};

const std::vector<Case> cases = {
    {"a second attempt without a session", count_to_fifty, "a command is applied twice"},
    {"a decision on a stale read", take_only_what_is_there, "the count is negative"},
    {"a lease without fencing", share_a_storage, "an increment is lost"},
    {"a leader's job without its term", number_invoices, "the count is negative"},
    {"a feed that skips what is compacted", follow_the_changes, "the feed has another count"},
    {"a feed that saves its cursor early", deliver_the_changes, "the feed has lost a command"},
    {"a lease without a margin", hold_a_lease_to_its_end, "two nodes hold the lease"},
    {"a new command before the upgrade ends", send_a_new_command, "known_commands"}};

/// Empty: all seeds pass.
std::string first_failure(const Case& tried, Version version, std::uint64_t seeds) {
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    try {
      tried.run(version, seed);
    } catch (const std::exception& error) {
      return "seed " + std::to_string(seed) + ": " + error.what();
    }
  }
  return {};
}

}  // namespace

TEST_CASE("random faults find a bug of an application, and pass its correction",
          "[test-cluster][applications]") {
  const Case tried = GENERATE(from_range(cases));
  INFO(tried.name);
  CHECK_THAT(first_failure(tried, Version::buggy, 200), Catch::Contains(tried.symptom));
  CHECK(first_failure(tried, Version::correct, 20) == "");
}

TEST_CASE("the corrected applications pass a thousand seeds", "[.][thousand]") {
  const Case tried = GENERATE(from_range(cases));
  INFO(tried.name);
  CHECK(first_failure(tried, Version::correct, 1000) == "");
}

}  // namespace cluster_test::applications
