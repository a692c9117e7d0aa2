// simulate.cpp
#include <libraft/sim.hpp>

#include "counter.hpp"

int main(int argc, char** argv) {
  raft::sim::Subject subject;
  subject.machine = [] { return std::make_unique<Counter>(); };
  subject.command = [](const raft::sim::Draw& draw, std::uint64_t) {
    const std::vector<std::string> commands{"up", "down", "peak"};
    return commands[draw(0, commands.size())];
  };
  subject.check = [](const raft::StateMachine& machine) -> std::optional<std::string> {
    if (static_cast<const Counter&>(machine).count < 0) return "the count is negative";
    return std::nullopt;
  };
  return raft::sim::simulate(subject, argc, argv);
}
