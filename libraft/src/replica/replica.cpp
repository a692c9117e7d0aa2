#include "replica/replica.hpp"

#include <algorithm>
#include <iterator>
#include <new>
#include <utility>

#include "core/describe.hpp"
#include "replica/bootstrap/founding.hpp"
#include "replica/host/options_check.hpp"
#include "replica/lifecycle/first_state.hpp"
#include "util/assert.hpp"

namespace raft::replica {
namespace {

Duration campaign_delay(std::uint32_t priority, const Timing& timing) {
  return priority == 0 ? 5 * timing.election_timeout : Duration{0};
}

core::Options core_options(const Self& self, const GroupOptions& options) {
  core::Options core;
  core.id = self.id;
  core.instance = self.instance;
  core.boot = self.boot;
  core.seed = self.seed;
  core.timing = options.timing;
  core.limits = options.limits;
  core.pre_vote = options.pre_vote;
  core.check_quorum = options.check_quorum;
  core.lease_reads = options.lease_reads;
  core.thrifty = options.thrifty;
  core.campaign_delay = campaign_delay(options.priority, options.timing);
  return core;
}

std::string in_milliseconds(Duration duration) {
  return std::to_string(duration / std::chrono::milliseconds(1)) + " ms";
}

std::string reason_of(const core::Handover& handover) {
  switch (handover.why) {
    case core::Trouble::no_machine:
      return "this node's state is being replaced";
    case core::Trouble::full_disk:
      return "this node's disk is short of space";
    case core::Trouble::stuck_disk:
    case core::Trouble::slow_disk:
      return "this node's disk takes " + in_milliseconds(handover.health.sync_time) +
             " for a write of the log, and others are quicker";
    case core::Trouble::stuck_machine:
    case core::Trouble::slow_machine:
      break;
  }
  return "entries wait " + in_milliseconds(handover.health.apply_delay) +
         " for this node's state machine, and others are quicker";
}

}  // namespace

Result<std::unique_ptr<Replica>> Replica::open(const Self& self, const GroupOptions& options,
                                               RecoveredLog recovered, StateMachine& machine,
                                               const Ports& ports) {
  if (const Result<void> checked = check(options); !checked) return checked.error();
  const Result<void> fits = check_version(self.id, newest_version(options), recovered.version());
  if (!fits) return fits.error();
  auto own = std::make_unique<Machine>(machine);
  if (own->is_durable()) ports.files.set_state_on_disk();
  if (options.integrity.compare) ports.files.set_marks_copies();
  auto first = lifecycle::first_state(*own, recovered, options, self.id, self.instance, ports);
  if (!first) return first.error();
  const bool has_state = std::holds_alternative<lifecycle::Serving>(first->condition);
  const SnapshotMeta applied =
      has_state ? own->applied() : SnapshotMeta{{}, {}, recovered.base.membership};
  return std::unique_ptr<Replica>(new Replica(self, options, std::move(recovered), std::move(own),
                                              applied, *std::move(first), ports));
}

Replica::Replica(const Self& self, const GroupOptions& options, RecoveredLog recovered,
                 std::unique_ptr<Machine> machine, const SnapshotMeta& applied,
                 lifecycle::FirstState first, const Ports& ports)
    : self_(self),
      options_(options),
      ports_(ports),
      core_(core_options(self, options), {std::move(recovered), first.applied}, ports.driver.now()),
      files_queue_(ports.worker),
      machine_(std::move(machine), std::move(first.condition), *this, ports, files_queue_),
      sender_(transfer_limits(options), core_, ports.transport, options.group, ports.worker,
              ports.driver, ports.files),
      receiver_(self.id, transfer_limits(options), ports.transport, options.group, files_queue_,
                ports.driver, ports.files,
                [this](const core::SnapshotWanted& wanted, const Result<void>& result) {
                  snapshot_ended(wanted, result);
                }),
      versions_(self.id, self.instance, options, ports.transport, connected_),
      comparisons_(options, core_, ports, files_queue_, std::move(first.marks)),
      reached_(applied.last.index),
      committed_at_start_(core_.commit()),
      snapshots_(core_, options.retention, ports, machine_, files_queue_, sender_,
                 [this](const Result<void>& result, Index upto) { snapshot_taken(result, upto); }),
      compaction_(core_, options.retention, ports, machine_, snapshots_, sender_,
                  [this](const Result<void>& result) { result ? wake() : fail(result.error()); }),
      last_question_(core::Random(self.seed).next()),
      callers_(last_question_ / 2 + 1),
      looked_at_clock_(ports.driver.now()),
      applied_membership_(applied.membership) {
  compaction_.recovered(first.log_bytes);
  if (first.newest) snapshots_.file_is_there(*first.newest);
  if (machine_.state().healing() != nullptr) {
    state_lost();
  } else if (!machine_.state().follows_log()) {
    core_.lose_machine();
    core_.replace_machine(first.applied);
  }
}

Replica::~Replica() = default;

// --- events ---

/// The present time; whatever is told to the core takes it from here. It is asked for at every tick
/// at least: after a longer gap the process was suspended, and the core must know that first, or it
/// takes the time for silence of the others.
Instant Replica::now() {
  if (asleep_since_) return ports_.driver.now();
  const Duration usual = options_.timing.tick + options_.timing.heartbeat;
  const Instant now = ports_.driver.now();
  const Duration gap = now - std::exchange(looked_at_clock_, now);
  if (gap > usual) core_.stood_still(gap - usual);
  return now;
}

void Replica::receive(const Message& message) try {
  // No correct node gets that far ahead in one step; to adopt such a term would use up the numbers.
  constexpr std::uint64_t leap_max = std::uint64_t{1} << 32;
  // A peer that sends one may send thousands: one line per pause tells their count.
  constexpr Duration absurd_term_log_pause = std::chrono::seconds(10);
  if (message.term.value > core_.term().value + leap_max) {
    ++counters_.absurd_terms;
    ports_.transport.disconnect(message.from, "its term is absurd");
    const Instant now = this->now();
    if (absurd_term_logged_ && now - *absurd_term_logged_ < absurd_term_log_pause) return;
    absurd_term_logged_ = now;
    RAFT_LOG(ports_.log, error,
             "ignored a message with an absurd term, the " +
                 std::to_string(counters_.absurd_terms) + ". so far: " + describe(message));
    return;
  }
  if (failure_) return;
  // The last heartbeats are answered when the leader sleeps already.
  const bool is_late = std::holds_alternative<HeartbeatReply>(message.body);
  if (asleep_since_ && is_late && message.term == core_.term()) return;
  sleep_asked_.reset();
  wake_up(message.from);
  const Instant now = this->now();
  core_.receive(message, now, ports_.transport.is_proven(message.from));
  if (message.from == core_.leader() && message.term == core_.term()) {
    leader_clock_.heard(message, now);
  }
  wake();
} catch (const std::bad_alloc&) {
  out_of_memory();
}

/// A new connection may replace one whose end was never reported, for example after a power cut of
/// the peer. Requests forwarded over the old one get no answer.
void Replica::peer_connected(NodeId peer) {
  wake_up();
  core_.peer_connected(peer, now());
  comparisons_.seek_confirmation();
  borrowers_.erase(peer);
  connected_.insert(peer);
  versions_.forget(peer);
  link_ended(peer);
  wake();
}

void Replica::peer_lost(NodeId peer) {
  wake_up();
  core_.peer_lost(peer, now());
  connected_.erase(peer);
  versions_.forget(peer);
  link_ended(peer);
  wake();
}

/// The request that wakes a sleeping follower may be held up, too.
void Replica::peer_is_sending(NodeId peer, Duration clock, Instant at, Duration held_up) {
  if (failure_) return;
  if (!asleep_since_) {
    core_.peer_is_sending(peer, clock, at, now());
  } else if (peer == core_.leader() && held_up >= 2 * options_.timing.heartbeat) {
    core_.reassure_leader(now());
  }
  if (core_.has_ready()) wake();
}

/// A peer has refused this node's hello: this replica fails if its id is taken, or if it was
/// removed, restored from an old copy, or is too old for the group.
void Replica::refused(NodeId peer, const Refused& why) {
  if (!core_.knows(peer)) return;
  if (why.reason == Refusal::rolled_back) return fail({Errc::id_taken, why.detail});
  if (why.reason == Refusal::version && why.membership > Index{} && why.group == group()) {
    return fail({Errc::newer_format, why.detail});
  }
  if (why.reason != Refusal::id_taken && why.reason != Refusal::removed) return;
  // Ignore peers with an older membership than ours. Ignore all of them while no committed entry
  // names this node: it is still joining, and they may remember an earlier node with its id. The
  // member that it asks to join tells it whether the id is free.
  if (why.membership < core_.membership().index || !core_.was_named()) return;
  fail({why.reason == Refusal::removed ? Errc::removed : Errc::id_taken, why.detail});
}

void Replica::tick() try {
  if (failure_ || (asleep_since_ && !needs_to_wake(ports_.driver.now()))) return;
  wake_up();
  machine_.look();
  if (failure_) return;
  const Instant now = this->now();
  core_.disk_is_full(shortage().has_value(), now);
  if (sender_.has_waiting() && machine_.state().is_capturing()) core_.captures_for_peer(now);
  core_.tick(now);
  expire();
  machine_.go_on();
  if (failure_) return;
  if (fetch_again_ && now >= fetch_again_at_) fetch(*std::exchange(fetch_again_, std::nullopt));
  sender_.tick();
  receiver_.tick();
  tick_integrity(now);
  if (failure_) return;
  if (now - last_maintenance_ >= std::chrono::milliseconds(100)) {
    last_maintenance_ = now;
    if (!healer_) maintain_log();
    if (failure_) return;
    tell_address();
    maintain_version();
    ask_for_comparison();
    follow_preference();
    tell_trouble(now);
  }
  if (core_.has_ready() || callers_.waiting_for({Awaited::leader})) wake();
} catch (const std::bad_alloc&) {
  out_of_memory();
}

void Replica::maintain_version() {
  const MembershipPtr membership = core_.membership().membership;
  if (versions_.ask(*membership, now())) wake();
  if (!leads()) return;
  const ClusterVersion agreed = versions_.agreed(*membership);
  if (agreed == membership->version || !core_.raise_version(agreed, now())) return;
  RAFT_LOG(ports_.log, warning,
           "raising the cluster version from " + to_string(membership->version) + " to " +
               to_string(agreed) + ": earlier releases cannot run this cluster any more");
}

void Replica::tell_versions(NodeId peer) {
  versions_.answer(peer, core_.health(), shortage().has_value());
}

/// What keeps a replica from serving goes into its log once a minute.
void Replica::tell_trouble(Instant now) {
  const Health health = core_.health();
  const Duration stuck = 10 * options_.timing.election_timeout;
  std::string trouble;
  if (const std::optional<Error> lost = damage()) {
    trouble = "this replica is still healing: " + lost->detail;
  } else if (health.sync_time >= stuck) {
    trouble = "a write of the log takes " + in_milliseconds(health.sync_time);
  } else if (health.apply_delay >= stuck && !shortage()) {
    trouble = "entries wait " + in_milliseconds(health.apply_delay) + " for the state machine";
  }
  if (trouble.empty()) return tell_trouble_at_.reset();
  if (!tell_trouble_at_) tell_trouble_at_ = healer_ ? now + stuck : now;
  if (now < *tell_trouble_at_) return;
  tell_trouble_at_ = now + std::chrono::minutes(1);
  RAFT_LOG(ports_.log, warning, trouble);
}

void Replica::set_priority(std::uint32_t priority) {
  if (failure_) return;
  wake_up();
  versions_.set_priority(priority);
  core_.set_campaign_delay(campaign_delay(priority, options_.timing));
  for (const NodeId peer : connected_) {
    if (core_.knows(peer) && ports_.transport.version_with(peer) >= 2) tell_versions(peer);
  }
  wake();
}

void Replica::follow_preference() {
  if (core_.is_leader()) core_.avoid_as_successors(preference_.reluctant());
  const auto ended = [this](const Result<void>& result) {
    preference_.step_ended(result.has_value());
  };
  switch (preference_.next_step(!stopping_ && !healer_ && !shortage(), now())) {
    case Preference::Step::probe:
      read(ReadLevel::linearizable, now() + options_.timing.election_timeout, {}, ended);
      break;
    case Preference::Step::take_over:
      RAFT_LOG(ports_.log, info, "asking for leadership, as this node is preferred");
      transfer_leadership(self_.id, ended);
      break;
    case Preference::Step::none:
      break;
  }
}

// --- the turn ---

void Replica::pump() try {
  is_pumping_ = true;
  wake_peers();
  if (!failure_) machine_.go_on();
  while (!failure_) {
    ask_leader();
    if (!core_.has_ready()) break;
    core::Ready ready = core_.take_ready(now());
    // Checked before anything is sent or written, so that an error stays in this process.
    const auto violation = core::check_invariants(core_, previous_);
    RAFT_ASSERT(!violation, *violation);
    carry_out(ready);
  }
  tell_waiting();
  sleep_if_idle();
  is_pumping_ = false;
} catch (const std::bad_alloc&) {
  out_of_memory();
}

void Replica::run_completions(std::size_t bytes_max) {
  const auto tell = [](Completion& one) {
    if (auto* proposed = std::get_if<Proposal::Done>(&one.done)) {
      (*proposed)(std::move(one.result));
    } else {
      std::get<Done>(one.done)(one.result ? Result<void>() : one.result.error());
    }
  };
  // A completion may make new requests; those are carried out in the next turn.
  std::vector<Completion> due = std::exchange(completions_, {});
  auto next = due.begin();
  for (std::size_t told = 0; next != due.end() && told <= bytes_max; ++next) {
    told += next->bytes();
    untold_bytes_ -= next->bytes();
    tell(*next);
  }
  const bool has_entries = machine_.state().has_entries() && !machine_.state().job();
  if (next != due.end() || has_entries) wake();
  completions_.insert(completions_.begin(), std::make_move_iterator(next),
                      std::make_move_iterator(due.end()));
}

void Replica::carry_out(core::Ready& ready) {
  for (const core::Note& note : ready.notes) observe(note);
  if (ready.needs_other_peers) ports_.driver.membership_changed();
  if (ready.doubts_snapshot) snapshots_.verify_newest();
  for (const core::Note& accusation : ready.accusations) act_on(accusation);
  if (ready.handover) {
    RAFT_LOG(ports_.log, warning,
             "handing leadership over to node " + to_string(ready.handover->to) + ": " +
                 reason_of(*ready.handover));
  }
  if (ready.soft_state) soft_state_changed(*ready.soft_state);
  fail_if_too_old();
  if (failure_) return;
  for (Message& message : ready.send) {
    message.clock = core_.now().time_since_epoch();
    send(message);
  }
  if (ready.persist) persist(*ready.persist);
  if (failure_) return;
  if (ready.restore) replace_state(snapshots_.take_received(ready.restore->last.index));
  // Before applying, so that a worker reads meanwhile.
  for (const core::LogFetch& wanted : ready.fetch) fetch(wanted);
  if (!ready.apply.empty()) machine_.handle(lifecycle::EntriesCommitted{std::move(ready.apply)});
  for (const core::ReadGrant& grant : ready.reads) granted(grant);
  for (const core::SnapshotSend& wanted : ready.snapshot_to) {
    if (healer_) {
      core_.snapshot_failed(wanted.to, now());
    } else if (!sender_.send(wanted)) {
      snapshots_.start();
    }
  }
  // An earlier transfer may have installed this snapshot since the offer. A second one could remove
  // the file from which the machine is restored.
  if (ready.snapshot_wanted && ready.snapshot_wanted->snapshot.meta.last.index > core_.commit()) {
    fetch_snapshot(*ready.snapshot_wanted);
  }
}

/// After a failure, above all of a sync, a replica sends nothing until its process restarts (D5).
void Replica::send(const Message& message) {
  RAFT_ASSERT(!failure_, "D5: a failed replica sends: " + describe(message));
  ports_.transport.send(group(), message);
}

void Replica::persist(const PersistWork& work) {
  if (!work.entries.empty()) counters_.batch_entries.record(work.entries.size());
  // Send first, so that followers write at the same time.
  if (core_.is_leader() && ports_.driver.flushes_early()) ports_.transport.flush();
  ports_.storage.write(work, [this, number = work.number](const Storage::Written& written) {
    persisted(number, written);
  });
}

void Replica::persisted(std::uint64_t number, const Storage::Written& written) {
  if (failure_) return;
  if (!written.result) return fail(written.result.error());
  if (written.took > Duration{0}) counters_.sync_us.record(microseconds(written.took));
  core_.persisted(number, now());
  wake();
}

void Replica::fetch(const core::LogFetch& wanted) {
  auto entries = std::make_shared<Result<std::vector<EntryPtr>>>(std::vector<EntryPtr>{});
  ports_.worker.run(
      [this, wanted, entries] {
        *entries = ports_.storage.read(wanted.first, wanted.last, wanted.bytes_max);
      },
      [this, wanted, entries] {
        if (failure_) return;
        const bool is_missing = !wanted.peer && *entries && (*entries)->empty() &&
                                core_.handed_out().next() == wanted.first;
        if (is_missing) {
          *entries =
              Error{Errc::corrupt, "the log lacks the committed entry " + to_string(wanted.first)};
        }
        if (!*entries) {
          if (!wanted.peer) return no_entries_to_apply(wanted, entries->error());
          compaction_.no_entries_to_send(wanted.peer, entries->error(), now());
        }
        core_.fetched(wanted, *entries ? *std::move(*entries) : std::vector<EntryPtr>{}, now());
        wake();
      });
}

/// Reads may need space: a log that was closed because of a full disk must be opened. Tried again.
void Replica::no_entries_to_apply(const core::LogFetch& wanted, const Error& error) {
  constexpr Duration pause = std::chrono::milliseconds(200);
  if (wanted.first != core_.handed_out().next()) return;  // A snapshot has taken their place.
  if (error.code != Errc::storage_full) return fail(error);
  fetch_again_ = wanted;
  fetch_again_at_ = now() + pause;
}

void Replica::soft_state_changed(const core::SoftState& soft) {
  if (soft.leader != leader_) {
    const Instant now = this->now();
    if (leader_) leader_lost_at_ = leader_ == self_.id ? now : core_.last_leader_contact();
    elected_in_ = leader_lost_at_ ? now - *leader_lost_at_ : Duration{0};
    led_since_ = now;
    leader_ = soft.leader;
    RAFT_LOG(ports_.log, info,
             leader_ ? "node " + to_string(leader_) + " leads in term " + to_string(core_.term())
                     : "no leader in term " + to_string(core_.term()));
    ports_.driver.leader_changed(group(), leader_, core_.term());
    ask_again_at_ = {};
    leave_former_leader();
  }
  while (const auto ticket = callers_.waiting_for({Awaited::successor, leader_.value})) {
    answer(*ticket, Applied{});
  }
  fail_if_removed();
}

/// Fails the replica once it knows that it was removed. If the removing entry is committed here, it
/// is applied first, so that a caller who asked for the removal gets an answer.
///
/// With the removal in its log, the replica fails again after every restart. To come
/// back, the node erases the group.
void Replica::fail_if_removed() {
  if (!core_.removed()) return;
  const LoggedMembership& last = core_.membership();
  const bool is_to_be_applied = last.index <= core_.commit() && reached_ < last.index &&
                                !last.membership->names(self_.id, self_.instance);
  if (is_to_be_applied && !healer_) return;
  fail({Errc::removed, was_removed("this node", group())});
}

/// Fails the replica before it writes or acknowledges an entry or a snapshot of a version that it
/// cannot run.
void Replica::fail_if_too_old() {
  const ClusterVersion cluster = core_.membership().membership->version;
  const Result<void> fits = check_version(self_.id, newest_version(options_), cluster);
  if (!fits) fail(fits.error());
}

void Replica::observe(const core::Note& note) {
  using core::NoteKind;
  switch (note.kind) {
    case NoteKind::campaign:
      ++counters_.elections_started;
      break;
    case NoteKind::became_leader:
      ++counters_.elections_won;
      break;
    case NoteKind::stepped_down_without_quorum:
      RAFT_LOG(ports_.log, warning,
               "no longer leading: no majority has answered for " +
                   in_milliseconds(options_.timing.election_timeout));
      return;
    case NoteKind::leader_denied:
      RAFT_LOG(ports_.log, error,
               "node " + to_string(note.peer) + " leads, but lacks entry " + to_string(note.index) +
                   ", which is committed here, and is told so");
      return;
    default:
      break;
  }
  RAFT_LOG(ports_.log, debug, "term " + to_string(note.term) + ": " + describe(note));
}

// --- the end ---

void Replica::act_on(const core::Note& note) {
  using core::NoteKind;
  switch (note.kind) {
    case NoteKind::stranger_ignored:
      return disconnect_stranger(note.peer,
                                 "it is not a member, but sent a message that only members send");
    case NoteKind::second_leader:
      return contradicted(note.peer, "claims to lead in term " + to_string(note.term) + " too");
    case NoteKind::entries_lost:
      if (ports_.transport.is_proven(note.peer)) ports_.driver.judge_again(note.peer);
      return ports_.transport.disconnect(
          note.peer, "it has lost entry " + to_string(note.index) + ", which it had acknowledged");
    case NoteKind::log_contradicted:
      return contradicted(note.peer, "has another log than this node at " + to_string(note.index) +
                                         ", where only one can have been committed: one of the two "
                                         "has lost what was on its disk");
    default:
      RAFT_ASSERT(false, "this note accuses nobody");
  }
}

/// Keeps the connection if another group needs it.
void Replica::disconnect_stranger(NodeId peer, const std::string& why) {
  if (!ports_.driver.is_needed_beside(group(), peer)) ports_.transport.disconnect(peer, why);
}

/// A peer's claim contradicts what this node knows. If the peer is a proven member, one of the two
/// disks has lost data, and the replica fails so that the damage does not spread. Else only the
/// connection is closed.
void Replica::contradicted(NodeId by, const std::string& how) {
  const std::string what = "node " + to_string(by) + " " + how;
  if (!core_.knows(by) || !ports_.transport.is_proven(by))
    return ports_.transport.disconnect(by, what);
  fail({Errc::corrupt, what + "; " + describe(core_)});
}

void Replica::fail(Error error) {
  if (failure_) return;
  wake_up();
  failure_ = error;
  comparisons_.abandon();
  machine_.handle(lifecycle::Stopped{error});
  snapshots_.abandon();
  RAFT_LOG(ports_.log, error, "the group has failed: " + error.detail);
  give_up_all(error);
  ports_.driver.failed(group(), error);
  wake();
}

/// A step was left half done, so the replica cannot go on. A failed replica throws instead: the
/// step may have been fail() itself, and then its callers and its driver have not been told.
void Replica::out_of_memory() {
  is_pumping_ = false;
  if (failure_) throw std::bad_alloc();
  fail({Errc::machine_failed, "the process is out of memory"});
}

void Replica::stop() {
  wake_up();
  wake_peers();
  stopping_ = true;
  give_up_all({Errc::stopped, "the group is shutting down"});
}

void Replica::wake() {
  if (!is_pumping_) ports_.driver.wake(group());
}

// --- state ---

bool Replica::is_idle() const { return callers_.empty() && !core_.waits_for_disk(); }

Standing Replica::standing() const {
  Index named_at;
  const auto look = [&](const LoggedMembership& logged) {
    if (logged.membership->names(self_.id, self_.instance)) named_at = logged.index;
  };
  look(core_.log().base().membership);
  for (const LoggedMembership& logged : core_.log().memberships()) look(logged);
  return {options_.group, named_at, core_.term(), core_.log().stable()};
}

}  // namespace raft::replica
