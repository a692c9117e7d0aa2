// One node of a cluster of counters in RocksDB. Type "add NAME AMOUNT", "del NAME", "list" or
// "status" into any node.
//
//   rocksdb_node 1 127.0.0.1:7001 new               founds a cluster, or:
//   rocksdb_node 1 127.0.0.1:7001 import            founds it on the database in node-1/store/db
//   rocksdb_node 2 127.0.0.1:7002 127.0.0.1:7001    joins it
#include <cstdlib>
#include <iostream>
#include <libraft/node.hpp>
#include <libraft/server.hpp>

#include "rocksdb_counters.hpp"

namespace {

std::string answer(raft::Server& server, const Counters& counters, const std::string& line) {
  if (line == "list") return server.read([&] { return counters.list(); });
  if (line != "status") return server.execute(line);
  const raft::Status status = server.group().status();
  return "leader " + to_string(status.leader) + " voters " +
         std::to_string(status.membership.membership->voters().size()) + " snapshots " +
         std::to_string(status.counters.snapshots_installed);
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 4) throw std::runtime_error("usage: rocksdb_node ID ADDRESS new|import|MEMBER");
  const std::string folder = std::string("node-") + argv[1];
  const std::string how = argv[3];
  raft::ServerOptions options{.id = std::stoul(argv[1]), .data_dir = folder + "/raft"};
  options.control_socket = true;
  options.node.listen = argv[2];
  options.node.on_failure = [](raft::GroupId, const raft::Error&) { std::_Exit(1); };
  raft::Founding& founding = options.group.founding;  // Ignored once the node is a member.
  founding.from_store = how == "import";
  founding.bootstrap = how == "new" || how == "import";
  if (!founding.bootstrap) founding.join = {how};

  Counters counters(folder + "/store");
  raft::Server server(options, counters);
  for (std::string line; std::getline(std::cin, line);) {
    try {
      std::cout << answer(server, counters, line) << '\n';
    } catch (const raft::Failure& failure) {
      std::cout << "error: " << failure.what() << '\n';
    }
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
