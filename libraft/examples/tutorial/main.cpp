// main.cpp
#include <cstdlib>
#include <iostream>
#include <libraft/server.hpp>

#include "counter.hpp"

std::string address_of(std::uint64_t id) { return "127.0.0.1:" + std::to_string(7000 + id); }

std::string answer(raft::Server& server, const Counter& counter, const std::string& line) {
  if (line == "get") return server.read([&] { return std::to_string(counter.count); });
  return server.execute(line);
}

int main(int argc, char** argv) try {
  raft::ServerOptions options{.id = std::stoul(argc > 1 ? argv[1] : "0")};
  options.data_dir = "node-" + std::to_string(options.id);
  options.members = {{1, address_of(1)}, {2, address_of(2)}, {3, address_of(3)}};
  options.members[options.id] = address_of(options.id);  // For a node that is added later.
  options.control_socket = true;
  options.node.on_failure = [](raft::GroupId, const raft::Error&) { std::_Exit(1); };
  Counter counter;
  raft::Server server(options, counter);
  for (std::string line; std::getline(std::cin, line);) {
    try {
      std::cout << answer(server, counter, line) << '\n';
    } catch (const raft::Failure& failure) {
      std::cout << "error: " << failure.what() << '\n';
    }
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
