// Exercises and checks a group's API calls other than ordinary client writes and reads. Codes such
// as A3 refer to the invariants in docs/internals/invariants.md.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "core/random.hpp"
#include "sim/clients/calls.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {

/// The time after which a pending call is cancelled. Needed because the await calls have no
/// deadline of their own.
inline constexpr Duration inquiry_patience = std::chrono::seconds(3);

class Inquiries {
 public:
  using Answer = std::function<void(const Result<Applied>&)>;

  Inquiries(World& world, Calls& calls, GroupId group);

  /// Makes API calls until stop() is called: at random times, and when a replica enters a transient
  /// state (a Phase) such as joining or campaigning.
  void start();
  void stop() { has_stopped_ = true; }

  void read_stale(NodeId node);  ///< R8: a stale read sees entries committed before a restart.
  void back_up(NodeId node);     ///< A3: a backup is intact and as fresh as a linearizable read.
  /// Requests a comparison of the replicas' states. Checks A4: the result must come from a
  /// comparison that began after the request.
  void compare(NodeId node);
  /// A1: a wait for leadership succeeds only on a leader, and a proposal restricted to that
  /// leader's term is never appended in another term.
  void await_leadership(NodeId node);
  void await_membership(NodeId node);  ///< A2: an erased replica reports no outdated membership.
  void await_applied(NodeId node);     ///< A11: returns only after the entry has been applied.
  void read_log(NodeId node);          ///< A11: read_log() returns exactly the executed commands.
  void pipeline(NodeId node);          ///< D12: pipelined commands are applied in order.
  void propose_invalid(NodeId node);   ///< A5: an invalid command is never accepted.
  /// Proposes a command of at least `bytes`. Checks A5: the command may succeed only if it is
  /// within `command_bytes_max`, and may fail with too_large only if it exceeds that limit.
  void propose_sized(NodeId node, std::size_t bytes, const Answer& answer = {});
  /// Returns a unique command.
  Command fresh_command(std::size_t bytes = 0);
  void propose(NodeId node, const replica::Proposal& proposal, const Answer& answer,
               Duration patience = inquiry_patience);

 private:
  struct Pipeline;
  using Call = std::function<replica::Ticket(GroupLife&, const Answer&)>;

  void ask(NodeId node, const char* what, const Call& call, const Answer& answer,
           Duration patience = inquiry_patience);
  void go_on();
  void ask_something(NodeId node);
  void lead(NodeId node, EntryId leadership);
  void send_next(NodeId node, const std::shared_ptr<Pipeline>& pipeline);
  void check_order(NodeId node, const Pipeline& pipeline);
  void check_backup(NodeId node, SnapshotReader& backup, Index granted);
  void check_page(NodeId node, Index from, const LogPage& page);
  Index somewhere();
  Instant deadline(NodeId node, Duration patience = inquiry_patience) const;
  void require(bool is_so, const char* invariant, NodeId node, const std::string& what);

  World& world_;
  Calls& calls_;
  const GroupId group_;
  Checkers& checkers_;
  core::Random random_;
  /// Numbers the commands and requests. It starts far above the numbers that the clients use.
  std::uint64_t last_number_;
  bool has_stopped_ = false;
};

/// Adapts `answer` to a call that completes without a reply.
replica::Done without_reply(const Inquiries::Answer& answer);

}  // namespace raft::sim
