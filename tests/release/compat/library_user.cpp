// A user of the library alone, written against what all releases offer.
//
//   library_user write FOLDER PORT   stores a cluster; built with a release, it makes its fixture
//   library_user check FOLDER PORT   starts that cluster, and fails unless all of it is there
//   library_user show FOLDER PORT    starts node 2 alone, and prints what it holds
//
// Node N listens on PORT + N. Group 0 has a volatile machine with a snapshot, group 1 a durable
// one, group 2 a volatile one with all of its log. Nodes 1 and 2 vote. Node 3 is a learner of the
// first two groups, and has installed their snapshots and no entry. Node 4 has begun to join.
#include <algorithm>
#include <array>
#include <atomic>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_future.hpp>
#include <filesystem>
#include <fstream>
#include <iomanip>
#include <iostream>
#include <libraft/raft.hpp>
#include <map>
#include <thread>

namespace {

namespace asio = boost::asio;
using namespace std::chrono_literals;
using raft::Bytes;
using raft::Result;

constexpr std::uint64_t commands_in_snapshot = 10;
constexpr std::uint64_t commands_stored = 15;

void expect(bool holds, const std::string& what) {
  if (!holds) throw std::runtime_error(what);
}

template <class T>
T value_of(Result<T> result) {
  if (!result) throw std::runtime_error(result.error().detail);
  return *std::move(result);
}

/// Whether the error is about time or an election. aa8bf2e does not wait for a leader.
bool is_transient(const boost::system::error_code& error) {
  using enum raft::Errc;
  return std::ranges::any_of(
      std::array{not_leader, no_leader, transferring, dropped, unknown_outcome, timed_out},
      [&](raft::Errc code) { return error == code; });
}

/// A request that fails for a transient reason counts as false.
void wait_until(const std::string& what, const std::function<bool()>& holds) {
  asio::io_context context;
  std::string error;
  for (const auto until = std::chrono::steady_clock::now() + 120s;
       std::chrono::steady_clock::now() < until; asio::steady_timer(context, 10ms).wait()) {
    try {
      if (holds()) return;
    } catch (const boost::system::system_error& failure) {
      if (!is_transient(failure.code())) throw;
      error = failure.what();
    }
  }
  throw std::runtime_error("not in time: " + what + " " + error);
}

struct Copy final : raft::SnapshotReader {
  explicit Copy(Bytes bytes) : rest(std::move(bytes)) {}
  Result<Bytes> read(std::size_t) override { return std::exchange(rest, {}); }
  Bytes rest;
};

/// Keeps all commands, and answers how long that text is.
template <class Machine>
struct Journal : Machine {
  Bytes apply(const raft::AppliedEntry& entry) override {
    return std::to_string(text.append(entry.command).size());
  }
  std::unique_ptr<raft::SnapshotReader> capture() override { return std::make_unique<Copy>(text); }
  Result<void> read_text(raft::SnapshotReader& snapshot) {
    text.clear();
    auto part = snapshot.read(64);
    for (; part && !part->empty(); part = snapshot.read(64)) text += *part;
    return part ? Result<void>() : part.error();
  }
  Bytes text;
};

struct VolatileJournal final : Journal<raft::StateMachine> {
  Result<void> restore(raft::SnapshotReader& snapshot) override { return read_text(snapshot); }
};

class DurableJournal final : public Journal<raft::DurableStateMachine> {
 public:
  explicit DurableJournal(std::string path) : path_(std::move(path)) {
    std::ifstream in(path_, std::ios::binary);
    std::uint64_t applied = 0;
    in >> applied >> std::quoted(text);
    applied_ = applied;
    for (Bytes key, value; in >> std::quoted(key) >> std::quoted(value);) meta_[key] = value;
  }

  Result<void> commit(raft::Index applied, std::span<const raft::MetaRecord> meta) override {
    for (const raft::MetaRecord& record : meta) {
      meta_.erase(record.key);
      if (record.value) meta_[record.key] = *record.value;
    }
    std::ofstream out(path_ + ".tmp", std::ios::binary);
    out << applied.value << ' ' << std::quoted(text);
    for (const auto& [key, value] : meta_) out << std::quoted(key) << std::quoted(value);
    out.close();
    std::filesystem::rename(path_ + ".tmp", path_);
    applied_ = applied.value;
    return {};
  }
  Result<void> restore(raft::SnapshotReader& snapshot, raft::Index applied,
                       std::span<const raft::MetaRecord> meta) override {
    meta_.clear();
    const Result<void> read = read_text(snapshot);
    return read ? commit(applied, meta) : read;
  }
  Result<std::vector<raft::MetaRecord>> load_meta() override {
    std::vector<raft::MetaRecord> records;
    records.reserve(meta_.size());
    for (const auto& [key, value] : meta_) records.push_back({key, value});
    return records;
  }
  raft::Index durable_index() const override { return {applied_.load()}; }
  bool has_prior_state() const override { return false; }
  void request_durable(raft::Index) override {}

 private:
  using raft::DurableStateMachine::restore;

  const std::string path_;
  std::map<Bytes, Bytes> meta_;
  std::atomic<std::uint64_t> applied_;
};

/// c412ef1 takes only a context, aa8bf2e only an executor.
template <class Context>
auto open_node(Context& context, const raft::NodeOptions& options) {
  if constexpr (requires { raft::Node::open(context, options); }) {
    return raft::Node::open(context, options);
  } else {
    return raft::Node::open(context.get_executor(), options);
  }
}

struct Place {
  std::string address(std::uint64_t node) const {
    return "127.0.0.1:" + std::to_string(port + node);
  }
  std::string data(std::uint64_t node) const { return folder + "/node-" + std::to_string(node); }

  std::string folder;
  std::uint64_t port = 0;
};

Bytes command(std::size_t group, std::uint64_t number) {
  return std::to_string(group) + ":" + std::to_string(number) + ";";
}

Bytes journal(std::size_t group, std::uint64_t commands) {
  Bytes text;
  for (std::uint64_t number = 1; number <= commands; ++number) text += command(group, number);
  return text;
}

/// A running node. It ends without handing over leadership, which would add entries.
class Process {
 public:
  Process(const Place& place, std::uint64_t id, const raft::Founding& founding = {})
      : durable_(place.data(id) + "/journal") {
    raft::NodeOptions options;
    options.id = {id};
    options.data_dir = place.data(id);
    options.listen = place.address(id);
    node = value_of(open_node(context_, options));
    const std::array<raft::StateMachine*, 3> machines{&first_, &durable_, &last_};
    for (std::size_t group = 0; group < (id == 3 ? 2 : 3); ++group) {
      raft::GroupOptions settings;
      settings.group = {group};
      settings.founding = founding;
      settings.timing.election_timeout = 1s;
      settings.retention.trailing_entries = 0;
      groups.push_back(value_of(node->start_group(settings, *machines.at(group))));
    }
    thread_ = std::jthread([this, work = asio::make_work_guard(context_)] { context_.run(); });
  }
  ~Process() {
    context_.stop();
    thread_.join();
    node.reset();
  }

  /// Also the second time it must be answered as the first time.
  void propose(std::size_t group, std::uint64_t number) {
    raft::ProposeOptions once;
    once.session = {"client", number};
    Bytes reply;
    wait_until("a proposal", [&] {
      reply =
          groups[group]->async_propose(command(group, number), once, asio::use_future).get().reply;
      return true;
    });
    expect(reply == std::to_string(journal(group, number).size()),
           command(group, number) + " is answered " + reply);
  }

  Bytes read(std::size_t group, raft::ReadLevel level = raft::ReadLevel::linearizable) {
    const std::array<const Bytes*, 3> texts{&first_.text, &durable_.text, &last_.text};
    Bytes text;
    wait_until("a read", [&] {
      const auto copy = [&] { return *texts.at(group); };
      text = groups[group]->async_read(level, copy, asio::use_future).get();
      return true;
    });
    return text;
  }

  void expect_commands(std::uint64_t commands) {
    for (std::size_t group = 0; group < groups.size(); ++group) {
      const Bytes text = read(group);
      expect(text == journal(group, commands), node->address() + " has " + text);
    }
  }

  std::unique_ptr<raft::Node> node;
  std::vector<raft::Group*> groups;

 private:
  asio::io_context context_{1};
  VolatileJournal first_;
  DurableJournal durable_;
  VolatileJournal last_;
  std::jthread thread_;
};

bool has_no_entry(const raft::Group& group) {
  const raft::Status status = group.status();
  return status.first_index > status.last_index;
}

void propose_all(Process& process, std::uint64_t first, std::uint64_t last) {
  for (std::size_t group = 0; group < process.groups.size(); ++group) {
    for (std::uint64_t number = first; number <= last; ++number) process.propose(group, number);
  }
}

void add_learner(const Place& place, Process& leader) {
  raft::Founding founding;
  founding.wait_to_be_added = true;
  Process three(place, 3, founding);
  raft::Member member;
  member.id = {3};
  member.address = place.address(3);
  member.role = raft::Role::learner;
  for (std::size_t group = 0; group < three.groups.size(); ++group) {
    leader.groups[group]->async_add_member(member, asio::use_future).get();
  }
  wait_until("node 3 is a member", [&] { return !three.node->identity().joining; });
}

void write_cluster(const Place& place) {
  raft::Founding founds;
  founds.bootstrap = true;
  raft::Founding joins;
  joins.join = {place.address(1)};
  {
    Process one(place, 1, founds);
    one.expect_commands(0);
    Process two(place, 2, joins);
    for (const raft::Group* group : two.groups) {
      wait_until("node 2 votes", [&] {
        const raft::MembershipPtr members = group->status().membership.membership;
        return members->is_voter({2}) && !members->is_joint();
      });
    }
    two.expect_commands(0);
    add_learner(place, one);
    propose_all(one, 1, commands_in_snapshot);
    for (Process* voter : {&one, &two}) {
      voter->expect_commands(commands_in_snapshot);
      for (raft::Group* group : {voter->groups[0], voter->groups[1]}) {
        group->async_take_snapshot(asio::use_future).get();
        wait_until("the log is compacted", [&] { return has_no_entry(*group); });
      }
    }
    {
      Process three(place, 3);
      three.expect_commands(commands_in_snapshot);
      for (const raft::Group* group : three.groups) {
        wait_until("node 3 has no entry", [&] { return has_no_entry(*group); });
      }
    }
    propose_all(one, commands_in_snapshot + 1, commands_stored);
    two.expect_commands(commands_stored);
  }
  const Process four(place, 4, joins);
  expect(four.node->identity().joining, "node 4 does not join");
}

void check_cluster(const Place& place) {
  std::array<Process, 4> processes{{{place, 1}, {place, 2}, {place, 3}, {place, 4}}};
  for (Process& process : processes) process.expect_commands(commands_stored);
  // The sessions remember all of them, from the snapshots and from the log. After a higher number,
  // number 1 is refused.
  for (Process& process : processes) propose_all(process, 2, commands_stored);
  propose_all(processes.back(), commands_stored + 1, commands_stored + 1);
  for (Process& process : processes) process.expect_commands(commands_stored + 1);
}

void show_node(const Place& place) {
  Process two(place, 2);
  for (std::size_t group = 0; group < two.groups.size(); ++group) {
    raft::Status status;
    wait_until("the log is applied", [&] {
      status = two.groups[group]->status();
      return status.commit > raft::Index{} && status.applied >= status.commit;
    });
    std::cout << "term " << status.term.value << ", last entry " << status.last_index.value << ": "
              << two.read(group, raft::ReadLevel::stale) << '\n';
  }
}

}  // namespace

int main(int argc, char** argv) try {
  const std::map<std::string, void (*)(const Place&)> commands{
      {"write", write_cluster}, {"check", check_cluster}, {"show", show_node}};
  expect(argc == 4 && commands.contains(argv[1]),
         "usage: library_user write|check|show FOLDER PORT");
  commands.at(argv[1])({argv[2], std::stoul(argv[3])});
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
