// operated_program ID DIRECTORY ID=ADDRESS...: a program without any command for operators.
//
// It answers "count", "get", "index" and "differ", the last of which splits the replicas. After
// "hang", its next apply waits until the file `release` exists. "poison..." ends each process
// that applies it. "place GROUP ID..." starts one more counter on some nodes, "placed LINE" goes to
// that counter, and "asleep" asks whether its group sleeps. "stop" stops that group, "erase" also
// erases it, "delete" deletes it, and "rescue" recovers it. The environment chooses variants:
//
//   MENDED    the program refuses "poison..." from this index on
//   SHARDED   group 0 is durable, and the counter is group 7; "add" and "list" go to group 0
//   IMPORTS   the program sets Founding::from_store
//   TLS       the PEM files are in this folder
//   WAITS     the node waits to be added
#include <atomic>
#include <boost/asio/use_future.hpp>
#include <clocale>
#include <iostream>
#include <libraft/raft.hpp>
#include <sstream>

#include "examples/rocksdb_counters.hpp"
#include "tests/support/wait_until.hpp"

namespace {

struct Counter final : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry& entry) override {
    if (hangs.exchange(false)) {
      test_support::wait_until([] { return std::filesystem::exists("release"); });
    }
    if (entry.command.starts_with("poison")) {
      const char* const mended = std::getenv("MENDED");
      if (mended == nullptr || entry.index.value < std::stoul(mended)) std::_Exit(70);
      return "refused";
    }
    count += entry.command == "differ" ? 100 * id : 1;
    return std::to_string(count);
  }
  std::string save() const override { return std::to_string(count); }
  void load(const std::string& saved) override { count = std::stoul(saved); }

  std::uint64_t id = 0;
  std::uint64_t count = 0;
  std::atomic<bool> hangs = false;
};

raft::ServerOptions options_from(const std::vector<std::string>& words) {
  raft::ServerOptions options{
      .id = std::stoul(words.at(1)), .data_dir = words.at(2), .control_socket = true};
  for (auto word = words.begin() + 3; word != words.end(); ++word) {
    options.members[std::stoul(*word)] = word->substr(word->find('=') + 1);
  }
  options.group.integrity = {.compare = true, .heal = true};
  if (const char* tls = std::getenv("TLS")) {
    const std::string folder = tls;
    options.node.tls = {folder + "/node.pem", folder + "/node.key", folder + "/ca.pem"};
  }
  if (std::getenv("WAITS") != nullptr) {
    options.node.listen = std::exchange(options.members, {}).at(options.id);
    options.group.founding = raft::wait_to_be_added();
  }
  options.group.founding.from_store = std::getenv("IMPORTS") != nullptr;
  return options;
}

std::string answer(raft::Group& group, Counter& counter, raft::SessionPool& sessions,
                   const std::string& line) {
  if (line == "hang") return counter.hangs = true, "ok";
  if (line == "decimal") return std::localeconv()->decimal_point;
  if (line == "count" || line == "differ" || line.starts_with("poison")) {
    const raft::ProposeOptions options(sessions.take());
    return group.async_propose(line, options, boost::asio::use_future).get().reply;
  }
  const auto read = [&](raft::Index at) { return line == "index" ? at.value : counter.count; };
  return std::to_string(
      group.async_read(raft::ReadLevel::linearizable, read, boost::asio::use_future).get());
}

/// A counter whose group runs on only some of the nodes.
struct PlacedCounter {
  void start(raft::Node& node, const raft::GroupOptions& options) {
    auto machine = std::make_unique<Counter>();
    counter = machine.get();
    group = node.start_group(options, std::move(machine)).value();
  }

  std::string place(raft::Node& node, const raft::ServerOptions& options, const std::string& line) {
    std::istringstream words(line.substr(line.find(' ')));
    raft::GroupId id;
    words >> id.value;
    std::map<std::uint64_t, std::string> members;
    for (std::uint64_t member = 0; words >> member;) members[member] = options.members.at(member);
    start(node, {.group = id, .founding = raft::bootstrap_with(members)});
    return "ok";
  }

  /// Follows "Recovering one group" in groups.md.
  std::string rescue(raft::Node& node) {
    if (group == nullptr) return "no such group";
    const raft::GroupId lost = group->id();
    const raft::GroupId fresh{lost.value + 100};
    node.async_stop_group(lost, std::chrono::seconds(1), boost::asio::use_future).get();
    Counter machine;
    node.recover_group(lost, fresh, machine).value();
    node.delete_group(lost).value();
    start(node, {.group = fresh});
    return "ok";
  }

  std::string drop(raft::Node& node, const std::string& how) {
    if (group == nullptr) return "no such group";
    const raft::GroupId id = std::exchange(group, nullptr)->id();
    node.async_stop_group(id, std::chrono::seconds(1), boost::asio::use_future).get();
    if (how == "erase") node.erase_group(id).value();
    if (how == "delete") node.delete_group(id).value();
    return "ok";
  }

  std::string ask(raft::SessionPool& sessions, const std::string& line) const {
    return group == nullptr ? "no such group" : answer(*group, *counter, sessions, line);
  }

  raft::Group* group = nullptr;
  Counter* counter = nullptr;
};

}  // namespace

int main(int argc, char** argv) try {
  std::setlocale(LC_NUMERIC, "");
  const raft::ServerOptions options = options_from({argv, argv + argc});
  Counter counter;
  counter.id = options.id;
  std::optional<Counters> store;
  if (std::getenv("SHARDED") != nullptr) store.emplace(options.data_dir + "/store");
  raft::Server server(options, store ? static_cast<raft::StateMachine&>(*store) : counter);
  raft::Group* group = &server.group();
  if (store) {
    const raft::GroupOptions shard{.group = {7},
                                   .founding = raft::bootstrap_with(options.members),
                                   .integrity = options.group.integrity};
    group = server.node().start_group(shard, counter).value();
  }
  raft::SessionPool sessions;
  PlacedCounter placed;
  const auto reply_to = [&](const std::string& line) -> std::string {
    if (line == "add") return server.execute("add n 1");
    if (line == "list") return server.read([&] { return store->list(); });
    if (line == "rescue") return placed.rescue(server.node());
    if (line == "stop" || line == "erase" || line == "delete") {
      return placed.drop(server.node(), line);
    }
    if (line == "asleep") {
      return placed.group != nullptr && placed.group->status().is_asleep ? "yes" : "no";
    }
    if (line.starts_with("place ")) return placed.place(server.node(), options, line);
    if (line.starts_with("placed ")) return placed.ask(sessions, line.substr(line.find(' ') + 1));
    return answer(*group, counter, sessions, line);
  };
  for (std::string line; std::getline(std::cin, line);) {
    try {
      std::cout << reply_to(line) << std::endl;
    } catch (const std::exception& error) {
      std::cout << "error: " << error.what() << std::endl;
    }
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
