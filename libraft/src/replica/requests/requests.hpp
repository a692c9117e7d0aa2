// Tracks a replica's requests from start to result. A leader starts them at once. Other nodes
// forward them at the end of the event loop iteration, or hold them until a leader is known.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <vector>

#include "replica/context.hpp"
#include "replica/requests/callers.hpp"
#include "replica/requests/deadlines.hpp"
#include "replica/requests/overload.hpp"
#include "replica/requests/results.hpp"
#include "replica/sleep/sleep.hpp"
#include "replica/versions.hpp"

namespace raft::replica {

class Requests {
 public:
  /// A callback that returns the error with which to refuse requests while the state machine's data
  /// is unusable. It returns nullopt if the data is usable.
  using Refusal = std::function<std::optional<Error>()>;

  Requests(Context& context, const Versions& versions, Sleep& sleep, Refusal without_state);

  /// Rejects the request, starts it, or queues it until it can proceed.
  Ticket start(Caller&& caller);
  Ticket await(Event event, AnyDone done, Wait wait = {});
  Ticket read(ReadLevel level, Instant deadline, Read::Function function, Done done);
  Ticket await_applied(Index index, Done done);
  Ticket read_log(Index from, std::size_t bytes_max, std::shared_ptr<LogPage> page, Done done);
  /// Starts a request with the default deadline. `from` is the node that forwarded it, if any.
  Ticket ask(Request request, AnyDone done, NodeId from = {});
  void wait_for(Ticket ticket, Event event) { callers_.wait_for(ticket, event); }
  void cancel(Ticket ticket);
  void answer(Ticket ticket, Result<Applied>&& result);
  /// Completes a request that was never started.
  void complete(AnyDone done, Result<Applied>&& result);
  /// Returns the error with which this node refuses a forwarded request when it cannot act as
  /// leader.
  Error not_leading() const;
  /// Returns Errc::busy if this node is the leader, and its state machine is too far behind to
  /// apply a new command by `deadline`.
  std::optional<Error> overload(Instant deadline);

  // --- the machine ---
  void applied(const Entry& entry, Outcome& outcome);
  void job_took(const std::vector<EntryPtr>& entries, Duration took);
  void membership_applied();
  /// Call this after the applied index has risen. Serves the requests that were waiting for an
  /// index that is now applied.
  void machine_advanced();
  void snapshot_replaces(Index upto);
  void state_lost();
  void prepare_reads(const lifecycle::Tickets& tickets, lifecycle::Workpiece& piece);
  void reads_done(const lifecycle::Workpiece& piece);

  // --- the leader ---
  void granted(const core::ReadGrant& grant);
  /// Dispatches the requests that are waiting for a leader: starts them if this node is the leader,
  /// and otherwise forwards them to the leader.
  void ask_leader();
  void received(NodeId from, ProposeReply reply);
  void received(NodeId from, const ReadReply& reply);
  void received(NodeId from, ServiceReply reply);
  void link_ended(NodeId node);
  bool awaits_answer_of(NodeId node) const;
  /// Whether a caller has asked the leader to remove this node, and waits for the answer.
  bool awaits_own_removal() const;
  /// Whether a write request is waiting to be applied by the local state machine.
  bool awaits_apply() const;
  void leader_changed();
  /// Resends or ends the requests that were forwarded to a former leader. Each tick calls this.
  void leave_former_leaders();
  /// The replica calls this whenever the commit index may have risen.
  void commit_advanced();
  void end_transfers();

  // --- time, and the end ---
  /// Ends the requests whose deadline has passed.
  void expire();
  /// Completes the requests that wait for a membership or leadership change. Called at the end of
  /// an event loop iteration.
  void tell_waiting();
  void answer_all(std::initializer_list<Awaited> events, const Error& error);
  void give_up_all(const Error& error);

  const Callers& callers() const { return callers_; }
  Results& results() { return results_; }
  Deadlines& deadlines() { return deadlines_; }
  const Deadlines& deadlines() const { return deadlines_; }

 private:
  // Defined in requests.cpp.
  bool may_begin_at_once(const Caller& caller);
  void follow_term();
  bool may_send_proposals();
  bool has_open_change_before(Ticket ticket) const;
  bool is_committed(const Caller& change) const;
  bool is_giving_way() const;
  std::optional<Error> reason_to_refuse(const Caller& caller, bool begins) const;
  std::optional<Error> reason_to_refuse(const Command& command, bool begins) const;
  std::optional<Error> ask_machine(Proposal& proposal) const;
  Error too_old(const Proposal& proposal) const;
  void begin(Ticket ticket);
  void begin(Ticket ticket, Proposal& proposal);
  void begin(Ticket ticket, Read& read);
  void begin(Ticket ticket, Change& change);
  void begin(Ticket ticket, Transfer& transfer);
  void entry_applied(Ticket ticket, Outcome& outcome);
  void confirm_forwarded_changes();
  void drop_overtaken();
  void granted(Ticket ticket, Index index);
  void serve(Ticket ticket);
  Error no_leader(const Request& request) const;
  void give_up(Ticket ticket, Error error);

  // Defined in forwarding.cpp.
  void pass_on(Ticket ticket, NodeId leader);
  void wait_for_answer(Ticket ticket, NodeId leader);
  template <class... Kinds>
  std::optional<Ticket> answered_by(NodeId from, RequestId id);
  void refused(Ticket ticket, Error error);
  void wait_for_leader(Ticket ticket);
  void lost(Ticket ticket, const char* why);

  // Defined in log_reading.cpp.
  static util::UniqueFunction<void(const Machine&)> find_skipped(const LogRead& read);
  void read_entries(Ticket ticket);

  Context& context_;
  core::Core& core_ = context_.core;
  const Versions& versions_;
  Sleep& sleep_;
  const Refusal refusal_without_state_;
  const Index committed_at_start_ = core_.commit();

  /// The id of the last request sent to another node. It starts at a random value, so that a late
  /// reply to a request from before a restart matches no new request. Ids based on the node's count
  /// of restarts could repeat, because replacing the disk resets that count.
  std::uint64_t last_question_;
  Callers callers_{last_question_ / 2 + 1};
  Results results_;
  Deadlines deadlines_{context_};
  Overload overload_{context_.options.timing.election_timeout};
  /// The term that follow_term() last saw. A new term ends the current chain: the sequence of
  /// proposals that one leader must append in order (see Callers).
  Term chain_term_;
  /// The time by which a former leader is expected to have rejected the requests forwarded to it.
  Instant refusals_due_{};
  Term committed_term_;  ///< The term of the last committed entry.
  /// The earliest time to forward requests again after the leader has refused one.
  Instant ask_again_at_{};
};

}  // namespace raft::replica
