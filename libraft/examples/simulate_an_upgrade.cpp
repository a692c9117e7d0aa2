// Two releases of a state machine, upgraded node by node in the simulator. The second release
// changes the "tick" command and adds a "reset" command.
//
//   simulate_an_upgrade            two hundred seeds
#include <libraft/sim.hpp>
#include <string>

/// Version 1.
class EarlierMeter final : public raft::MemoryMachine {
 public:
  std::string apply(const raft::AppliedEntry& entry) override {
    if (!entry.command.starts_with("tick")) throw raft::NewerFormat("this kind of command");
    return std::to_string(++total_);
  }
  static std::optional<std::uint32_t> version_of(std::string_view command) {
    if (command.starts_with("tick")) return 1;
    return std::nullopt;
  }
  raft::KnownCommands known_commands() const override { return version_of; }
  std::string save() const override { return std::to_string(total_); }
  void load(const std::string& saved) override { total_ = std::stol(saved); }

 private:
  long total_ = 0;
};

/// Version 2.
class Meter final : public raft::MemoryMachine {
 public:
  std::string apply(const raft::AppliedEntry& entry) override {
    if (entry.command.starts_with("tick")) {
      // Version 2 adds 10 per tick. Older entries must still add 1, as on the other replicas.
      total_ += entry.version.machine >= 2 ? 10 : 1;
    } else if (entry.command.starts_with("reset")) {  // Version 2 adds this command.
      total_ = 0;
    } else {
      throw raft::NewerFormat("this kind of command");
    }
    return std::to_string(total_);
  }
  static std::optional<std::uint32_t> version_of(std::string_view command) {
    if (command.starts_with("tick")) return 1;
    if (command.starts_with("reset")) return 2;
    return std::nullopt;
  }
  raft::KnownCommands known_commands() const override { return version_of; }
  std::string save() const override { return std::to_string(total_); }
  void load(const std::string& saved) override { total_ = std::stol(saved); }

 private:
  long total_ = 0;
};

int main(int argc, char** argv) {
  raft::sim::Subject meter;
  meter.machine_version = 2;
  meter.machine = [] { return std::make_unique<Meter>(); };
  meter.earlier_machine = [] { return std::make_unique<EarlierMeter>(); };
  meter.command = [](const raft::sim::Draw& draw, std::uint64_t number) {
    return (draw(0, 10) == 0 ? "reset " : "tick ") + std::to_string(number);
  };
  raft::sim::Options options;
  options.operations = 200;
  return raft::sim::simulate(meter, argc, argv, options);
}
