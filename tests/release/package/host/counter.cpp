#include "host.hpp"

std::unique_ptr<raft::StateMachine> make_counter() {
  struct Counter final : raft::MemoryMachine {
    std::string apply(const raft::AppliedEntry&) override { return std::to_string(++count); }
    std::string save() const override { return std::to_string(count); }
    void load(const std::string& saved) override { count = std::stol(saved); }
    long count = 0;
  };
  return std::make_unique<Counter>();
}
