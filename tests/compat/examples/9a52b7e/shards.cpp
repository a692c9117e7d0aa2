// A sharded key-value store: shards ID ADDRESS_OF_1 ADDRESS_OF_2 ...
// Each shard is a group. Group 0 runs on all nodes and says where each shard belongs. Commands:
// place SHARD NODE... (adds or moves it), drop SHARD, put SHARD KEY VALUE, get SHARD KEY, groups.
#include <algorithm>
#include <boost/asio/use_future.hpp>
#include <cstdlib>
#include <iostream>
#include <libraft/raft.hpp>
#include <mutex>
#include <set>
#include <sstream>
#include <thread>
using boost::asio::use_future;
using namespace std::chrono_literals;

struct Map final : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry& entry) override {  // "KEY VALUE" sets, "KEY" erases.
    const std::size_t gap = entry.command.find(' ');
    const std::string key(entry.command.substr(0, gap));
    items.erase(key);
    if (gap != std::string::npos) items[key] = entry.command.substr(gap + 1);
    return std::to_string(entry.index.value);
  }
  std::string save() const override {
    std::ostringstream lines;
    for (const auto& [key, value] : items) lines << key << ' ' << value << '\n';
    return lines.str();
  }
  void load(const std::string& saved) override {
    std::istringstream lines(saved);
    items.clear();
    for (std::string key; std::getline(lines, key, ' ');) std::getline(lines, items[key]);
  }
  std::string at(const std::string& key) const { return items.contains(key) ? items.at(key) : ""; }
  std::map<std::string, std::string> items;
};

struct Place {  // Parses "GROUP NODE...".
  explicit Place(const std::string& text) {
    std::istringstream in(text);
    in >> group.value;
    for (raft::NodeId id; in >> id.value;) nodes.insert(id);
  }
  raft::GroupId group;
  std::set<raft::NodeId> nodes;
};

struct Store {
  explicit Store(const raft::ServerOptions& options) : server(options, places) {
    for (const auto& [id, at] : options.members) all_nodes.insert({id}), joining.join.push_back(at);
    std::erase(joining.join, options.members.at(options.id));
    for (const raft::GroupId id : node.stored_groups().value()) start(id, {});
  }

  void start(raft::GroupId id, const raft::Founding& how) {
    if (!node.group(id)) node.start_group({.group = id, .founding = how}, shards[id]).value();
  }

  // Moves each shard a step towards the nodes that `places` lists. Safe to repeat after a crash.
  void follow_places() {
    std::map<raft::GroupId, std::set<raft::NodeId>> wanted;
    for (const auto& [name, text] : server.read([&] { return places.items; })) {
      const Place place(text);
      wanted[place.group] = place.nodes;
      if (place.nodes.contains(node.identity().id)) start(place.group, joining);
    }
    for (const raft::GroupId id : node.groups()) {
      if (id == server.group().id()) continue;
      const raft::Status status = node.group(id)->status();
      if (!wanted.contains(id) || status.is_removed) {
        node.async_stop_group(id, 1s, use_future).get();
        node.erase_group(id).value();
        shards.erase(id);
      } else if (status.role == raft::RoleNow::leader) {  // Remove old voters after adding the new.
        raft::MembershipChange change;
        std::set<raft::NodeId> missing = wanted[id];
        for (const raft::NodeId voter : status.membership.membership->voters()) {
          if (missing.erase(voter) == 0) change.remove.push_back(voter);
        }
        if (!missing.empty() || change.remove.empty()) continue;
        node.group(id)->async_change_membership(change, use_future).get();
      }
    }
  }

  std::string answer(const std::string& line) {
    std::istringstream in(line);
    std::string verb, name, rest;
    std::getline(in >> verb >> name >> std::ws, rest);
    const std::string text = server.read([&] { return places.at(name); });
    raft::GroupId id = Place(text).group;
    if (verb == "groups") return std::to_string(node.stored_groups().value().size() - 1);
    if (verb == "place") {
      const std::set<raft::NodeId> on = Place("0 " + rest).nodes;
      if (on.empty() || !std::ranges::includes(all_nodes, on)) return "no such nodes";
      if (text.empty()) {  // New shard: an empty command's log index gives a unique group id.
        id.value = std::stoull(server.execute(""));
        start(id, {.bootstrap = true});
      }
      return server.execute(name + ' ' + to_string(id) + ' ' + rest), "ok";
    }
    if (text.empty()) return "no such shard";
    if (verb == "drop") return server.execute(name), "ok";
    raft::Group* const group = node.group(id);
    if (!group || !group->status().is_member) return "ask" + text.substr(text.find(' '));
    if (verb == "get") {
      const auto find = [&rest, &shard = shards.at(id)] { return "= " + shard.at(rest); };
      return group->async_read(raft::ReadLevel::linearizable, 3s, find, use_future).get();
    }
    if (verb != "put") return "no such command";
    const raft::Session session = sessions.take();  // Allows a retry if the leader changes.
    group->async_propose(rest, {session, 3s}, use_future).get();
    sessions.give_back(session);
    return "ok";
  }

  Map places;
  std::map<raft::GroupId, Map> shards;  // Declared before `server`, to outlive it.
  raft::Server server;
  raft::Node& node = server.node();
  std::set<raft::NodeId> all_nodes;
  raft::Founding joining;
  raft::SessionPool sessions;
};

int main(int argc, char** argv) try {
  raft::ServerOptions options{.id = std::stoul(argc > 1 ? argv[1] : "0")};
  options.data_dir = "node-" + std::to_string(options.id);
  for (int id = 1; id + 1 < argc; ++id) options.members[static_cast<unsigned>(id)] = argv[id + 1];
  options.control_socket = true;
  options.node.on_failure = [](raft::GroupId group, const raft::Error& error) {
    const bool has_moved_away = group != raft::GroupId{0} && error.code == raft::Errc::removed;
    if (!has_moved_away) std::_Exit(1);
  };
  Store store(options);
  std::mutex mutex;
  const auto locked = [&](const auto& work) -> std::string {
    try {
      const std::lock_guard lock(mutex);
      return work();
    } catch (const std::exception& error) {
      return std::string("error: ") + error.what();
    }
  };
  const std::jthread follower([&](const std::stop_token& end) {
    for (; !end.stop_requested(); std::this_thread::sleep_for(100ms)) {
      std::cerr << locked([&] { return store.follow_places(), ""; });
    }
  });
  for (std::string line; std::getline(std::cin, line);) {
    std::cout << locked([&] { return store.answer(line); }) << std::endl;
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
