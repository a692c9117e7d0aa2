// The machine that a replica sees. It gives every answer that <libraft/state_machine.hpp> allows,
// and checks the promises that the header makes in return.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string_view>

#include <libraft/state_machine.hpp>
#include "sim/machine/machine_faults.hpp"

namespace raft::sim {

class World;
struct Node;

class FaultyMachine {
 public:
  /// Is durable if `inner` is. All three must outlive it.
  FaultyMachine(StateMachine& inner, World& world, Node& node, GroupId group);

  /// For the replica.
  StateMachine& port() { return *port_; }
  /// A read function runs.
  void is_read();
  /// Calls so far that may block. A job that raises it waits for a machine that hangs.
  std::uint64_t calls() const { return calls_; }
  /// What these calls take while the machine is slow.
  Duration spent() const { return spent_; }
  std::uint64_t restores() const { return restores_; }
  /// Its last commit, restore or quarantine found no space.
  bool is_blocked() const { return is_blocked_; }
  bool has_failed() const { return state_ == State::failed; }

 private:
  template <class Base>
  class Port;
  class VolatilePort;
  class DurablePort;

  enum class State : std::uint8_t {
    whole,
    staged,       ///< A commit has found no space.
    torn,         ///< A restore has failed halfway.
    quarantined,  ///< The next call is restore().
    restored,     ///< The next call is on_restored().
    failed,       ///< An error has stopped the replica.
  };

  void begin(const char* call, std::initializer_list<State> allowed);
  void require(bool is_so, std::string_view what);
  bool is_due(MachineCall call);
  void throw_if_due(MachineCall call);
  Result<void> error_if_due(MachineCall call);
  Result<void> refusal(MachineCall call);
  std::unique_ptr<SnapshotReader> captured(std::unique_ptr<SnapshotReader> reader);

  World& world_;
  Node& node_;
  const GroupId group_;
  std::unique_ptr<StateMachine> port_;
  State state_ = State::whole;
  bool is_blocked_ = false;
  std::uint64_t calls_ = 0;
  std::uint64_t restores_ = 0;
  Duration spent_{0};
  Index reached_;              ///< By the last apply, commit or restore.
  LogTime time_;               ///< Of the last apply.
  std::set<Bytes> unwritten_;  ///< The keys of the records of a commit that found no space.
};

}  // namespace raft::sim
