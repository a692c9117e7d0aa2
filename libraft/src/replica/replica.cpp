#include "replica/replica.hpp"

#include <algorithm>
#include <iterator>
#include <new>
#include <tuple>
#include <utility>

#include "core/describe.hpp"
#include "replica/founding.hpp"
#include "replica/options_check.hpp"
#include "util/assert.hpp"

namespace raft::replica {
namespace {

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
  if (options.priority == 0) core.campaign_delay = 5 * options.timing.election_timeout;
  return core;
}

/// Restores the machine from the newest snapshot file whose last entry is in the log. Any other
/// file was received but never installed.
Result<std::optional<SnapshotInfo>> restore_from_file(const RecoveredLog& log, Machine& machine,
                                                      storage::SnapshotFiles& files) {
  const auto newest = files.recover(
      [&](EntryId last) { return log.term_at(last.index) == last.term; }, log.base.last.index);
  if (!newest) return newest.error();
  if (!*newest) return std::optional<SnapshotInfo>{};
  auto contents = files.open(**newest);
  if (!contents) return contents.error();
  const Result<void> restored =
      machine.restore(contents->meta(), contents->head_records(), *contents);
  if (!restored) return restored.error();
  return *newest;
}

/// Refuses the store of another cluster or group: it has not applied this log's entry. Entries have
/// the time in nanoseconds, and memberships name random instances.
Result<void> check_store(const SnapshotMeta& applied, const RecoveredLog& log,
                         const Storage& storage) {
  const Index index = applied.last.index;
  if (index == Index{}) return {};
  const LoggedMembership* in_force = &log.base.membership;
  for (const LoggedMembership& logged : log.memberships) {
    if (logged.index <= index) in_force = &logged;
  }
  bool is_same = log.term_at(index) == applied.last.term &&
                 *in_force->membership == *applied.membership.membership;
  if (is_same && index > log.base.last.index) {
    const Result<std::vector<EntryPtr>> entry = storage.read(index, index, 0);
    if (!entry) return entry.error();
    is_same = entry->empty() || entry->front()->time == applied.time;
  }
  if (is_same) return {};
  return Error{Errc::conflict,
               "the state machine's store belongs to another cluster or group: it has applied "
               "another entry at index " +
                   to_string(index) + " than this log has; put back this node's own store"};
}

/// Brings the machine to a state from which the log can be applied.
Result<std::optional<SnapshotInfo>> prepare(const RecoveredLog& log, Machine& machine,
                                            storage::SnapshotFiles& files) {
  if (const Result<void> loaded = machine.load(); !loaded) return loaded.error();
  // For a durable machine, after a crash between the log's new base and its restore.
  if (!machine.is_durable() || machine.applied().last.index < log.base.last.index) {
    return restore_from_file(log, machine, files);
  }
  return std::optional<SnapshotInfo>{};
}

/// Checks a durable machine that has needed no snapshot against the log, and removes the files.
Result<std::optional<SnapshotInfo>> accept_store(const RecoveredLog& log, const Machine& machine,
                                                 const Ports& ports) {
  storage::SnapshotFiles& files = ports.files;
  const Index applied = machine.applied().last.index;
  if (applied > log.last) {
    return Error{Errc::corrupt, "the state machine has applied " + to_string(applied) +
                                    ", but the log ends at " + to_string(log.last)};
  }
  if (const auto own = check_store(machine.applied(), log, ports.storage); !own) return own.error();
  // Files that an earlier process wrote for others, or received and did not need, have no use.
  if (const auto removed = files.remove_below(applied.next()); !removed) return removed.error();
  return files.recover([](EntryId) { return false; });
}

}  // namespace

Result<std::unique_ptr<Replica>> Replica::open(const Self& self, const GroupOptions& options,
                                               RecoveredLog recovered, StateMachine& machine,
                                               const Ports& ports) {
  if (const Result<void> checked = check(options); !checked) return checked.error();
  const Result<void> fits = check_version(self.id, newest_version(options), recovered.version());
  if (!fits) return fits.error();
  auto own = std::make_unique<Machine>(machine, options.integrity.heal);
  if (own->is_durable()) ports.files.set_state_on_disk();
  auto newest = prepare(recovered, *own, ports.files);
  const LoggedMembership& in_force =
      recovered.memberships.empty() ? recovered.base.membership : recovered.memberships.back();
  // A store that is sound but does not fit this log may be that of another cluster.
  const bool is_strange =
      !newest && newest.code() == Errc::data_missing && own->applied().last.index != Index{};
  if (!newest && !is_strange && in_force.membership &&
      may_heal(options, *in_force.membership, newest.error())) {
    if (const auto kept = ports.files.quarantine(recovered.last); !kept) return kept.error();
    const SnapshotMeta base = recovered.base;
    std::unique_ptr<Replica> replica(new Replica(
        self, options, {std::move(recovered), base.last.index}, std::move(own), {}, ports));
    replica->applied_membership_ = base.membership;
    const Error missing{Errc::data_missing,
                        "the state up to index " + to_string(base.last.index) + " is missing"};
    replica->lose_state(newest.code() == Errc::data_missing ? missing : newest.error());
    return replica;
  }
  if (newest && !*newest && own->is_durable()) newest = accept_store(recovered, *own, ports);
  if (!newest) return newest.error();
  const Index applied = own->applied().last.index;
  return std::unique_ptr<Replica>(
      new Replica(self, options, {std::move(recovered), applied}, std::move(own), *newest, ports));
}

Replica::Replica(const Self& self, const GroupOptions& options, core::Recovered recovered,
                 std::unique_ptr<Machine> machine, std::optional<SnapshotInfo> newest,
                 const Ports& ports)
    : self_(self),
      options_(options),
      ports_(ports),
      machine_(std::move(machine)),
      core_(core_options(self, options), std::move(recovered), ports.driver.now()),
      machine_queue_(ports.worker, machine_->may_block()),
      files_queue_(ports.worker, /*may_block=*/true),
      sender_(transfer_limits(options), core_, ports.transport, options.group, ports.worker,
              ports.driver, ports.files),
      receiver_(self.id, transfer_limits(options), ports.transport, options.group, files_queue_,
                ports.driver, ports.files,
                [this](const core::SnapshotWanted& wanted, const Result<void>& result) {
                  snapshot_ended(wanted, result);
                }),
      versions_(self.id, self.instance, options, ports.transport, connected_),
      comparisons_(
          {options_, core_, ports.transport, ports.worker, ports.driver, connected_, ports_.log}),
      reached_(core_.applied_index()),
      applier_(part(), comparisons_),
      snapshots_(part(), files_queue_, sender_, std::move(newest)),
      compaction_(part(), snapshots_, sender_),
      last_question_(core::Random(self.seed).next()),
      looked_at_clock_(ports.driver.now()),
      applied_membership_(machine_->applied().membership) {}

Part Replica::part() {
  return {*this, options_, ports_, core_, *machine_, machine_queue_, counters_, sizes_, reached_};
}

Replica::~Replica() = default;

// --- events ---

/// The present time; whatever is told to the core takes it from here. It is asked for at every tick
/// at least: after a longer gap the process was suspended, and the core must know that first, or it
/// takes the time for silence of the others.
Instant Replica::now() {
  if (asleep_since_) wake_up();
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
  const bool is_echo = std::holds_alternative<HeartbeatReply>(message.body);
  if (asleep_since_ && is_echo && message.term == core_.term()) {
    if (core_.is_leader()) echoes_.insert_or_assign(message.from, message);
    return;
  }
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
  core_.peer_connected(peer, now());
  connected_.insert(peer);
  versions_.forget(peer);
  link_ended(peer);
  wake();
}

void Replica::peer_lost(NodeId peer) {
  core_.peer_lost(peer, now());
  connected_.erase(peer);
  versions_.forget(peer);
  link_ended(peer);
  wake();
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
  if (const auto damage = machine_->damage(); damage && !healer_) state_is_bad(*damage);
  if (failure_) return;
  const Instant now = this->now();
  core_.disk_is_full(shortage().has_value(), now);
  core_.tick(now);
  expire();
  applier_.tick(now);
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
  }
  if (core_.has_ready() || callers_.waiting_for({Awaited::leader})) wake();
} catch (const std::bad_alloc&) {
  out_of_memory();
}

void Replica::maintain_version() {
  const MembershipPtr membership = core_.membership().membership;
  versions_.ask(*membership, now());
  if (!leads()) return;
  const ClusterVersion agreed = versions_.agreed(*membership);
  if (agreed == membership->version || !core_.raise_version(agreed, now())) return;
  RAFT_LOG(ports_.log, warning,
           "raising the cluster version from " + to_string(membership->version) + " to " +
               to_string(agreed) + ": earlier releases cannot run this cluster any more");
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
  if (!failure_) applier_.apply_next();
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
  if (next != due.end() || applier_.has_work()) wake();
  completions_.insert(completions_.begin(), std::make_move_iterator(next),
                      std::make_move_iterator(due.end()));
}

void Replica::carry_out(core::Ready& ready) {
  for (const core::Note& note : ready.notes) observe(note);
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
  if (!ready.apply.empty()) applier_.apply(std::move(ready.apply));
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
    receiver_.start(*ready.snapshot_wanted);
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
  if (core_.is_leader()) ports_.transport.flush();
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
          compaction_.no_entries_to_send(wanted.peer, entries->error());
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
    case NoteKind::membership_appended:
    case NoteKind::membership_committed:
    case NoteKind::departing_released:
      ports_.driver.membership_changed();
      break;
    case NoteKind::snapshot_failed:
      snapshots_.verify_newest();
      break;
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
  applier_.drop_entries();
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

/// How many voters this node reaches, itself included, and how many make a majority. In a joint
/// membership: of the half that lacks more. Both 0 while no membership is known.
std::pair<std::size_t, std::size_t> Replica::voters_in_reach() const {
  const Membership& membership = *core_.membership().membership;
  if (membership.members.empty()) return {0, 0};
  const auto count = [&](const std::vector<NodeId>& voters) {
    const auto reached = std::count_if(voters.begin(), voters.end(), [&](NodeId id) {
      return id == self_.id || connected_.contains(id);
    });
    return std::pair(static_cast<std::size_t>(reached), voters.size() / 2 + 1);
  };
  const auto incoming = count(membership.voters());
  if (!membership.is_joint()) return incoming;
  const auto outgoing = count(membership.outgoing);
  const bool lacks_more = outgoing.first + incoming.second < incoming.first + outgoing.second;
  return lacks_more ? outgoing : incoming;
}

/// The error of a request that found no leader before its deadline.
Error Replica::no_leader() const {
  if (leader_) return {Errc::no_leader, "node " + to_string(leader_) + " takes no requests"};
  const auto [reached, needed] = voters_in_reach();
  if (needed == 0) return {Errc::no_leader, "this node is not a member yet"};
  return {Errc::no_leader, "a leader needs " + std::to_string(needed) +
                               " voters, and this node reaches " + std::to_string(reached)};
}

Status Replica::status() const {
  Status status;
  const Instant now = ports_.driver.now();
  const Instant awake_at = asleep_since_.value_or(now);
  status.is_asleep = is_asleep();
  status.id = self_.id;
  status.group = options_.group;
  status.role = failure_ ? RoleNow::follower : core_.role();
  status.term = core_.term();
  status.leader = failure_ ? NodeId{} : core_.leader_at_hand();
  status.leader_for = now - led_since_;
  status.elected_in = elected_in_;
  status.commit = core_.commit();
  status.applied = reached_;
  status.first_index = core_.log().first_index();
  status.last_index = core_.log().last_index();
  status.membership = core_.membership();
  status.is_member = status.membership.membership->names(self_.id, self_.instance);
  status.is_removed = core_.removed() || (failure_ && failure_->code == Errc::removed);
  status.shortage = shortage();
  status.storage_full = status.shortage.has_value();
  status.failure = failure_;
  status.version = core_.log().membership_at(core_.commit()).membership->version;
  status.member_versions = versions_.of_members(*status.membership.membership);
  status.version_waits_for = versions_.waits_for(*status.membership.membership);
  std::tie(status.voters_reached, status.voters_needed) = voters_in_reach();
  status.pending_proposals = callers_.writes();
  status.pending_reads = callers_.reads();
  status.since_leader_contact =
      core_.is_leader() ? Duration{0} : awake_at - core_.last_leader_contact();
  status.receiving_bytes = receiver_.bytes_received();
  status.receiving_bytes_total = receiver_.bytes_total();
  status.counters = counters_;
  status.counters.snapshots_sent = sender_.delivered();
  status.oldest_session = machine_->oldest_session();
  status.comparison = comparisons_.last(now);
  if (healer_) status.damage = healer_->damage();
  status.counters.comparisons = comparisons_.count();
  status.counters.lease_reads = core_.lease_reads();
  if (const core::Leader* leader = failure_ ? nullptr : core_.leader_state()) {
    for (const auto& [id, peer] : leader->peers) {
      PeerStatus view;
      view.id = id;
      view.match = peer.match;
      view.since_contact = awake_at - peer.last_heard;
      view.round_trip = peer.round_trip;
      view.receiving_snapshot = peer.state == core::Progress::State::snapshot;
      if (const auto found = sender_.transfers().find(id); found != sender_.transfers().end()) {
        view.snapshot_bytes_sent = found->second.bytes_sent;
        view.snapshot_bytes_total = found->second.bytes_total;
      }
      status.peers.push_back(view);
    }
  }
  return status;
}

}  // namespace raft::replica
