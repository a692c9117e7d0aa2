// The replica of one group: feeds the core, carries out the work that it gives, and passes events
// on to the parts that own requests, sleep, snapshots and repair.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/request.hpp>
#include "core/invariants.hpp"
#include "protocol/hello.hpp"
#include "replica/context.hpp"
#include "replica/members/upkeep.hpp"
#include "replica/repair/repair.hpp"
#include "replica/requests/forwarded.hpp"
#include "replica/snapshots/stop_preparation.hpp"

namespace raft::replica {

/// Requests and events only feed the core and ask the driver for one pump() at the end of the turn.
/// Callers' completions run in run_completions(), after the pump, never inside a request. Used by
/// one thread; needs no lock, clock or thread of its own.
class Replica final : lifecycle::MachineRunner::Listener {
 public:
  /// Restores the machine to the state on disk, then creates the replica. Blocks. Errors: corrupt,
  /// data_missing, newer_format, storage_failed, invalid_argument (options), and those of the
  /// machine; the detail says what to do.
  static Result<std::unique_ptr<Replica>> open(const Self& self, const TunedOptions& options,
                                               RecoveredLog recovered, StateMachine& machine,
                                               const Ports& ports,
                                               const util::ProgressLog& progress = {});
  ~Replica();

  // --- requests; `done` is called exactly once. What needs a leader waits for one until its
  // deadline, which is `default_deadline` from now where none is given. ---
  Ticket propose(Command command, Instant deadline, Proposal::Done done,
                 std::uint32_t machine_version = 1);
  Ticket submit(Proposal&& proposal, Instant deadline, Proposal::Done done);
  /// `function`, if any, runs where the machine runs, between two applies.
  Ticket read(ReadLevel level, Instant deadline, Read::Function function, Done done);
  Ticket change_membership(MembershipChange change, Done done);
  Ticket transfer_leadership(NodeId target, Done done);
  Ticket take_snapshot(Done done);
  Ticket prepare_stop(Duration budget, Done done);
  /// These have no deadline. The term of the leadership is in the result's id.
  Ticket compare(Done done);
  Ticket trust_state(NodeId trusted, Done done);
  Ticket await_applied(Index index, Done done);
  /// `page` is filled when `done` is called, also beside the error `compacted`.
  Ticket read_log(Index from, std::size_t bytes_max, std::shared_ptr<LogPage> page, Done done);
  Ticket await_leadership(Proposal::Done done);
  Ticket await_leadership_end(Term term, Done done);
  Ticket await_membership(Index after, Done done);
  /// All of the state as the bytes of a snapshot file. Only within the function of a read().
  std::unique_ptr<SnapshotReader> back_up();
  /// The last entry that the machine has applied. Only within the function of a read().
  Index index_of_read() const;
  /// Completes the request with an error; a proposed command may still be applied.
  void cancel(Ticket ticket);
  void set_priority(std::uint32_t priority);
  /// See Core::set_copied().
  void set_copied(bool is_copied) { core_.set_copied(is_copied); }

  // --- events ---
  void receive(const Message& message);
  using Reply = replica::Reply;
  void receive(ServiceMessage message, Reply reply);
  void peer_connected(NodeId peer);
  void peer_lost(NodeId peer);
  /// See Core::peer_is_sending().
  void peer_is_sending(NodeId peer, Duration clock, Instant at);
  /// Bytes have come on the peer's connection for snapshots.
  void chunks_are_arriving(NodeId peer, Instant at) {
    snapshots_.receiver().bytes_arrived(peer, at);
  }
  /// A peer has refused this node's hello.
  void refused(NodeId peer, const Refused& why);
  /// A sleeping replica needs only one a second.
  void tick();
  /// Ends its sleep. `by`: a peer that is awake.
  void wake_up(NodeId by = {}) { sleep_.wake_up(by); }
  /// Stops the replica for good: callers get the error, and no more messages are sent.
  void fail(Error error) { context_.fail(std::move(error)); }

  // --- the turn ---
  void pump();
  /// Hands results to their callers until the replies exceed `bytes_max` in all. The rest follows
  /// in later turns, so that a node stays alive while callers work on large replies.
  void run_completions(std::size_t bytes_max = std::numeric_limits<std::size_t>::max());

  /// Refuses new requests with `stopped`; pending ones continue, unless they only wait.
  void wind_down();
  /// Completes all pending requests: `stopped` if certainly not applied, else unknown_outcome.
  void stop();

  // --- state ---
  /// The first call comes from the thread that has opened the replica, before it has any peer. That
  /// call must not reach the transport or the host, which belong to another thread.
  Status status() const;
  GroupId group() const { return context_.options.group; }
  const core::Core& core() const { return core_; }
  /// The leader that Driver::leader_changed() was told last.
  NodeId told_leader() const { return context_.told_leader; }
  std::optional<Error> failure() const { return context_.failure(); }
  bool is_asleep() const { return sleep_.since().has_value(); }
  bool is_healing() const {
    const lifecycle::Healing* const healing = context_.machine.state().healing();
    return healing != nullptr && !healing->is_final;
  }
  const LoggedMembership& applied_membership() const { return context_.applied_membership; }
  /// The group's part of this node's hello: its term, its log, and the entry that names this node.
  Standing standing() const;
  bool awaits_answer_of(NodeId peer) const { return requests_.awaits_answer_of(peer); }
  /// No request is pending, and everything is on disk.
  bool is_idle() const;

 private:
  Replica(const Self& self, const TunedOptions& options, RecoveredLog recovered,
          std::unique_ptr<Machine> machine, const SnapshotMeta& applied,
          lifecycle::FirstState first, const Ports& ports);

  // replica.cpp
  void carry_out(core::Ready& ready);
  void persist(const PersistWork& work);
  void persisted(std::uint64_t number, const Storage::Written& written);
  void fetch(const core::LogFetch& fetch);
  void no_entries_to_apply(const core::LogFetch& wanted, const Error& error);
  void soft_state_changed(const core::SoftState& soft);
  void observe(const core::Note& note);
  void log_change_of_members(Index index) const;
  bool does_leaders_work(Instant now) const;
  void tell_trouble(Instant now);
  bool is_quiet(Instant now) const;
  bool needs_to_wake(Instant now) const;
  bool has_removal_to_apply() const;
  void fail_if_removed();
  void fail_if_too_old();
  void failed(const Error& why);
  void out_of_memory();

  // receiving.cpp
  void dispatch(NodeId from, ServiceBody& body, Reply reply);
  void act_on(const core::Note& note);
  void contradicted(NodeId by, const std::string& how);
  void disconnect_stranger(NodeId peer, const std::string& why);

  // advancing.cpp
  lifecycle::Circumstances circumstances() override;
  void machine_changed(bool was_healing) override;
  void prepare(const lifecycle::Job& job, lifecycle::Workpiece& piece) override;
  void job_done(const lifecycle::Job& job, lifecycle::Workpiece& piece) override;
  void applied(const std::vector<EntryPtr>& entries, std::vector<Outcome> outcomes);
  void restored(const SnapshotInfo& file);
  void membership_applied(const LoggedMembership& logged);
  void machine_reached(Index index);

  // status.cpp
  void add_replication(Status& status, Instant now) const;
  void add_health(Status& status, Instant now) const;
  bool is_silent(const MemberStatus& member) const;

  Context context_;
  core::Core& core_ = context_.core;
  core::Previous previous_;
  Versions versions_;
  Sleep sleep_;
  Requests requests_;
  Forwarded forwarded_{context_, requests_};
  Snapshots snapshots_;
  StopPreparation stop_preparation_{context_, requests_, snapshots_};
  Repair repair_;
  Upkeep upkeep_{context_, sleep_, requests_, versions_};

  DatedTime dated_of_job_;  ///< A copy for the machine's running job, which may not ask the core.
  Instant led_since_{};
  std::optional<Instant> leader_lost_at_;  ///< When the former leader was last heard from.
  Duration elected_in_{};
  std::optional<core::LogFetch> fetch_again_;  ///< A read that failed for lack of space.
  Instant fetch_again_at_{};
  Instant last_maintenance_{};
  std::optional<Instant> tell_trouble_at_;
  std::optional<Instant> absurd_term_logged_;
};

}  // namespace raft::replica
