// A user of what the library stores from release b8cf9d4 on: versions and erased groups.
//
//   groups_user write FOLDER PORT   stores a cluster; built with a release, it makes its fixture
//   groups_user check FOLDER PORT   starts that cluster, and fails unless it behaves as written
//
// Node N listens on PORT + N, and all three nodes vote in all groups. Group 0 has entries of two
// versions of its machine, and prefers node 1. The last entry of group 1 is only on node 1: node 2
// has acknowledged it and then erased its replica. All nodes have erased group 2.
#include <array>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_future.hpp>
#include <iostream>
#include <libraft/raft.hpp>
#include <thread>

namespace {

namespace asio = boost::asio;
using namespace std::chrono_literals;
using asio::use_future;

constexpr raft::GroupId versioned{0};
constexpr raft::GroupId half_erased{1};
constexpr raft::GroupId dropped{2};
constexpr auto election_timeout = 300ms;

void expect(bool holds, const std::string& what) {
  if (!holds) throw std::runtime_error(what);
}

void wait(std::chrono::milliseconds time) {
  asio::io_context context;
  asio::steady_timer(context, time).wait();
}

void wait_until(const std::string& what, const std::function<bool()>& holds) {
  const auto until = std::chrono::steady_clock::now() + 120s;
  for (; !holds(); wait(10ms)) {
    expect(std::chrono::steady_clock::now() < until, "not in time: " + what);
  }
}

/// Keeps all commands with their versions. A session remembers another reply than the first one.
struct Journal final : raft::MemoryMachine {
  raft::Bytes apply(const raft::AppliedEntry& entry) override {
    text.append(entry.command).append("@" + std::to_string(entry.version.machine) + ";");
    return text;
  }
  raft::Bytes reply_to_remember(const raft::AppliedEntry& entry, raft::BytesView) const override {
    return raft::Bytes("remembered ").append(entry.command);
  }
  raft::Bytes save() const override { return text; }
  void load(const raft::Bytes& saved) override { text = saved; }

  raft::Bytes text;
};

struct Place {
  std::string address(std::uint64_t node) const {
    return "127.0.0.1:" + std::to_string(port + node);
  }

  std::string folder;
  std::uint64_t port = 0;
};

class Process {
 public:
  Process(const Place& place, std::uint64_t id) {
    raft::NodeOptions options;
    options.id = {id};
    options.data_dir = place.folder + "/node-" + std::to_string(id);
    options.listen = place.address(id);
    node = raft::Node::open(context_, options).value();
    thread_ = std::jthread([this, work = asio::make_work_guard(context_)] { context_.run(); });
  }
  ~Process() {
    context_.stop();
    thread_.join();
    node.reset();
  }

  raft::Result<raft::Group*> start(raft::GroupId id, const raft::Founding& founding = {},
                                   std::uint32_t machine_version = 2) {
    raft::GroupOptions options;
    options.group = id;
    options.founding = founding;
    options.machine_version = machine_version;
    options.timing.election_timeout = election_timeout;
    options.priority = id == versioned && node->identity().id == raft::NodeId{1} ? 2 : 1;
    journals_.at(id.value).text.clear();
    return node->start_group(options, journals_.at(id.value));
  }
  void stop(raft::GroupId id) const { node->async_stop_group(id, 1s, use_future).get(); }
  void erase(raft::GroupId id) const {
    stop(id);
    node->erase_group(id).value();
  }
  raft::Status status(raft::GroupId id) const { return node->group(id)->status(); }

  /// The command is also the name of its session.
  raft::Bytes propose(raft::GroupId id, const raft::Bytes& command) const {
    const raft::ProposeOptions once({command, 1}, 120s);
    return node->group(id)->async_propose(command, once, use_future).get().reply;
  }
  void expect_journal(raft::GroupId id, const raft::Bytes& wanted) const {
    const auto copy = [&] { return journals_.at(id.value).text; };
    const raft::Bytes text =
        node->group(id)->async_read(raft::ReadLevel::linearizable, 120s, copy, use_future).get();
    expect(text == wanted, node->address() + " has " + text);
  }

  std::unique_ptr<raft::Node> node;

 private:
  asio::io_context context_{1};
  std::array<Journal, 3> journals_;
  std::jthread thread_;
};

void write_cluster(const Place& place) {
  std::array<Process, 3> all{{{place, 1}, {place, 2}, {place, 3}}};
  Process& one = all[0];
  Process& two = all[1];
  Process& three = all[2];
  raft::Founding founding;
  for (const std::uint64_t id : {1U, 2U, 3U}) {
    founding.initial_members.push_back({raft::NodeId{id}, place.address(id)});
  }
  for (const raft::GroupId id : {versioned, half_erased, dropped}) {
    for (Process& process : all) process.start(id, founding, 1).value();
    one.propose(id, "first");
    for (const Process& process : all) process.expect_journal(id, "first@1;");
  }
  for (Process& process : all) {
    process.stop(versioned);
    process.start(versioned).value();
  }
  wait_until("version 2", [&] { return one.status(versioned).version.machine == 2; });
  one.propose(versioned, "second");

  three.stop(half_erased);
  one.propose(half_erased, "second");
  two.expect_journal(half_erased, "first@1;second@1;");
  one.stop(half_erased);
  two.erase(half_erased);
  for (const Process& process : all) process.erase(dropped);
}

// Without its tombstone, node 2 would elect node 3, which lacks a committed entry.
void expect_no_election(const Process& two, const Process& three) {
  wait(5 * election_timeout);
  for (const Process* process : {&two, &three}) {
    expect(!process->status(half_erased).leader, "an erased replica has elected a stale one");
  }
}

void check_cluster(const Place& place) {
  std::array<Process, 3> all{{{place, 1}, {place, 2}, {place, 3}}};
  Process& one = all[0];
  Process& two = all[1];
  Process& three = all[2];
  raft::Founding anew;
  anew.bootstrap = true;
  for (Process& process : all) {
    std::vector<raft::GroupId> stored{versioned, half_erased};
    if (&process == &two) stored.pop_back();
    expect(process.node->stored_groups().value() == stored, "other groups are stored");
    const auto started = process.start(dropped, anew);
    expect(!started && started.code() == raft::Errc::conflict, "a tombstone is lost");
  }

  raft::Founding waits;
  waits.wait_to_be_added = true;
  for (Process* process : {&two, &three}) {
    process->start(versioned).value();
    process->start(half_erased, waits, 1).value();
  }
  expect_no_election(two, three);
  one.start(versioned).value();
  one.start(half_erased, {}, 1).value();
  for (const Process& process : all) {
    for (const raft::GroupId id : {versioned, half_erased}) {
      const raft::Bytes reply = process.propose(id, "second");
      expect(reply == "remembered second", "a repeated command is answered " + reply);
    }
    process.expect_journal(versioned, "first@1;second@2;");
    process.expect_journal(half_erased, "first@1;second@1;");
  }
  wait_until("node 1 leads", [&] { return one.status(versioned).role == raft::RoleNow::leader; });
}

}  // namespace

int main(int argc, char** argv) try {
  const std::string command = argc == 4 ? argv[1] : "";
  expect(command == "write" || command == "check", "usage: groups_user write|check FOLDER PORT");
  (command == "write" ? write_cluster : check_cluster)({argv[2], std::stoul(argv[3])});
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
