// The calls of one group beside its clients' writes and reads, each with a check of its effect.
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

/// Then a call is cancelled: those that only wait have no deadline.
inline constexpr Duration inquiry_patience = std::chrono::seconds(3);

class Inquiries {
 public:
  using Answer = std::function<void(const Result<Applied>&)>;

  Inquiries(World& world, Calls& calls, GroupId group);

  /// Makes calls at random, and on replicas that enter a short phase, until stop().
  void start();
  void stop() { has_stopped_ = true; }

  void read_stale(NodeId node);        ///< R8.
  void back_up(NodeId node);           ///< A3.
  void compare(NodeId node);           ///< A4.
  void await_leadership(NodeId node);  ///< A1, also for a proposal that is bound to the term.
  void await_membership(NodeId node);  ///< A2.
  void await_applied(NodeId node);     ///< A11.
  void read_log(NodeId node);          ///< A11.
  void pipeline(NodeId node);          ///< D12.
  void propose_invalid(NodeId node);   ///< A5.
  /// A5: a command of the simulator with at least so many bytes is refused if they are too many.
  void propose_sized(NodeId node, std::size_t bytes, const Answer& answer = {});
  /// A command that no other one equals.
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
  std::uint64_t last_number_;  ///< Of commands and requests; far above those of the clients.
  bool has_stopped_ = false;
};

/// The callback of a call without a reply.
replica::Done without_reply(const Inquiries::Answer& answer);

}  // namespace raft::sim
