// Wraps a state machine. It injects every failure that <libraft/state_machine.hpp> allows, and
// checks that the replica calls the machine only as that header promises.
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
  /// The wrapper is durable if `inner` is. `inner`, `world` and `node` must outlive it.
  FaultyMachine(StateMachine& inner, World& world, Node& node, GroupId group);

  /// Returns the state machine to give to the replica.
  StateMachine& port() { return *port_; }
  /// Called when a read function runs, to check that reading is allowed now.
  void is_read();
  /// Returns the number of potentially blocking calls so far. While the state machine hangs, the
  /// simulator delays any worker job that makes such a call.
  std::uint64_t calls() const { return calls_; }
  /// The total simulated time charged for slow commands, reads and snapshot captures.
  Duration spent() const { return spent_; }
  std::uint64_t restores() const { return restores_; }
  /// Whether the last commit, restore or quarantine failed for lack of space.
  bool is_blocked() const { return is_blocked_; }
  bool has_failed() const { return state_ == State::failed; }

 private:
  template <class Base>
  class Port;
  class VolatilePort;
  class DurablePort;

  enum class State : std::uint8_t {
    whole,
    staged,       ///< A commit failed for lack of space, so its changes are still pending.
    torn,         ///< A restore has failed halfway.
    quarantined,  ///< The next call is restore().
    restored,     ///< The next call is on_restored().
    failed,       ///< An error has stopped the replica.
  };

  void begin(const char* call, std::initializer_list<State> allowed);
  void allow(const char* call, std::initializer_list<State> allowed);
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
  Index reached_;              ///< The index of the last apply, commit or restore.
  LogTime time_;               ///< The log time of the last entry applied.
  std::set<Bytes> unwritten_;  ///< The meta record keys of a commit that failed for lack of space.
};

}  // namespace raft::sim
