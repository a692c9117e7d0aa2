// The replica of one group: feeds the core, carries out the work that it gives, answers callers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/options.hpp>
#include <libraft/request.hpp>
#include <libraft/status.hpp>
#include "core/core.hpp"
#include "core/invariants.hpp"
#include "protocol/hello.hpp"
#include "protocol/service.hpp"
#include "replica/lifecycle/machine_runner.hpp"
#include "replica/members/preference.hpp"
#include "replica/members/versions.hpp"
#include "replica/repair/comparisons.hpp"
#include "replica/repair/healer.hpp"
#include "replica/requests/callers.hpp"
#include "replica/requests/leader_clock.hpp"
#include "replica/serial_queue.hpp"
#include "replica/snapshots/compaction.hpp"
#include "replica/snapshots/snapshot_receiver.hpp"
#include "replica/snapshots/snapshot_sender.hpp"
#include "replica/snapshots/snapshots.hpp"
#include "storage/snapshot_files.hpp"
#include "util/log.hpp"

namespace raft::replica {

namespace lifecycle {
struct FirstState;
}

/// The identity of this replica.
struct Self {
  NodeId id;
  InstanceId instance;
  BootNumber boot;
  std::uint64_t seed = 0;    ///< Another one for each start, random for each data directory.
  std::string address = {};  ///< What others dial to reach it; empty: what the membership says.
};

/// Requests and events only feed the core and ask the driver for one pump() at the end of the turn.
/// Callers' completions run in run_completions(), after the pump, never inside a request. Used by
/// one thread; needs no lock, clock or thread of its own.
class Replica final : lifecycle::MachineRunner::Listener {
 public:
  /// Restores the machine to the state on disk, then creates the replica. Blocks. Errors: corrupt,
  /// data_missing, newer_format, storage_failed, invalid_argument (options), and those of the
  /// machine; the detail says what to do.
  static Result<std::unique_ptr<Replica>> open(const Self& self, const GroupOptions& options,
                                               RecoveredLog recovered, StateMachine& machine,
                                               const Ports& ports);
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
  /// Completes the request with an error; a proposed command may still be applied.
  void cancel(Ticket ticket);
  void set_priority(std::uint32_t priority);

  // --- events ---
  void receive(const Message& message);
  /// `reply` answers on the connection that the request came on; empty: on the control connection.
  using Reply = util::UniqueFunction<void(ServiceMessage)>;
  void receive(ServiceMessage message, Reply reply);
  void peer_connected(NodeId peer);
  void peer_lost(NodeId peer);
  /// See Core::peer_is_sending(). `held_up`: by how much the link's delay has grown lately.
  void peer_is_sending(NodeId peer, Duration clock, Instant at, Duration held_up = {});
  /// Bytes have come on the peer's connection for snapshots.
  void chunks_are_arriving(NodeId peer, Instant at) { receiver_.bytes_arrived(peer, at); }
  /// A peer has refused this node's hello.
  void refused(NodeId peer, const Refused& why);
  /// A sleeping replica needs only one a second.
  void tick();
  /// Ends its sleep. `by`: a peer that is awake.
  void wake_up(NodeId by = {});
  /// Stops the replica for good: callers get the error, and no more messages are sent.
  void fail(Error error);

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
  Status status() const;
  GroupId group() const { return options_.group; }
  const core::Core& core() const { return core_; }
  /// The leader that Driver::leader_changed() was told last.
  NodeId told_leader() const { return leader_; }
  const std::optional<Error>& failure() const { return failure_; }
  bool is_asleep() const { return asleep_since_.has_value(); }
  bool is_healing() const {
    const lifecycle::Healing* const healing = machine_.state().healing();
    return healing != nullptr && !healing->is_final;
  }
  const LoggedMembership& applied_membership() const { return applied_membership_; }
  /// The group's part of this node's hello: its term, its log, and the entry that names this node.
  Standing standing() const;
  /// No request is pending, and everything is on disk.
  bool is_idle() const;

 private:
  Replica(const Self& self, const GroupOptions& options, RecoveredLog recovered,
          std::unique_ptr<Machine> machine, const SnapshotMeta& applied,
          lifecycle::FirstState first, const Ports& ports);

  // replica.cpp
  Instant now();
  void carry_out(core::Ready& ready);
  void send(const Message& message);
  void persist(const PersistWork& work);
  void persisted(std::uint64_t number, const Storage::Written& written);
  void fetch(const core::LogFetch& fetch);
  void no_entries_to_apply(const core::LogFetch& wanted, const Error& error);
  void soft_state_changed(const core::SoftState& soft);
  void observe(const core::Note& note);
  void act_on(const core::Note& note);
  void fail_if_removed();
  void fail_if_too_old();
  void out_of_memory();
  void maintain_version();
  void tell_versions(NodeId peer);
  void tell_trouble(Instant now);
  void follow_preference();
  void contradicted(NodeId by, const std::string& how);
  void disconnect_stranger(NodeId peer, const std::string& why);
  void wake();

  // status.cpp
  std::pair<std::size_t, std::size_t> voters_in_reach() const;
  Error no_leader() const;
  void add_health(Status& status, Instant now) const;

  // advancing.cpp
  lifecycle::Circumstances circumstances() override;
  void machine_changed() override;
  void prepare(const lifecycle::Job& job, lifecycle::Workpiece& piece) override;
  void job_done(const lifecycle::Job& job, lifecycle::Workpiece& piece) override;
  void applied(const std::vector<EntryPtr>& entries, std::vector<Outcome> outcomes);
  void drop_overtaken(EntryId applied);
  void machine_reached(Index index);
  void fetch_snapshot(const core::SnapshotWanted& wanted);
  void snapshot_ended(const core::SnapshotWanted& wanted, const Result<void>& result);
  void replace_state(const SnapshotInfo& file);
  void restored(const SnapshotInfo& file);
  void snapshot_taken(const Result<void>& result, Index upto);
  void tell_durable_callers();
  void maintain_log();

  // requests.cpp
  Instant default_deadline_from_now();
  Ticket start(Caller&& caller);
  bool may_begin_at_once(const Caller& caller);
  bool may_send_proposals();
  std::optional<Error> reason_to_refuse(const Caller& caller, bool begins) const;
  std::optional<Error> shortage() const;
  std::optional<Error> reason_to_refuse(const Command& command, bool begins) const;
  void begin(Ticket ticket);
  void begin(Ticket ticket, Proposal& proposal);
  void begin(Ticket ticket, Read& read);
  void begin(Ticket ticket, Change& change);
  void begin(Ticket ticket, Transfer& transfer);
  void begin(Ticket, TakeSnapshot&) {}  // Needs no leader.
  void begin(Ticket, Wait&) {}
  void begin(Ticket, LogRead&) {}
  void entry_applied(Ticket ticket, Outcome& outcome);
  void tell_if_simple_again();
  void granted(const core::ReadGrant& grant);
  void granted(Ticket ticket, Index index);
  void serve(Ticket ticket);
  void ask_leader();
  void pass_on(Ticket ticket, NodeId leader);
  void wait_for_answer(Ticket ticket, NodeId leader);
  void refused(Ticket ticket, Error error);
  void wait_for_leader(Ticket ticket);
  void lost(Ticket ticket, const char* why);
  void link_ended(NodeId node);
  void leave_former_leader();
  void expire();
  void give_up_all(const Error& error);
  void give_up(Ticket ticket, Error error);
  void answer(Ticket ticket, Result<Applied>&& result);
  void count(const Caller& caller, const Result<Applied>& result);
  void complete(AnyDone done, Result<Applied>&& result);

  // forwarding.cpp
  bool leads() const;
  Error not_leading() const;
  bool start_forwarded(NodeId from, Request request, AnyDone done, const Expiry& expiry);
  void on(NodeId from, ProposeRequest request);
  void on(NodeId from, const ReadRequest& request);
  void on(NodeId from, ChangeRequest request, Reply reply);
  void on(NodeId from, const TransferRequest& request, Reply reply);
  void on(NodeId from, JoinRequest request, Reply reply);
  Done answer_with(NodeId to, RequestId id, Reply reply);
  template <class... Requests>
  std::optional<Ticket> answered_by(NodeId from, RequestId id);
  void on(NodeId from, ProposeReply reply);
  void on(NodeId from, const ReadReply& reply);
  void on(NodeId from, ServiceReply reply);

  void tell_address();

  // waiting.cpp
  Ticket await(Event event, AnyDone done, Wait wait = {});
  Term term_of_leadership() const;
  void tell_waiting();
  void tell_rulings();
  void ask_for_comparison();

  // log_reading.cpp
  static util::UniqueFunction<void(const Machine&)> find_skipped(const LogRead& read);
  void read_entries(Ticket ticket);

  // sleeping.cpp
  bool is_quiet(Instant now) const;
  bool needs_to_wake(Instant now) const;
  bool is_gone(const core::Progress& peer, Instant now) const;
  bool may_peers_sleep(Instant now) const;
  void sleep_if_idle();
  void wake_peers();

  // healing.cpp
  void tick_integrity(Instant now);
  void state_lost();
  std::optional<Error> damage() const;
  std::optional<Error> refusal_without_state() const;
  void heard_from_source(NodeId from, const HealReply& reply);
  HealReply help_to_heal(NodeId peer, const HealRequest& request);

  const Self self_;
  const GroupOptions options_;
  Ports ports_;
  core::Core core_;
  core::Previous previous_;
  SerialQueue files_queue_;
  lifecycle::MachineRunner machine_;
  SnapshotSender sender_;
  SnapshotReceiver receiver_;
  Versions versions_;
  Preference preference_{options_, core_, versions_};
  Comparisons comparisons_;
  Counters counters_;
  Index reached_;  ///< Applied by the machine, as known on this thread.
  const Index committed_at_start_;
  Snapshots snapshots_;
  Compaction compaction_;
  std::optional<Healer> healer_;  ///< Follows from the machine's condition: see machine_changed().
  /// Peers that heal: HealRequest::confirmed_after, and this log's end when they first asked so.
  std::map<NodeId, std::pair<Index, Index>> borrowers_;

  /// Number of the last request to another node. Begins at random: with a new directory boots are
  /// counted anew, and answers to the former one must fit no request.
  std::uint64_t last_question_;
  Callers callers_;
  Term chain_term_;                                ///< Of the present chain of proposals.
  std::map<NodeId, std::uint64_t> broken_chains_;  ///< Of peers; see Callers.
  Instant ask_again_at_{};                         ///< After a forwarded request was refused.
  LeaderClock leader_clock_;
  std::set<NodeId> connected_;

  /// A result that its caller gets at the end of the turn.
  struct Completion {
    AnyDone done;
    Result<Applied> result;

    std::size_t bytes() const { return result ? result->reply.size() : 0; }
  };
  std::vector<Completion> completions_;
  std::size_t untold_bytes_ = 0;  ///< Of the replies in `completions_`.
  bool is_pumping_ = false;       ///< wake() need not ask for another turn.

  Instant looked_at_clock_;  ///< When now() was called last.
  std::optional<Error> failure_;
  bool stopping_ = false;
  NodeId leader_;  ///< As last told by the core.
  Instant led_since_{};
  std::optional<Instant> leader_lost_at_;  ///< When the former leader was last heard from.
  Duration elected_in_{};
  bool is_address_told_ = false;
  Instant no_address_before_{};  ///< An update is under way.
  LoggedMembership applied_membership_;
  Term applied_term_;  ///< Of the last applied entry.

  std::optional<Instant> asleep_since_;
  std::optional<SleepRequest> sleep_asked_;  ///< By the leader, in this turn.
  std::vector<NodeId> to_wake_;
  Instant busy_at_{};  ///< The last request, entry or waking.
  Index last_when_busy_;

  std::optional<core::LogFetch> fetch_again_;  ///< A read that failed for lack of space.
  Instant fetch_again_at_{};

  Instant last_maintenance_{};
  std::optional<Instant> tell_trouble_at_;
  std::optional<Instant> absurd_term_logged_;
};

}  // namespace raft::replica
