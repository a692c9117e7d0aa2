#include "replica/replica.hpp"

#include <algorithm>
#include <new>
#include <utility>

#include "core/describe.hpp"
#include "replica/error_texts.hpp"
#include "replica/machine/backup.hpp"
#include "replica/members/change_line.hpp"
#include "replica/options_check.hpp"
#include "util/assert.hpp"

namespace raft::replica {
namespace {

std::string in_milliseconds(Duration duration) {
  return std::to_string(duration / std::chrono::milliseconds(1)) + " ms";
}

std::string reason_of(const core::Handover& handover) {
  switch (handover.why) {
    case core::Trouble::no_machine:
      return handover.health.has_machine() ? "this node is stopping"
                                           : "this node's state is being replaced";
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

Result<std::unique_ptr<Replica>> Replica::open(const Self& self, const TunedOptions& options,
                                               RecoveredLog recovered, StateMachine& machine,
                                               const Ports& ports,
                                               const util::ProgressLog& progress) {
  if (const Result<void> checked = check(options); !checked) return checked.error();
  const Result<void> fits = check_version(self.id, newest_version(options), recovered.version());
  if (!fits) return fits.error();
  auto own = std::make_unique<Machine>(machine);
  if (own->is_durable()) ports.files.set_state_on_disk();
  if (options.integrity.compare) ports.files.set_marks_copies();
  auto first =
      lifecycle::first_state(*own, recovered, options, self.id, self.instance, ports, progress);
  if (!first) return first.error();
  const bool has_state = std::holds_alternative<lifecycle::Serving>(first->condition);
  const SnapshotMeta applied =
      has_state ? own->applied() : SnapshotMeta{{}, {}, recovered.base.membership};
  return std::unique_ptr<Replica>(new Replica(self, options, std::move(recovered), std::move(own),
                                              applied, *std::move(first), ports));
}

Replica::Replica(const Self& self, const TunedOptions& options, RecoveredLog recovered,
                 std::unique_ptr<Machine> machine, const SnapshotMeta& applied,
                 lifecycle::FirstState first, const Ports& ports)
    : context_(self, options, ports, std::move(recovered), std::move(machine), first, *this),
      versions_(self.id, self.instance, options, ports.transport, context_.connected),
      sleep_(context_, versions_, [this](Instant now) { return is_quiet(now); }),
      requests_(context_, versions_, sleep_, [this] { return repair_.refusal_without_state(); }),
      snapshots_(context_, requests_, first,
                 [this](const core::SnapshotWanted& wanted, const Result<void>& result) {
                   repair_.snapshot_ended(wanted, result);
                 }),
      repair_(context_, requests_, snapshots_, standing_of(first.marks)) {
  core_.set_date(ports.driver.date(), core_.now());
  context_.applied = applied.last.index;
  context_.applied_membership = applied.membership;
  if (context_.is_healing()) {
    repair_.state_lost();
  } else if (!context_.machine.state().follows_log()) {
    core_.lose_machine();
    core_.replace_machine(first.applied);
  }
}

Replica::~Replica() = default;

// --- requests ---

Ticket Replica::propose(Command command, Instant deadline, Proposal::Done done,
                        std::uint32_t machine_version) {
  return submit(Proposal{std::move(command), nullptr, machine_version}, deadline, std::move(done));
}

Ticket Replica::submit(Proposal&& proposal, Instant deadline, Proposal::Done done) {
  return requests_.start({std::move(proposal), std::move(done), deadline});
}

Ticket Replica::read(ReadLevel level, Instant deadline, Read::Function function, Done done) {
  return requests_.read(level, deadline, std::move(function), std::move(done));
}

Ticket Replica::change_membership(MembershipChange change, Done done) {
  return requests_.ask(Change{std::move(change)}, std::move(done));
}

Ticket Replica::transfer_leadership(NodeId target, Done done) {
  return requests_.ask(Transfer{target}, std::move(done));
}

Ticket Replica::take_snapshot(Done done) { return snapshots_.take(std::move(done)); }

Ticket Replica::prepare_stop(Duration budget, Done done) {
  sleep_.wake_up();
  return stop_preparation_.start(
      budget, [this, done = std::move(done)](Result<void> result) mutable {
        // The stop may come before the next tick would compact the log.
        if (!context_.has_failed() && !context_.is_stopping() && !context_.is_healing())
          snapshots_.maintain(repair_.comparisons().is_open(), context_.clock.now());
        done(std::move(result));
      });
}

Ticket Replica::compare(Done done) { return repair_.compare(std::move(done)); }

Ticket Replica::trust_state(NodeId trusted, Done done) {
  return repair_.trust_state(trusted, std::move(done));
}

Ticket Replica::await_applied(Index index, Done done) {
  return requests_.await_applied(index, std::move(done));
}

Ticket Replica::read_log(Index from, std::size_t bytes_max, std::shared_ptr<LogPage> page,
                         Done done) {
  return requests_.read_log(from, bytes_max, std::move(page), std::move(done));
}

Ticket Replica::await_leadership(Proposal::Done done) {
  return requests_.await({Awaited::leadership}, std::move(done));
}

Ticket Replica::await_leadership_end(Term term, Done done) {
  return requests_.await({Awaited::abdication, term.value}, std::move(done));
}

Ticket Replica::await_membership(Index after, Done done) {
  const Index least = std::max(after, after.next());  // No index is above the highest.
  return requests_.await({Awaited::membership, least.value}, std::move(done));
}

std::unique_ptr<SnapshotReader> Replica::back_up() {
  return std::make_unique<Backup>(context_.machine.capture_for_backup(), dated_of_job_);
}

Index Replica::index_of_read() const { return context_.machine.index_of_read(); }

void Replica::cancel(Ticket ticket) { requests_.cancel(ticket); }

void Replica::set_priority(std::uint32_t priority) { upkeep_.set_priority(priority); }

// --- time ---

void Replica::tick() try {
  if (context_.has_failed() || (sleep_.since() && !needs_to_wake(context_.clock.peek()))) return;
  sleep_.wake_up();
  context_.machine.look();
  if (context_.has_failed()) return;
  const Instant now = context_.clock.now();
  core_.disk_is_full(context_.shortage().has_value(), now);
  core_.decline_leadership(!upkeep_.may_lead());
  if (does_leaders_work(now)) core_.excuse_machine(now);
  core_.set_date(context_.ports.driver.date(), now);
  core_.tick(now);
  requests_.deadlines().look(now);
  requests_.expire();
  requests_.leave_former_leaders();
  context_.machine.go_on();
  if (context_.has_failed()) return;
  if (fetch_again_ && now >= fetch_again_at_) fetch(*std::exchange(fetch_again_, std::nullopt));
  snapshots_.tick(now);
  repair_.tick(now);
  if (context_.has_failed()) return;
  if (now - last_maintenance_ >= std::chrono::milliseconds(100)) {
    last_maintenance_ = now;
    if (!context_.is_healing())
      snapshots_.maintain(repair_.comparisons().is_open(), context_.clock.now());
    if (context_.has_failed()) return;
    upkeep_.tell_address();
    upkeep_.maintain_version();
    repair_.ask_for_comparison();
    upkeep_.follow_preference();
    tell_trouble(now);
  }
  if (core_.has_ready() || requests_.callers().waiting_for({Awaited::leader})) context_.wake();
} catch (const std::bad_alloc&) {
  out_of_memory();
}

/// Reads and captures would follow the leadership. One that takes too long counts as hanging, but a
/// peer that needs a snapshot would never get it if each leader gave up on its capture.
bool Replica::does_leaders_work(Instant now) const {
  // In election timeouts.
  constexpr int job_max = 8;
  constexpr int capture_for_peer_max = 240;
  const lifecycle::MachineState& machine = context_.machine.state();
  const bool captures = machine.is_running(lifecycle::Job::Kind::capture);
  if (!captures && !machine.is_running(lifecycle::Job::Kind::read)) return false;
  const int limit = captures && snapshots_.sender().has_waiting() ? capture_for_peer_max : job_max;
  return now - context_.machine.job_begun().value_or(now) <
         limit * context_.options.timing.election_timeout;
}

/// What keeps a replica from serving goes into its log once a minute.
void Replica::tell_trouble(Instant now) {
  const Health health = core_.health();
  const Duration stuck = 10 * context_.options.timing.election_timeout;
  std::string trouble;
  if (const std::optional<Error> lost = repair_.damage()) {
    trouble = "this replica is still healing: " + lost->detail;
  } else if (health.sync_time >= stuck) {
    trouble = "a write of the log takes " + in_milliseconds(health.sync_time);
  } else if (health.apply_delay >= stuck && !context_.shortage()) {
    trouble = "entries wait " + in_milliseconds(health.apply_delay) + " for the state machine";
  }
  for (const Member& member : core_.membership().membership->members) {
    if (!trouble.empty() || !context_.ignores(member.id)) continue;
    trouble = "ignoring the connected node " + to_string(member.id) + ": " + id_is_taken(member);
  }
  if (trouble.empty()) trouble = snapshots_.stuck_peers();
  Duration patience = context_.is_healing() ? stuck : Duration{0};
  if (trouble.empty() && core_.is_leader()) {
    trouble = describe(core::change_waits_for(core_));
    patience = 2 * context_.options.timing.election_timeout;  // New nodes must connect first.
  }
  if (trouble.empty()) {
    trouble = describe_wait_for_copies(core_.election_waits_for_copies());
    patience = 2 * context_.options.timing.election_timeout;  // The other voters may be starting.
  }
  if (trouble.empty() && core_.is_copied() && core_.leader()) {
    trouble =
        "this node's vote counts only if all voters agree, because its data directory is a copy "
        "that no leader has confirmed yet; if the copy is up to date, run this in it: rm copied";
    patience = std::chrono::minutes(1);
  }
  if (trouble.empty()) return tell_trouble_at_.reset();
  if (!tell_trouble_at_) tell_trouble_at_ = now + patience;
  if (now < *tell_trouble_at_) return;
  tell_trouble_at_ = now + std::chrono::minutes(1);
  RAFT_LOG(context_.ports.log, warning, trouble);
}

/// Nothing is under way that needs ticks.
bool Replica::is_quiet(Instant now) const {
  const Index last = core_.log().last_index();
  const Callers& callers = requests_.callers();
  return core_.commit() == last && context_.applied == last &&
         !core_.write_queue().waits_for_disk() && callers.only_wait() &&
         callers.all(Awaited::comparison).empty() && callers.all(Awaited::ruling).empty() &&
         !context_.is_stopping() && context_.machine.state().is_idle() &&
         context_.files_queue.is_idle() && snapshots_.is_idle() && upkeep_.is_idle() &&
         !core_.is_copied() && !needs_to_wake(now);
}

/// The host asks a sleeping replica this once a second.
bool Replica::needs_to_wake(Instant now) const {
  return context_.shortage() || context_.machine.has_trouble() || sleep_.has_outdated_health(now) ||
         !repair_.comparisons().is_idle(now) || !snapshots_.compaction().share().is_idle() ||
         requests_.deadlines().is_near(now) ||
         core_.new_dated_time(context_.ports.driver.date(), now);
}

// --- the turn ---

void Replica::pump() try {
  context_.is_pumping = true;
  sleep_.wake_peers();
  if (!context_.has_failed()) context_.machine.go_on();
  while (!context_.has_failed()) {
    requests_.ask_leader();
    if (!core_.has_ready()) break;
    // The answers of this turn must report on the members and the leader that it has brought.
    core_.decline_leadership(!upkeep_.may_lead());
    core::Ready ready = core_.take_ready(context_.clock.now());
    // Checked before anything is sent or written, so that an error stays in this process.
    const auto violation = core::check_invariants(core_, previous_);
    RAFT_ASSERT(!violation, *violation);
    carry_out(ready);
  }
  fail_if_removed();  // It may have waited for the leader's answer.
  requests_.tell_waiting();
  sleep_.sleep_if_idle();
  context_.is_pumping = false;
} catch (const std::bad_alloc&) {
  out_of_memory();
}

void Replica::run_completions(std::size_t bytes_max) {
  const bool has_more = requests_.results().deliver(bytes_max);
  const lifecycle::MachineState& machine = context_.machine.state();
  core_.turn_ended(context_.machine.has_yielded());
  if (has_more || (machine.has_entries() && !machine.job())) context_.wake();
}

void Replica::carry_out(core::Ready& ready) {
  for (const core::Note& note : ready.notes) observe(note);
  if (ready.needs_other_peers) context_.ports.driver.membership_changed();
  if (ready.doubts_snapshot) snapshots_.transfer_failed();
  for (const core::Note& accusation : ready.accusations) act_on(accusation);
  if (ready.handover) {
    RAFT_LOG(context_.ports.log, warning,
             "handing leadership over to node " + to_string(ready.handover->to) + ": " +
                 reason_of(*ready.handover));
  }
  if (ready.soft_state) soft_state_changed(*ready.soft_state);
  fail_if_too_old();
  if (context_.has_failed()) return;
  for (Message& message : ready.send) {
    if (context_.ignores(message.to)) continue;
    message.clock = core_.now().time_since_epoch();
    // After a failure, above all of a sync, a replica sends nothing until its process restarts.
    RAFT_ASSERT(!context_.has_failed(), "D5: a failed replica sends: " + describe(message));
    context_.ports.transport.send(group(), message);
  }
  if (ready.persist) persist(*ready.persist);
  if (context_.has_failed()) return;
  if (ready.restore) repair_.replace_state(snapshots_.take_received(ready.restore->last.index));
  requests_.commit_advanced();
  // Before applying, so that a worker reads meanwhile.
  for (const core::LogFetch& wanted : ready.fetch) fetch(wanted);
  if (!ready.apply.empty())
    context_.machine.handle(lifecycle::EntriesCommitted{std::move(ready.apply)});
  for (const core::ReadGrant& grant : ready.reads) requests_.granted(grant);
  for (const core::SnapshotSend& wanted : ready.snapshot_to) {
    if (context_.is_healing()) {
      core_.snapshot_failed(wanted.to, context_.clock.now());
    } else {
      snapshots_.send(wanted);
    }
  }
  // An earlier transfer may have installed this snapshot since the offer. A second one could remove
  // the file from which the machine is restored.
  if (ready.snapshot_wanted && ready.snapshot_wanted->snapshot.meta.last.index > core_.commit()) {
    repair_.fetch_snapshot(*ready.snapshot_wanted);
  }
}

void Replica::persist(const PersistWork& work) {
  if (!work.entries.empty()) context_.counters.batch_entries.record(work.entries.size());
  // Send first, so that followers write at the same time.
  if (core_.is_leader() && context_.ports.driver.flushes_early()) context_.ports.transport.flush();
  context_.ports.storage.write(work, [this, number = work.number](const Storage::Written& written) {
    persisted(number, written);
  });
}

void Replica::persisted(std::uint64_t number, const Storage::Written& written) {
  if (context_.has_failed()) return;
  if (!written.result) return fail(written.result.error());
  if (written.took > Duration{0}) context_.counters.sync_us.record(microseconds(written.took));
  core_.persisted(number, context_.clock.now());
  context_.wake();
}

void Replica::fetch(const core::LogFetch& wanted) {
  auto entries = std::make_shared<Result<std::vector<EntryPtr>>>(std::vector<EntryPtr>{});
  context_.ports.worker.run(
      [this, wanted, entries] {
        *entries = context_.ports.storage.read(wanted.first, wanted.last, wanted.bytes_max);
      },
      [this, wanted, entries] {
        if (context_.has_failed()) return;
        const bool is_missing = !wanted.peer && *entries && (*entries)->empty() &&
                                core_.apply_queue().handed_out().next() == wanted.first;
        if (is_missing) {
          *entries =
              Error{Errc::corrupt, "the log lacks the committed entry " + to_string(wanted.first)};
        }
        if (!*entries) {
          if (!wanted.peer) return no_entries_to_apply(wanted, entries->error());
          snapshots_.compaction().no_entries_to_send(wanted.peer, entries->error(),
                                                     context_.clock.now());
        }
        core_.fetched(wanted, *entries ? *std::move(*entries) : std::vector<EntryPtr>{},
                      context_.clock.now());
        context_.wake();
      });
}

/// Reads may need space: a log that was closed because of a full disk must be opened. Tried again.
void Replica::no_entries_to_apply(const core::LogFetch& wanted, const Error& error) {
  constexpr Duration pause = std::chrono::milliseconds(200);
  if (wanted.first != core_.apply_queue().handed_out().next())
    return;  // A snapshot has taken their place.
  if (error.code != Errc::storage_full) return fail(error);
  fetch_again_ = wanted;
  fetch_again_at_ = context_.clock.now() + pause;
}

void Replica::soft_state_changed(const core::SoftState& soft) {
  if (soft.leader != context_.told_leader) {
    const Instant now = context_.clock.now();
    if (context_.told_leader)
      leader_lost_at_ =
          context_.told_leader == core_.id() ? now : core_.leader_contact().last_heard();
    elected_in_ = leader_lost_at_ ? now - *leader_lost_at_ : Duration{0};
    led_since_ = now;
    context_.told_leader = soft.leader;
    RAFT_LOG(context_.ports.log, info,
             context_.told_leader ? "node " + to_string(context_.told_leader) + " leads in term " +
                                        to_string(core_.term())
                                  : "no leader in term " + to_string(core_.term()));
    context_.ports.driver.leader_changed(group(), context_.told_leader, core_.term());
    requests_.leader_changed();
  }
  requests_.end_transfers();
  fail_if_removed();
}

void Replica::observe(const core::Note& note) {
  using core::NoteKind;
  switch (note.kind) {
    case NoteKind::campaign:
      ++context_.counters.elections_started;
      break;
    case NoteKind::became_leader:
      ++context_.counters.elections_won;
      if (core_.is_leader() && core_.leader_state()->clock.added_by_dates() > Duration{0}) {
        log_dated_gap(context_.ports.log, "the outage, measured by the voters' dates,",
                      core_.leader_state()->clock.added_by_dates());
      }
      break;
    case NoteKind::membership_committed:
      log_change_of_members(note.index);
      break;
    case NoteKind::stepped_down_without_quorum:
      RAFT_LOG(context_.ports.log, warning,
               "no longer leading: no majority has answered for " +
                   in_milliseconds(context_.options.timing.election_timeout));
      return;
    case NoteKind::leader_denied:
      RAFT_LOG(context_.ports.log, error,
               "node " + to_string(note.peer) + " leads, but lacks entry " + to_string(note.index) +
                   ", which is committed here, and is told so");
      return;
    default:
      break;
  }
  RAFT_LOG(context_.ports.log, debug, "term " + to_string(note.term) + ": " + describe(note));
}

/// Runs when the membership at `index` is committed, not when it is applied. So a replay logs
/// nothing, and a hung state machine holds no line back.
void Replica::log_change_of_members(Index index) const {
  const core::Log& log = core_.log();
  const LoggedMembership& after = log.membership_at(index);
  if (after.index != index) return;  // A snapshot has replaced it in the same turn.
  const bool is_of_snapshot = index <= log.base().last.index;
  const LoggedMembership& before =
      is_of_snapshot ? context_.applied_membership : log.membership_at(index.prev());
  const auto line = line_for_change(*before.membership, after, core_.id(), context_.self.instance);
  if (line) RAFT_LOG(context_.ports.log, info, *line);
}

// --- the end ---

/// A removing entry that is committed here is applied before the replica fails, so that a caller
/// who asked for the removal gets an answer.
bool Replica::has_removal_to_apply() const {
  const LoggedMembership& last = core_.membership();
  return core_.removed() && last.index <= core_.commit() && context_.applied < last.index &&
         !last.membership->names(core_.id(), context_.self.instance) && !context_.is_healing();
}

/// With the removal in its log, the replica fails again after every restart. To come back, the node
/// erases the group.
void Replica::fail_if_removed() {
  if (!core_.removed() || has_removal_to_apply() || requests_.awaits_own_removal()) return;
  fail({Errc::removed, was_removed("this node", group())});
}

/// Fails the replica before it writes or acknowledges an entry or a snapshot of a version that it
/// cannot run.
void Replica::fail_if_too_old() {
  const ClusterVersion cluster = core_.membership().membership->version;
  const Result<void> fits = check_version(core_.id(), newest_version(context_.options), cluster);
  if (!fits) fail(fits.error());
}

/// Runs once, when the machine's state has become Failed.
void Replica::failed(const Error& why) {
  sleep_.wake_up();
  repair_.comparisons().abandon();
  snapshots_.abandon();
  RAFT_LOG(context_.ports.log, error, "the group has failed: " + why.detail);
  requests_.give_up_all(why);
  context_.ports.driver.failed(group(), why);
  context_.wake();
}

/// A step was left half done, so the replica cannot go on. A failed replica throws instead: the
/// step may have been fail() itself, and then its callers and its driver have not been told.
void Replica::out_of_memory() {
  context_.is_pumping = false;
  if (context_.has_failed()) throw std::bad_alloc();
  fail({Errc::machine_failed, "the process is out of memory"});
}

/// Requests that only wait have no deadline, so a node that stops does not wait for them.
void Replica::wind_down() {
  sleep_.wake_up();
  context_.ports.phase.enter(lifecycle::GroupPhase::Phase::winding_down);
  core_.decline_leadership(true);
  requests_.answer_all({Awaited::comparison, Awaited::ruling, Awaited::applied, Awaited::membership,
                        Awaited::leadership, Awaited::abdication},
                       Error{Errc::stopped, {}});
}

void Replica::stop() {
  sleep_.wake_up();
  sleep_.wake_peers();
  context_.ports.phase.enter(lifecycle::GroupPhase::Phase::winding_down);
  requests_.give_up_all({Errc::stopped, "the group is shutting down"});
}

// --- state ---

bool Replica::is_idle() const {
  return requests_.callers().empty() && !core_.write_queue().waits_for_disk();
}

Standing Replica::standing() const {
  Index named_at;
  const auto look = [&](const LoggedMembership& logged) {
    if (logged.membership->names(core_.id(), context_.self.instance)) named_at = logged.index;
  };
  look(core_.log().base().membership);
  for (const LoggedMembership& logged : core_.log().memberships()) look(logged);
  return {group(), named_at, core_.term(), core_.log().stable()};
}

}  // namespace raft::replica
