// A sharded key-value store: shards ID ADDRESS_OF_1 ADDRESS_OF_2 ...
// Each shard is a group. Group 0 runs on all nodes, and is the catalogue that says where each shard
// belongs. Type these commands into any node:
//
//   place SHARD NODE...    creates the shard on these nodes, or moves it there
//   drop SHARD             deletes the shard and its data
//   put SHARD KEY VALUE    a node that does not serve the shard answers "ask NODE..."
//   get SHARD KEY          the same
//   groups                 counts the shards that this node stores
#include <boost/asio/use_future.hpp>
#include <cstdlib>
#include <iostream>
#include <libraft/raft.hpp>
#include <sstream>

#include "shards_machines.hpp"
#include "shards_placement.hpp"

namespace {

using boost::asio::use_future;

constexpr std::chrono::seconds deadline{10};

class Store {
 public:
  Store(const raft::ServerOptions& options, raft::LogWriter& log)
      : server_(options, catalogue_), placement_(server_, catalogue_, maps_, log) {
    for (const auto& [id, address] : options.members) all_nodes_.insert(std::to_string(id));
  }

  /// One thread at a time.
  std::string answer(const std::string& line) {
    std::istringstream in(line);
    std::string verb;
    std::string name;
    std::string rest;
    in >> verb >> name >> std::ws;
    std::getline(in, rest);
    if (verb == "groups") return std::to_string(node_.stored_groups().value().size() - 1);
    if (verb == "place") return place(name, rest);
    if (verb == "drop") return server_.execute("drop " + name);
    if (verb != "put" && verb != "get") return "no such command";
    if (rest.empty()) return "the key is missing";

    const std::optional<Shard> shard = server_.read([&] { return catalogue_.find(name); });
    if (!shard) return "no such shard";
    raft::Group* const group = group_to_serve(*shard);
    if (group == nullptr) return "ask" + list_of(shard->wanted);
    return verb == "put" ? put(*group, rest) : get(*group, rest);
  }

 private:
  std::string place(const std::string& name, const std::string& list) {
    if (list.empty()) return "no such nodes";
    std::istringstream words(list);
    for (std::string word; words >> word;) {
      if (!all_nodes_.contains(word)) return "no such nodes";
    }
    // If the shard is new, this node is its founder, because it is known to be up.
    server_.execute("place " + name + ' ' + to_string(node_.identity().id) + ' ' + list);
    placement_.follow_catalogue();
    return "ok";
  }

  /// Returns null on a node that the shard is leaving, since a removal ends pending requests.
  raft::Group* group_to_serve(const Shard& shard) const {
    if (shard.founder || !shard.wanted.contains(node_.identity().id)) return nullptr;
    raft::Group* const group = node_.group(shard.group);
    return group != nullptr && group->status().is_member ? group : nullptr;
  }

  /// The session lets libraft send the command again if the leader changes.
  std::string put(raft::Group& group, const std::string& command) {
    raft::SessionPool& pool = sessions_[group.id()];
    const raft::Session session = pool.take();
    raft::Applied applied = group.async_propose(command, {session, deadline}, use_future).get();
    pool.give_back(session);
    return std::move(applied.reply);
  }

  std::string get(raft::Group& group, const std::string& key) {
    const Map& map = placement_.map_of(group.id());
    const auto find = [&] { return "= " + map.get(key); };
    return group.async_read(raft::ReadLevel::linearizable, deadline, find, use_future).get();
  }

  Catalogue catalogue_;
  Maps maps_;  ///< The machines are declared before the server, to outlive it.
  raft::Server server_;
  raft::Node& node_ = server_.node();
  Placement placement_;
  std::set<std::string> all_nodes_;
  std::map<raft::GroupId, raft::SessionPool> sessions_;  ///< A session belongs to one group.
};

raft::ServerOptions options_from(int argc, char** argv, const raft::LogWriter& log) {
  if (argc < 3) throw std::runtime_error("usage: shards ID ADDRESS_OF_1 ADDRESS_OF_2 ...");
  raft::ServerOptions options{.id = std::strtoull(argv[1], nullptr, 10)};
  options.data_dir = "node-" + std::to_string(options.id);
  for (int at = 2; at < argc; ++at) options.members.emplace(options.members.size() + 1, argv[at]);
  options.control_socket = true;
  options.node.log = log.sink();
  options.node.on_failure = [&log](raft::GroupId group, const raft::Error& error) {
    const bool has_moved_away = group != raft::GroupId{0} && error.code == raft::Errc::removed;
    if (has_moved_away) return;
    log.flush();
    std::_Exit(1);
  };
  return options;
}

}  // namespace

int main(int argc, char** argv) try {
  raft::LogWriter log(raft::LogFormat::text, {});
  Store store(options_from(argc, argv, log), log);
  for (std::string line; std::getline(std::cin, line);) {
    try {
      std::cout << store.answer(line) << std::endl;
    } catch (const std::exception& error) {
      std::cout << "error: " << error.what() << std::endl;
    }
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
