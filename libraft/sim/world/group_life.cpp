#include "sim/world/group_life.hpp"

#include <algorithm>
#include <utility>

#include "protocol/features.hpp"
#include "replica/bootstrap/founding.hpp"
#include "replica/machine/guarded.hpp"
#include "replica/snapshots/snapshots.hpp"
#include "sim/world/process.hpp"
#include "sim/world/world.hpp"
#include "storage/snapshot_format.hpp"
#include "util/assert.hpp"
#include "util/crc32c.hpp"
#include "util/phrases.hpp"

namespace raft::sim {
namespace {

/// A status is large: only some steps copy and check it.
constexpr std::uint64_t looked_at_every = 16;
/// A hang may end early, so a job that waits for its end looks again so often.
constexpr Duration hang_poll = std::chrono::milliseconds(100);
/// After so long on a working disk, a replica must have stored that its state is wrong.
constexpr Duration verdict_stored_within = std::chrono::seconds(1);
/// The last entry of the backup with which some clusters are founded.
constexpr EntryId backup_last{Term{3}, Index{40}};

}  // namespace

GroupLife::GroupLife(const Parts& parts, const TunedOptions& options)
    : world_(parts.world),
      node_(parts.node),
      id_(options.group),
      checkers_(world_.checkers(id_)),
      log_time_(world_.log_time_checks(id_)),
      worker_(parts.worker),
      observed_(node_.id, open_machine(), world_.subject(), checkers_, world_.executions(id_),
                world_.comparison(id_), Recorder(world_, node_, id_), world_.profile()),
      stored_(stored_machine()),
      flushed_(!world_.profile().is_durable || world_.subject().durable_machine
                   ? nullptr
                   : std::make_unique<FlushedMachine>(observed_, node_.points[id_], node_.lives,
                                                      [this](Index applied, std::uint64_t meta) {
                                                        checkers_.meta(node_.id, applied, meta);
                                                      })),
      faulty_(machine(), world_, node_, id_),
      store_(node_.disk->engine(), id_),
      files_(node_.disk->files(), id_),
      storage_(id_, store_, parts.thread, world_.profile().ballast_bytes),
      watched_log_(store_, *node_.disk),
      hosted_(parts.host, options,
              {faulty_.port(), storage_, *this, store_, node_.disk->engine(), files_,
               world_.seed_for(node_.id, node_.lives, id_) + (parts.earlier_runs << 48),
               [this](const std::string&, const std::vector<Member>& founders) {
                 return take_backup(founders);
               }}) {}

/// The backup is that of an empty state, of a cluster that has run for a day.
Result<SnapshotMeta> GroupLife::take_backup(const std::vector<Member>& founders) {
  SnapshotMeta meta;
  meta.last = backup_last;
  meta.time.since_founding = std::chrono::hours(24);
  // It is of another group on the same nodes, so it names their very directories.
  Membership former;
  for (const NodeId id : world_.ids()) {
    former.members.emplace_back(id, world_.node(id).instance, world_.node(id).address);
  }
  meta.membership = {Index{1}, std::make_shared<const Membership>(std::move(former))};
  const std::unique_ptr<SnapshotReader> state = observed_.capture();
  const Bytes no_sessions(4, '\0');
  return files_.write(replica::with_founders(meta, founders), no_sessions,
                      [&](std::size_t max) { return state->read(max); });
}

// A job runs in one event. If it has called a machine that hangs or is slow, its end is delayed.
// So is the end of a job that has copied a large state, into a file or into the machine.
void GroupLife::run(util::UniqueFunction<void()> job, util::UniqueFunction<void()> done) {
  node_.process->allocate();
  struct Job {
    util::UniqueFunction<void()> function;
    std::optional<Duration> takes{};  ///< Absent: it has not called the machine.
    Duration copying{0};
  };
  const auto shared = std::make_shared<Job>(Job{std::move(job)});
  auto counted = [this, shared, done = std::move(done)]() mutable {
    if (shared->copying == Duration{0}) return done();
    world_.on_node(node_.id, shared->copying,
                   [shared, finish = std::move(done)]() mutable { finish(); });
  };
  worker_.run(
      [this, shared] {
        const std::uint64_t calls = faulty_.calls();
        const Duration spent = faulty_.spent();
        const std::uint64_t copies = files_finished_ + faulty_.restores();
        shared->function();
        if (files_finished_ + faulty_.restores() > copies)
          shared->copying = storage_.time_to_write(0);
        if (faulty_.calls() == calls) return;
        shared->takes = node_.machine_faults.costs.job + faulty_.spent() - spent;
      },
      [this, shared, finish = util::UniqueFunction<void()>(std::move(counted))]() mutable {
        shared->takes ? finish_job(world_.now() + *shared->takes, std::move(finish)) : finish();
      });
}

void GroupLife::finish_job(Duration end, util::UniqueFunction<void()> done) {
  const MachineFaults& faults = node_.machine_faults;
  const Duration left =
      std::max(faults.hung_until, std::min(end, faults.slow_until)) - world_.now();
  if (left <= Duration{0}) return done();
  world_.effects().hit(Fault::machine_hang);
  world_.meets_phases(node_.id, "hang");
  world_.on_node(
      node_.id, std::min(left, hang_poll),
      [this, end, done = std::move(done)]() mutable { finish_job(end, std::move(done)); });
}

void GroupLife::later(Duration delay, Events::Function function) {
  world_.on_node(node_.id, delay,
                 [alive = std::weak_ptr(life_), function = std::move(function)]() mutable {
                   if (!alive.expired()) function();
                 });
}

void GroupLife::cancel_later(Duration delay, std::uint64_t ticket) {
  later(delay, [this, ticket] { replica()->cancel(ticket); });
}

void GroupLife::close() {
  life_.reset();
  closed();
  if (replica()) checkers_.life_ended(node_.id);
  if (world_.timeline != nullptr) world_.timeline->saw(world_.now(), node_.id, id_, {});
}

/// Null unless the subject has a durable machine.
Store* GroupLife::user_store() {
  if (!world_.subject().durable_machine) return nullptr;
  const bool loses = world_.profile().has(Fault::unsynced_loss);
  const std::uint64_t seed = world_.seed_for(node_.id, node_.lives, id_);
  const Subject& subject = world_.subject();
  return &node_.stores.try_emplace(id_, loses, seed, subject.fills_disk, subject.tears_appends)
              .first->second;
}

/// The user's machine, in the release that the node runs.
Result<std::unique_ptr<StateMachine>> GroupLife::make_machine(const std::string& folder) const {
  const Subject& subject = world_.subject();
  const bool is_old = node_.old_since.has_value();
  if (!subject.durable_machine) {
    auto made = is_old && subject.earlier_machine ? subject.earlier_machine() : subject.machine();
    if (!made || made->as_durable_machine() == nullptr) return made;
    return Error{Errc::machine_failed,
                 "Subject::machine makes a DurableStateMachine; give it as "
                 "Subject::durable_machine, which gets a folder for its files"};
  }
  const auto& make = is_old && subject.earlier_durable_machine ? subject.earlier_durable_machine
                                                               : subject.durable_machine;
  try {
    return std::unique_ptr<StateMachine>(make(folder));
  } catch (const NewerFormat& error) {
    return Error{Errc::newer_format, error.what()};
  } catch (const std::exception& error) {
    return Error{Errc::machine_failed,
                 std::string(phrase::state_machine) + phrase::threw + ": " + error.what()};
  }
}

/// Null if it fails; open() then returns the error.
std::unique_ptr<StateMachine> GroupLife::open_machine() {
  const Store* const store = user_store();
  auto made = make_machine(store != nullptr ? store->folder->path() : std::string());
  if (made) return *std::move(made);
  machine_opened_ = made.error();
  world_.judge_earlier_machine(node_, id_, Handed::store, made.error());
  return nullptr;
}

std::unique_ptr<StoredMachine> GroupLife::stored_machine() {
  Store* const store = user_store();
  if (store == nullptr || !machine_opened_) return nullptr;
  return std::make_unique<StoredMachine>(
      observed_, *store, [this](const std::string& folder) { return make_machine(folder); });
}

StateMachine& GroupLife::machine() {
  if (stored_) return *stored_;
  return flushed_ ? static_cast<StateMachine&>(*flushed_) : observed_;
}

Checkers::View GroupLife::view() const {
  return {node_.id, replica()->core(), std::as_const(node_.ledger).view(id_), watched_log_};
}

Result<void> GroupLife::open() {
  if (!machine_opened_) return machine_opened_;
  started_at_ = world_.now();
  return hosted_.open();
}

void GroupLife::opened() {
  observed_.suffer_from(node_.damage[id_]);
  if (flushed_) flushed_->suffer_from(node_.damage[id_]);
  version_ = replica()->core().membership().membership->version;
  DiskView& view_of_disk = node_.ledger.view(id_);
  const Result<RecoveredLog> recovered = watched_log_.recover();
  RAFT_ASSERT(recovered, recovered.error().detail);
  // The founding entry is written directly to the engine, before there is a storage that could
  // report it.
  const SnapshotMeta& base = recovered->base;
  if (view_of_disk.last().index.value == 0 && recovered->last == base.last.index.next() &&
      (base.last.index == Index{} || checkers_.log().empty())) {
    PersistWork founding;
    founding.hard_state = recovered->hard_state;
    if (base.last.index > Index{}) {
      founding.base = base;
      checkers_.founded_on(base);
      world_.effects().reach(hosted_.options().founding.from_store ? "founded on a store"
                                                                   : "founded on a backup");
    }
    const auto entries = watched_log_.read(recovered->last, recovered->last, 0);
    if (entries) founding.entries = *entries;
    view_of_disk.synced(founding);
  }
  view_of_disk.recovered(*recovered);
  checkers_.life_begins(view(), world_.now());
  log_time_.life_begins(timed());
  committed_at_start_ = recovered->hard_state.commit;
  Damage& damage = node_.damage[id_];
  damage.flaw = observed_.flaw();
  // The start may have restored a peer's snapshot that arrived just before the replica stopped.
  if (damage.flaw != 0) world_.saw_flaw(id_, damage.flaw != damage.own_flaw);
  tell_restorable();
  // A snapshot that has rotted or is lost was sound when the log was shortened for it.
  if (node_.has_rotten_file || damage.has_struck) checkers_.restorable(node_.id, base.last.index);
}

void GroupLife::tick() {
  if (!replica()) return;
  follow_verdict();
  follow_failure();
  log_time_.ticked(timed(), *replica());
  if (++ticks_ % looked_at_every != 0) return;
  const Status status = replica()->status();
  checkers_.waiting(view(), status.pending_proposals,
                    status.pending_reads - std::min(status.pending_reads, stale_reads));
  checkers_.after_step(view(), world_.now());
  if (status.comparison) {
    world_.effects().reach(std::string("verdict ") + to_string(status.comparison->verdict));
  }
}

void GroupLife::stepped() {
  if (!replica()) return;
  checkers_.after_step(view(), world_.now());
  log_time_.stepped(timed());
  check_removal();
  check_raise();
  check_damage();
  check_is_frozen();
  // The core of a failed leader keeps its role and gets no answers, which V8 must not count.
  if (replica()->failure()) checkers_.is_receiving(node_.id);
  follow_log();
  follow_phases();
}

void GroupLife::follow_log() {
  const core::Core& core = replica()->core();
  const EntryId last = core.log().last();
  if (std::exchange(last_logged_, last) == last || !core.is_leader()) return;
  if (last.index >= core.log().memory_first() &&
      std::holds_alternative<Noop>(core.log().entry(last.index)->body) &&
      replica()->status().pending_proposals > 0) {
    requested_noop_ = last.index;
  }
}

void GroupLife::check_turn_ended() {
  if (!replica() || replica()->failure()) return;
  const core::Core& core = replica()->core();
  if (core.has_ready()) {
    world_.violated(id_, "V25", node_name(node_.id) + " has work left, and asks for no turn");
  }
}

void GroupLife::follow_phases() {
  const core::Core& core = replica()->core();
  const Membership& members = *core.membership().membership;
  const core::Leader* const leader = core.leader_state();
  const bool is_healing = replica()->is_healing();
  Phases now;
  const auto set = [&now](Phase phase, bool is_in) {
    now[static_cast<std::size_t>(phase)] = is_in;
  };
  set(Phase::replaying, core.applied_index() < committed_at_start_ && !is_healing);
  set(Phase::joining, core.hard_state().erased || !members.names(node_.id, node_.instance));
  set(Phase::campaigning, core.role() == RoleNow::candidate);
  set(Phase::elected, leader != nullptr && core.commit() < leader->term_start);
  set(Phase::joint, members.is_joint());
  set(Phase::transferring, leader != nullptr && leader->transfer);
  set(Phase::receiving,
      chunk_at_ > Duration{0} && world_.now() - chunk_at_ < std::chrono::milliseconds(20));
  set(Phase::restoring, core.applied_index() < core.log().base().last.index && !is_healing);
  set(Phase::healing, is_healing);
  set(Phase::blocked, faulty_.is_blocked());
  set(Phase::asleep, replica()->is_asleep());
  set(Phase::stopping, is_stopping_);
  const bool has_failed = replica()->failure().has_value();
  if (has_failed) now.reset();
  const Phases entered = now & ~std::exchange(phases_, now);
  for (std::size_t at = 0; entered.any() && at < phase_count; ++at) {
    if (entered[at]) world_.entered(node_.id, id_, static_cast<Phase>(at));
  }
  if (world_.timeline == nullptr) return;
  const Term led = leader != nullptr && !has_failed ? core.term() : Term{};
  world_.timeline->saw(world_.now(), node_.id, id_, {true, has_failed, core.role(), led, now});
}

bool GroupLife::is_undisturbed() const {
  return !is_stopping_ && !replica()->failure() && !replica()->is_healing() &&
         !replica()->core().apply_queue().lacks_machine() && !faulty_.is_blocked() &&
         node_.machine_faults.is_calm(world_.now());
}

/// D5: a failed replica changes neither its term, its role nor its log.
void GroupLife::check_is_frozen() {
  if (!replica()->failure()) return;
  const core::Core& core = replica()->core();
  const Frozen now{core.term(),         core.role(),   core.log().last(),
                   core.log().stable(), core.commit(), core.applied_index()};
  if (std::exchange(frozen_, now).value_or(now) == now) return;
  world_.violated(id_, "D5", node_name(node_.id) + " has failed, and goes on with the protocol");
}

/// M10: a removal from before a replica has stored anything does not stop it.
void GroupLife::check_removal() {
  if (replica()->core().log().last_index() == Index{})
    committed_when_empty_ = checkers_.committed();
  if (committed_when_empty_ == Index{} || !replica()->core().removed()) return;
  const CommittedLog& log = checkers_.log();
  for (LoggedMembership logged = log.membership();;
       logged = log.membership_at(logged.index.prev())) {
    if (!logged.membership || !logged.membership->names(node_.id, node_.instance)) return;
    if (logged.index <= committed_when_empty_) break;
  }
  // Under cluster version 1 it cannot note that it has begun empty.
  for (LoggedMembership logged = log.membership(); logged.membership;
       logged = log.membership_at(logged.index.prev())) {
    const Membership& members = *logged.membership;
    if (members.names(node_.id, node_.instance) && !has(members.version, Feature::erasure)) return;
    if (logged.index == Index{}) break;
  }
  world_.violated(id_, "M10", node_name(node_.id) + " obeys a removal from before it joined");
}

/// A10: the failure of a machine stops its replica, whichever call has met it.
void GroupLife::follow_failure() {
  constexpr Duration noticed_within = std::chrono::seconds(2);
  const MachineFaults& faults = node_.machine_faults;
  if (!faulty_.has_failed() || replica()->failure() || is_stopping_) return;
  if (world_.now() < std::max(faults.hung_until, faults.slow_until)) return;
  failure_age_ += hosted_.options().timing.tick;
  if (failure_age_ < noticed_within) return;
  world_.violated(id_, "A10", node_name(node_.id) + " runs on although its machine has failed");
}

// --- damage ---

/// H1, H3: a replica whose state has always been right never takes it for damaged.
void GroupLife::check_damage() {
  Damage& damage = node_.damage[id_];
  const std::uint64_t flaw = observed_.flaw();
  const bool is_copy = std::exchange(damage.flaw, flaw) != flaw;
  if (flaw != 0) {
    world_.saw_flaw(id_, is_copy);
    if (is_copy) world_.happened(node_.id, "copies a wrong state");
    damage.has_struck = true;
  }
  const bool is_healing = replica()->is_healing();
  const bool is_healed = std::exchange(damage.is_healing, is_healing) && !is_healing;
  // The leader's snapshot, which takes the place of the log too, is no healing but a copy.
  const core::Core& core = replica()->core();
  const bool has_kept_log = core.log().base().last.index < core.applied_index();
  if (is_healed) damage.is_healed_wrongly = flaw != 0 && has_kept_log;
  const bool was_healing = phases_[static_cast<std::size_t>(Phase::healing)];
  if (is_healed && was_healing && !replica()->failure() &&
      replica()->status().counters.healings == 0) {
    world_.violated(id_, "A7", node_name(node_.id) + " does not count its healing");
  }
  if (is_healed && flaw == 0) {
    if (damage.has_struck) world_.effects().hit(Fault::damage);
    damage.known_flaw = 0;
  }
  // No comparison has judged the copy yet, even if its flaw is that of the state which it replaces.
  if (is_healed && !has_kept_log && damage.received != Index{}) damage.known_flaw = 0;
  // A state in dispute is set aside before the leader's snapshot takes its place.
  const bool is_replaced = world_.has_had_flaw(id_) && (!core.apply_queue().lacks_machine() ||
                                                        damage.received > core.applied_index());
  if (is_healing && is_replaced) damage.is_set_aside = true;
  if (!is_healing && !replica()->failure()) {
    damage.is_set_aside = damage.has_peers_store = false;
    if (damage.received <= core.applied_index()) damage.received = {};
  }
  if (!is_healing || damage.has_struck || damage.is_set_aside || node_.is_lost) return;
  world_.violated(id_, world_.has_copied_flaw(id_) ? "H3" : "H1",
                  node_name(node_.id) + " gives up a right state");
}

void GroupLife::follow_verdict() {
  const std::optional<Error> failure = replica()->failure();
  const bool is_out = failure ? failure->code == Errc::corrupt : replica()->is_healing();
  if (!is_out) {
    verdict_age_ = {};
    return;
  }
  // Before its files are set aside.
  if (verdict_age_ == Duration{0}) tell_restorable();
  const DiskWeather& weather = *node_.disk_weather;
  const bool can_store = weather.slow == 0 && weather.stalled_until < world_.now() &&
                         !weather.is_full && !node_.process->disk_error() &&
                         node_.disk->faults().free_bytes() > 0 &&
                         node_.machine_faults.is_calm(world_.now());
  verdict_age_ = can_store ? verdict_age_ + hosted_.options().timing.tick : Duration{0};
  if (verdict_age_ > verdict_stored_within) node_.damage[id_].known_flaw = observed_.flaw();
}

/// H4: a state that is known to be wrong is never read again.
void GroupLife::is_read() {
  faulty_.is_read();
  world_.meets_phases(node_.id, "read");
  if (observed_.flaw() == 0) return;
  world_.effects().reach("read of a wrong state");
  if (observed_.flaw() != node_.damage[id_].known_flaw) return;
  world_.violated(id_, "H4",
                  node_name(node_.id) + " serves a read from a state that was found wrong");
}

// --- versions ---

/// U1: a leader raises the version only if every member has run a release that allows it since the
/// leader started. One may have been downgraded a moment ago, which the leader cannot know.
void GroupLife::check_raise() {
  const core::Core& core = replica()->core();
  const auto& [index, membership] = core.membership();
  if (std::exchange(version_, membership->version).covers(membership->version)) return;
  if (!core.is_leader() || index < core.leader_state()->term_start) return;
  for (const Member& member : membership->members) {
    const std::optional<Duration>& old_since = world_.node(member.id).old_since;
    if (!old_since || *old_since > started_at_) continue;
    if (world_.release_of(world_.node(member.id)).covers(version_)) continue;
    checkers_.violated("U1", "node " + to_string(node_.id) + " raises the version to " +
                                 to_string(version_) + ", which node " + to_string(member.id) +
                                 " cannot run");
  }
}

void GroupLife::closed() {
  if (!replica()) return;
  const Status status = replica()->status();
  if (status.pending_proposals + status.pending_reads == 0) return;
  checkers_.violated("V3", "node " + to_string(node_.id) + " has stopped and left callers waiting");
}

// --- reports to the checkers about the disk ---

void GroupLife::log_synced() {
  if (replica() && node_.ledger.view(id_).base().last.index != told_base_) tell_restorable();
}

/// A snapshot counts if it has a durable name, and is of this log's history.
Index GroupLife::restorable() const {
  const DiskView& view = node_.ledger.view(id_);
  Index newest = flushed_ ? flushed_->durable_index() : Index{};
  if (stored_) newest = stored_->durable_index();
  for (const auto& [name, content] : node_.disk->files().backup()) {
    const auto parsed = storage::parse_snapshot_name(name, id_);
    if (!parsed || parsed->kind != storage::SnapshotName::Kind::complete) continue;
    if (view.term_at(parsed->last.index) == parsed->last.term) {
      newest = std::max(newest, parsed->last.index);
    }
  }
  return newest;
}

void GroupLife::tell_restorable() {
  checkers_.restorable(node_.id, restorable());
  told_base_ = node_.ledger.view(id_).base().last.index;
}

/// P6: a received file got its final name, and what it contains now will be restored. H9: the file
/// that is kept of a state out of service is not a peer's.
void GroupLife::renamed(const std::string& from, const std::string& to) {
  const Retention& retention = hosted_.options().retention;
  const Bytes* const file = node_.disk->files().look_at(to);
  if (file != nullptr && !world_.profile().is_durable && storage::parse_snapshot_name(to, id_) &&
      replica::log_entries_max(retention, file->size()) > replica::log_entries_max(retention, 0)) {
    world_.effects().reach("the limit on entries grows");
    if (retention.snapshot_log_percent < 100) {
      world_.effects().reach("the limit on entries grows by a percentage");
    }
  }
  const auto parsed = storage::parse_snapshot_name(from, id_);
  if (!parsed) return;
  if (to == storage::snapshot_name(id_, parsed->last)) ++files_finished_;
  Index& received = node_.damage[id_].received;
  const std::string differs = storage::mark_name(id_, storage::StateMark::differs);
  if (to.ends_with(".damaged") && parsed->last.index == received &&
      node_.disk->files().look_at(differs) != nullptr) {
    checkers_.violated("H9", node_name(node_.id) + " keeps a peer's snapshot as its own state");
  }
  if (parsed->kind != storage::SnapshotName::Kind::received) return;
  received = parsed->last.index;
  const auto offer = std::find_if(offered_.begin(), offered_.end(), [&](const auto& info) {
    return storage::received_name(id_, info) == from;
  });
  if (offer == offered_.end()) {
    return checkers_.violated(
        "P6", "node " + to_string(node_.id) + " has received what no leader offered: " + from);
  }
  const Bytes& content = *node_.disk->files().look_at(to);
  checkers_.received(node_.id, *offer, content.size(), util::crc32c(content));
}

void GroupLife::flush_if_wanted() {
  if (!flushed_ || !flushed_->take_flush_wanted()) return;
  const Duration delay = std::chrono::milliseconds(world_.jobs().random.between(1, 60));
  later(delay, [this] {
    // The flush captures the user's machine, which may throw.
    const auto flushed = replica::guarded(Errc::machine_failed, phrase::state_machine, [&] {
      try {
        return flushed_->flush();
      } catch (const std::exception& error) {
        world_.transcript(id_).throwing_calls[error.what()] = "request_durable()";
        throw;
      }
    });
    if (!flushed) node_.process->host().failed(id_, flushed.error());
  });
}

// --- messages ---

void GroupLife::gets(const Message& message) {
  if (const auto* offer = std::get_if<SnapshotOffer>(&message.body)) {
    offered_.push_back(offer->snapshot);
    world_.meets_phases(node_.id, "offer");
  }
  if (message.term > replica()->core().term()) world_.meets_phases(node_.id, "new term");
  checkers_.before_receive(view(), message);
  log_time_.before_receive(timed(), message);
}

void GroupLife::has_got(const Message& message) {
  checkers_.after_receive(view(), message);
  log_time_.after_receive(timed(), message);
}

void GroupLife::sends(const Message& message) {
  has_offered_ = has_offered_ || std::holds_alternative<SnapshotOffer>(message.body);
  checkers_.sends(view(), message);
  log_time_.sends(timed(), message);
  if (world_.profile().has(Fault::small_limits)) count_limits(message);
}

void GroupLife::sends(const ServiceMessage& message) {
  has_offered_ = has_offered_ || std::holds_alternative<HealReply>(message.body);
  const std::size_t chunk_bytes = hosted_.options().tuning.snapshot_chunk_bytes;
  const auto* chunk = std::get_if<Chunk>(&message.body);
  if (chunk != nullptr && chunk->offset > 0 && !chunk->bytes.empty() &&
      chunk_bytes < core::Tuning{}.snapshot_chunk_bytes) {
    world_.effects().hit(Fault::small_limits);
  }
  if (const auto* request = std::get_if<ChunkRequest>(&message.body)) check_window(*request);
  checkers_.sends(view(), message);
}

/// D10: a receiver asks for no chunk beyond its window.
void GroupLife::check_window(const ChunkRequest& request) {
  const auto window = replica::transfer_limits(hosted_.options()).window;
  if (request.offset < window.bytes_min) return;
  const std::uint64_t written = replica()->status().receiving_bytes;
  if (request.offset >= written + window.bytes_min) world_.effects().reach("a window grows");
  if (request.offset < written + window.bytes_max) return;
  world_.violated(id_, "D10", node_name(node_.id) + " asks for more of a snapshot than it may");
}

void GroupLife::gets(const ServiceMessage& message) {
  if (std::holds_alternative<Chunk>(message.body)) chunk_at_ = world_.now();
  const auto* help = std::get_if<HealReply>(&message.body);
  if (help != nullptr && help->snapshot) offered_.push_back(*help->snapshot);
}

/// Counts full windows and batches. Refused requests are counted by the clients.
void GroupLife::count_limits(const Message& message) {
  const core::Core& core = replica()->core();
  const core::Tuning& tuning = hosted_.options().tuning;
  const auto* append = std::get_if<AppendRequest>(&message.body);
  if (append == nullptr || append->entries.empty() || !core.is_leader()) return;
  const auto peer = core.leader_state()->peers.find(message.to);
  if (peer == core.leader_state()->peers.end()) return;
  const bool is_full = tuning.inflight_appends_max < core::Tuning{}.inflight_appends_max &&
                       peer->second.inflight.appends() >= tuning.inflight_appends_max;
  const bool is_cut =
      tuning.append_bytes_max < core::Tuning{}.append_bytes_max &&
      append->prev.index.value + append->entries.size() < core.log().last_index().value;
  if (is_full || is_cut) world_.effects().hit(Fault::small_limits);
}

}  // namespace raft::sim
