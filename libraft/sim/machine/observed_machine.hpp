// Wraps the user's machine and reports its commands and replies to the checkers.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include <libraft/sim.hpp>
#include "sim/checkers/checkers.hpp"
#include "sim/faults/damage.hpp"
#include "sim/machine/comparison.hpp"
#include "sim/machine/transcript.hpp"
#include "sim/run/profile.hpp"
#include "sim/sandbox/date.hpp"

namespace raft::sim {

/// By digest, every command, and where it was first executed.
using Executions = std::map<std::uint64_t, Index>;

/// What the wall clock shows to a machine whose last command is at `index`: from 2001 to 2024. The
/// clocks of two nodes start apart in every field, from the year to the millisecond. Those of
/// neighbouring ids also run at different speeds, so that they disagree about what has expired.
///
/// Snapshots are taken and loaded at the real date. At an earlier one, no deadline from a client's
/// clock has passed, and RocksDB may fail to open. At a later one, timed waits would hang.
std::chrono::milliseconds date_on(NodeId node, Index index);

/// Its captures begin with the last command in them, a digest of the state and the state's flaw, so
/// that a restored state can be judged whatever the user's machine is.
class ObservedMachine final : public StateMachine {
 public:
  /// `comparison`: null but for runs that are explained. `machine`: null if it did not open; then
  /// nothing but applied() may be called.
  ObservedMachine(NodeId node, std::unique_ptr<StateMachine> machine, const Subject& subject,
                  Checkers& checkers, Executions& executions, Comparison* comparison,
                  Recorder recorder, const Profile& profile);

  StateMachine& inner() { return *machine_; }
  const StateMachine& inner() const { return *machine_; }
  /// Of the last call of apply() or on_time() that is in the state.
  Index applied() const { return applied_; }
  /// What next_deadline() has last returned. Makes no call of the machine.
  const std::optional<Deadline>& last_deadline() const { return deadline_; }
  /// Gives the thread this node's date while the result lives.
  sandbox::Date own_date() const { return sandbox::Date(date_on(node_, applied_)); }
  /// Compares the state with that of every other node that was at the same command.
  void compare();
  /// What is compared: the subject's digest, or else capture_for_digest().
  Bytes state_of(StateMachine& machine);
  bool has_digest() const { return static_cast<bool>(subject_.digest); }
  Bytes state() { return state_of(*machine_); }

  /// From now on the digests show this damage, and a restore ends it.
  void suffer_from(Damage& damage) { damage_ = &damage; }
  /// Makes the state wrong. The flaw lies beside the user's machine, so that any machine can have
  /// one, and goes wherever the state goes: into digests, snapshots, stores and other replicas.
  void spoil(std::uint64_t flaw) { flaw_ = flaw; }
  /// 0: the state is right.
  std::uint64_t flaw() const { return flaw_; }

  // --- for a durable machine of the user ---
  /// It was opened with the state behind this command.
  void reopened(Index command);
  /// Its state can be read again, and is compared.
  void committed();
  Result<void> restore_by(SnapshotReader& snapshot,
                          const std::function<Result<void>(SnapshotReader&)>& restore);
  /// `what` continues "the store of node 3".
  void violated(const char* invariant, const std::string& what,
                const std::string& explanation = {});

  KnownCommands known_commands() const override;
  void expect(std::span<const BytesView> commands) override;
  Bytes apply(const AppliedEntry& entry) override;
  std::optional<Deadline> next_deadline() const override;
  void on_time(const AppliedEntry& entry) override;
  std::unique_ptr<SnapshotReader> capture() override;
  std::unique_ptr<SnapshotReader> capture_for_digest() override;
  Bytes reply_to_remember(const AppliedEntry& entry, BytesView reply) const override;
  bool applies_again(const AppliedEntry& entry, BytesView remembered) const override;
  void on_restored(Index last) override;
  Result<void> restore(SnapshotReader& snapshot) override;
  bool may_block() const override { return may_block_ ? *may_block_ : machine_->may_block(); }

 private:
  Bytes whole(const std::unique_ptr<SnapshotReader>& view);
  void before_call(const AppliedEntry& entry, std::uint32_t needed_version);
  void after_call(const AppliedEntry& entry, const Bytes& reply, bool read_clock);
  void check();
  void read_something();
  void compare_state();

  const NodeId node_;
  const Subject& subject_;
  Checkers& checkers_;
  Executions& executions_;
  Comparison* const comparison_;
  Recorder recorder_;
  const std::optional<bool> may_block_;  ///< Absent: as the machine says.
  const bool compares_large_states_rarely_;
  /// States are compared at the indexes that are multiples of this. It is a power of two, so two
  /// nodes that have measured different sizes still meet at the larger of their intervals.
  std::uint64_t compared_every_;
  Damage* damage_ = nullptr;
  Index applied_;
  mutable std::optional<Deadline> deadline_;
  std::uint64_t flaw_ = 0;
  bool is_staged_ = false;  ///< A durable machine has applied commands since its last commit.
  std::unique_ptr<StateMachine> machine_;
};

}  // namespace raft::sim
