// kvserver's state machine as a subject of the simulator.
#pragma once

#include <memory>
#include <stdexcept>
#include <string>

#include <libraft/sim.hpp>
#include "kvserver/store/store_choice.hpp"
#include "tests/simulation/sim/kv/machines.hpp"

namespace kv::simulated {

struct Setup {
  StoreKind store = StoreKind::memory;
  /// Runs with upgrades begin at the version before it.
  std::uint32_t version = machine_version;
  /// Optional: makes the bug of a new process.
  std::function<Tamper()> bug{};
};

inline raft::sim::Registers known_registers() {
  raft::sim::Registers known;
  known.set_by = [](BytesView bytes) -> std::optional<raft::sim::Registers::Set> {
    const auto command = decode_command(bytes);
    if (!command || command->size() != 1 || !command->front().key.starts_with('r')) return {};
    return raft::sim::Registers::Set{Bytes(command->front().key), Bytes(command->front().value)};
  };
  known.value_of = [](const raft::StateMachine& machine, const Bytes& key) -> std::optional<Bytes> {
    const std::optional<Item> item = checked_store_of(machine).store().get(key).value();
    if (!item || item->value == unset_register) return {};
    return item->value;
  };
  for (std::uint64_t number = 0; number < registers; ++number) {
    known.keys.push_back(register_key(number));
  }
  return known;
}

/// It keeps nothing from run to run, so a seed does alone what it does in a campaign.
inline raft::sim::Subject subject(const Setup& setup = {}) {
  raft::sim::Subject subject;
  const auto tamper = [bug = setup.bug] { return bug ? bug() : Tamper(); };
  if (setup.store == StoreKind::memory) {
    subject.machine = [tamper, version = setup.version] {
      return std::make_unique<InMemory>(Store::in_memory(CheckedStore::history_bytes), tamper(),
                                        version);
    };
  } else {
    subject.durable_machine = [tamper, version = setup.version](const std::string& folder) {
      auto store =
          Store::on_disk(folder + "/kv", Store::disk_options(), CheckedStore::history_bytes);
      if (!store) throw std::runtime_error(store.error().detail);
      return std::make_unique<OnDisk>(*std::move(store), tamper(), version);
    };
    subject.tears_appends = true;
    subject.fills_disk = true;
  }
  subject.machine_version = setup.version;
  subject.command = [version = setup.version](const Draw& draw, std::uint64_t number) {
    return some_command(draw, number, version);
  };
  subject.next_attempt = next_attempt;
  subject.read = [](raft::StateMachine& machine, const Draw& draw) {
    return some_read(checked_store_of(machine).store(), draw);
  };
  subject.check = [](const raft::StateMachine& machine) {
    return checked_store_of(machine).violation();
  };
  subject.registers = known_registers();
  return subject;
}

}  // namespace kv::simulated
