// counter.hpp
#pragma once

#include <algorithm>
#include <libraft/state_machine.hpp>
#include <sstream>
#include <string>

struct Counter final : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry& entry) override {
    if (entry.command == "up") {
      peak = std::max(peak, ++count);
    } else if (entry.command == "peak") {
      return std::to_string(peak);
    } else if (entry.command == "down") {
      if (count == 0) return "refused";
      --count;
    } else {
      throw raft::NewerFormat("this kind of command");
    }
    return std::to_string(count);
  }
  static std::optional<std::uint32_t> version_of(std::string_view command) {
    if (command == "up" || command == "down") return 1;
    if (command == "peak") return 1;
    return std::nullopt;
  }
  raft::KnownCommands known_commands() const override { return version_of; }
  std::string save() const override { return std::to_string(count) + " " + std::to_string(peak); }
  void load(const std::string& saved) override { std::istringstream(saved) >> count >> peak; }

  long count = 0;
  long peak = 0;
};
