// Wraps the user's machine and reports its commands and replies to the checkers.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include <libraft/sim.hpp>
#include "sim/checkers/checkers.hpp"
#include "sim/comparison.hpp"

namespace raft::sim {

/// By digest, every command, and where it was first executed.
using Executions = std::map<std::uint64_t, Index>;

/// Its captures begin with the last command in them and a digest of the state, so that a restored
/// state can be judged whatever the user's machine is.
class ObservedMachine final : public StateMachine {
 public:
  /// `comparison`: null but for runs that are repeated to explain them. `is_old`: the node
  /// runs the earlier release.
  ObservedMachine(NodeId node, bool is_old, const Subject& subject, Checkers& checkers,
                  Executions& executions, Comparison* comparison, bool may_block);

  const StateMachine& inner() const { return *machine_; }
  /// Of the last command that is in the state.
  Index applied() const { return applied_; }
  /// Compares the state with that of every other node that was at the same command.
  void compare();

  void expect(std::span<const BytesView> commands) override { machine_->expect(commands); }
  Bytes apply(const AppliedEntry& entry) override;
  std::unique_ptr<SnapshotReader> capture() override;
  Result<void> restore(SnapshotReader& snapshot) override;
  bool may_block() const override { return may_block_; }

 private:
  Bytes saved();
  void read_something();

  const NodeId node_;
  const Subject& subject_;
  Checkers& checkers_;
  Executions& executions_;
  Comparison* const comparison_;
  const bool may_block_;
  Index applied_;
  std::unique_ptr<StateMachine> machine_;
};

}  // namespace raft::sim
