// The program of the release's README, on a port of these tests.
#include <iostream>
#include <libraft/server.hpp>

struct Counter final : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry&) override { return std::to_string(++count); }
  std::string save() const override { return std::to_string(count); }
  void load(const std::string& saved) override { count = std::stol(saved); }
  long count = 0;
};

int main() {
  Counter counter;
  // For a larger cluster, give every node the same list of members and its own id.
  raft::Server server({.id = 1, .data_dir = "node-1", .members = {{1, "127.0.0.1:24676"}}},
                      counter);
  std::cout << server.execute("count") << '\n';  // 1, and 2 after a restart
}
