// main.cpp, on ports of these tests.
#include <iostream>
#include <libraft/server.hpp>
#include <sstream>

#include "counter.hpp"

std::string address_of(std::uint64_t id) { return "127.0.0.1:" + std::to_string(24690 + id); }

std::string answer(raft::Server& server, const Counter& counter, const std::string& line) {
  std::string word;
  std::uint64_t id = 0;
  std::istringstream(line) >> word >> id;
  if (word == "up" || word == "down") return server.execute(word);
  if (word == "get") return server.read([&] { return std::to_string(counter.count); });
  if (word == "lead") {
    server.transfer_leadership(id);
  } else if (word == "add") {
    server.add_member(id, address_of(id));
  } else if (word == "remove") {
    server.remove_member(id);
  } else if (word != "status") {
    return "no such command";
  }
  const raft::Status status = server.status();
  return "leader " + raft::to_string(status.leader) + ", members " +
         raft::to_string(*status.membership.membership);
}

int main(int argc, char** argv) try {
  raft::ServerOptions options{.id = std::stoul(argc > 1 ? argv[1] : "0")};
  options.data_dir = "node-" + std::to_string(options.id);
  options.node.listen = address_of(options.id);
  options.group.founding =
      raft::bootstrap_with({{1, address_of(1)}, {2, address_of(2)}, {3, address_of(3)}});
  if (options.id > 3) options.group.founding = raft::wait_to_be_added();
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
