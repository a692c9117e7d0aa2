// Named values, each set as a whole: the machine of the command raft-sim. From version 2 on it also
// has an alarm, which it keeps among its values.
#pragma once

#include <map>
#include <memory>
#include <optional>

#include <libraft/sim.hpp>
#include <libraft/state_machine.hpp>

namespace raft::sim {

/// Version 1 throws this for a command that was proposed without its version on purpose. Such
/// commands test that libraft stops the replica, so they are no mistake in the upgrade.
struct UndeclaredCommand final : NewerFormat {
  using NewerFormat::NewerFormat;
};

class RegisterMachine final : public StateMachine {
 public:
  explicit RegisterMachine(std::uint32_t version) : version_(version) {}

  /// A reply is the value that was there before.
  Bytes apply(const AppliedEntry& entry) override;
  KnownCommands known_commands() const override;
  std::optional<Deadline> next_deadline() const override;
  void on_time(const AppliedEntry& entry) override;
  std::unique_ptr<SnapshotReader> capture() override;
  Result<void> restore(SnapshotReader& snapshot) override;

  std::optional<Bytes> value_of(const Bytes& key) const;

 private:
  void set_alarm(const AppliedEntry& entry);

  const std::uint32_t version_;
  std::map<Bytes, Bytes> values_;
};

}  // namespace raft::sim
