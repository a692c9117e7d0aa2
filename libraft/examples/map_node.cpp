// One node of a cluster of counters in the disk map. Type "add NAME AMOUNT", "del NAME" or
// "get NAME" into any node. Start nodes 2 and 3 like this one:
//
//   map_node 1 127.0.0.1:7101 127.0.0.1:7102 127.0.0.1:7103
#include <cstdlib>
#include <iostream>
#include <libraft/server.hpp>

#include "map_counters.hpp"

namespace {

std::string answer(raft::Server& server, const MapCounters& counters, const std::string& line) {
  if (!line.starts_with("get ")) return server.execute(line);
  std::string name;
  std::istringstream(line.substr(4)) >> name;
  return server.read([&] { return counters.get(name); });
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc < 3) throw std::runtime_error("usage: map_node ID ADDRESS...");
  const std::string folder = std::string("node-") + argv[1];
  raft::ServerOptions options{.id = std::stoul(argv[1]), .data_dir = folder + "/raft"};
  for (int at = 2; at < argc; ++at) options.members.emplace(options.members.size() + 1, argv[at]);
  options.control_socket = true;
  options.node.on_failure = [](raft::GroupId, const raft::Error&) { std::_Exit(1); };

  MapCounters counters(folder + "/store");
  raft::Server server(options, counters);
  for (std::string line; std::getline(std::cin, line);) {
    try {
      std::cout << answer(server, counters, line) << '\n';
    } catch (const std::exception& error) {
      std::cout << "error: " << error.what() << '\n';
    }
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
