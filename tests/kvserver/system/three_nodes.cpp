// A to-do list that survives its machines. Start it three times, with the numbers 1, 2 and 3:
//   three_nodes 1 127.0.0.1:7001 127.0.0.1:7002 127.0.0.1:7003
// Then type jobs into any of them, or "list". Kill one with kill -9: the others go on.
#include <iostream>
#include <libraft/server.hpp>
#include <sstream>

struct Jobs final : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry& entry) override {  // The same on every node.
    jobs.emplace_back(entry.command);
    return "job " + std::to_string(jobs.size());
  }
  std::string save() const override {
    std::string lines;
    for (const std::string& job : jobs) lines += job + '\n';
    return lines;
  }
  void load(const std::string& saved) override {
    std::istringstream lines(saved);
    jobs.clear();
    for (std::string job; std::getline(lines, job);) jobs.push_back(job);
  }
  std::vector<std::string> jobs;
};

int main(int argc, char** argv) try {
  raft::ServerOptions options{.id = std::stoul(argc > 1 ? argv[1] : "0")};
  options.data_dir = "node-" + std::to_string(options.id);
  for (int id = 1; id + 1 < argc; ++id) options.members[id] = argv[id + 1];
  Jobs jobs;
  raft::Server server(options, jobs);
  for (std::string line; std::getline(std::cin, line);) {
    const bool is_list = line == "list";
    std::cout << (is_list ? server.read([&] { return jobs.save(); }) : server.execute(line) + '\n');
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
