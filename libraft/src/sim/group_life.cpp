#include "sim/group_life.hpp"

#include <algorithm>
#include <utility>

#include "sim/process.hpp"
#include "sim/world.hpp"
#include "storage/snapshot_format.hpp"
#include "util/assert.hpp"
#include "util/crc32c.hpp"

namespace raft::sim {
namespace {

/// A status is large: only some steps copy and check it.
constexpr std::uint64_t looked_at_every = 16;

}  // namespace

GroupLife::GroupLife(const Parts& parts, const GroupOptions& options)
    : world_(parts.world),
      node_(parts.node),
      id_(options.group),
      checkers_(world_.checkers(id_)),
      worker_(parts.worker),
      observed_(node_.id, open_machine(), world_.subject(), checkers_, world_.executions(id_),
                world_.comparison(id_), world_.profile().machine_blocks),
      stored_(stored_machine()),
      flushed_(!world_.profile().is_durable || world_.subject().durable_machine
                   ? nullptr
                   : std::make_unique<FlushedMachine>(observed_, node_.points[id_], node_.lives,
                                                      [this](Index applied, std::uint64_t meta) {
                                                        checkers_.meta(node_.id, applied, meta);
                                                      })),
      store_(node_.disk->engine(), id_),
      files_(node_.disk->files(), id_),
      storage_(id_, store_, parts.thread, pending_),
      watched_log_(store_, *node_.disk),
      hosted_(parts.host, options,
              {machine(), storage_, *this, store_, node_.disk->engine(), files_,
               world_.seed_for(node_.id, node_.lives, id_) + (parts.earlier_runs << 48)}) {}

void GroupLife::run(util::UniqueFunction<void()> job, util::UniqueFunction<void()> done) {
  worker_.run(std::move(job), pending_.count(std::move(done)));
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
  pending_.close();
  closed();
  if (replica()) checkers_.life_ended(node_.id);
}

/// Null unless the subject has a durable machine.
Store* GroupLife::user_store() {
  if (!world_.subject().durable_machine) return nullptr;
  const bool loses = world_.profile().has(Fault::unsynced_loss);
  const std::uint64_t seed = world_.seed_for(node_.id, node_.lives, id_);
  return &node_.stores.try_emplace(id_, loses, seed).first->second;
}

/// The user's machine, in the release that the node runs.
Result<std::unique_ptr<StateMachine>> GroupLife::make_machine(const std::string& folder) const {
  const Subject& subject = world_.subject();
  const bool is_old = node_.old_since.has_value();
  if (!subject.durable_machine) {
    auto made = is_old && subject.earlier_machine ? subject.earlier_machine() : subject.machine();
    if (dynamic_cast<DurableStateMachine*>(made.get()) == nullptr) return made;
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
    return Error{Errc::machine_failed, std::string("the state machine threw: ") + error.what()};
  }
}

/// Null if it fails; open() then returns the error.
std::unique_ptr<StateMachine> GroupLife::open_machine() {
  const Store* const store = user_store();
  auto made = make_machine(store != nullptr ? store->folder->path() : std::string());
  if (made) return *std::move(made);
  machine_opened_ = made.error();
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

// An earlier libraft cannot read the records of a later version.
Result<void> GroupLife::open() {
  if (!machine_opened_) return machine_opened_;
  started_at_ = world_.now();
  if (const std::uint32_t library = world_.release_of(node_).library; node_.old_since) {
    const Result<RecoveredLog> log = watched_log_.recover();
    if (log && log->version().library > library) {
      return Error{Errc::newer_format, "the log has records of a newer format"};
    }
  }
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
  if (view_of_disk.last().index.value == 0 && recovered->last.value == 1) {
    PersistWork founding;
    founding.hard_state = recovered->hard_state;
    const auto entries = watched_log_.read(Index{1}, Index{1}, 0);
    if (entries) founding.entries = *entries;
    view_of_disk.synced(founding);
  }
  view_of_disk.recovered(*recovered);
  checkers_.life_begins(view(), world_.now());
  tell_restorable();
}

void GroupLife::tick() {
  // Before its files are set aside.
  if (replica() && replica()->is_healing() && !was_healing_) tell_restorable();
  if (!replica() || ++ticks_ % looked_at_every != 0) return;
  const Status status = replica()->status();
  checkers_.waiting(view(), status.pending_proposals, status.pending_reads);
}

void GroupLife::stepped() {
  if (!replica()) return;
  checkers_.after_step(view(), world_.now());
  check_raise();
  check_damage();
}

/// H1: a sound replica never takes its state for damaged.
void GroupLife::check_damage() {
  const bool is_healing = replica()->is_healing();
  if (std::exchange(was_healing_, is_healing) && !is_healing) world_.effects().hit(Fault::damage);
  if (!is_healing || node_.damage[id_].has_struck) return;
  checkers_.violated("H1", "node " + to_string(node_.id) + " gives up a sound state");
}

/// U1: a leader raises the version only if every member has run the newer release since the leader
/// started. One may have been downgraded a moment ago, which the leader cannot know.
void GroupLife::check_raise() {
  const core::Core& core = replica()->core();
  const auto& [index, membership] = core.membership();
  if (std::exchange(version_, membership->version).covers(membership->version)) return;
  if (!core.is_leader() || index < core.leader_state()->term_start) return;
  for (const Member& member : membership->members) {
    const std::optional<Duration>& old_since = world_.node(member.id).old_since;
    if (!old_since || *old_since > started_at_) continue;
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

// A leader that fetches for a follower begins at what is applied or below; an apply begins above.
void GroupLife::log_unread(Index first) {
  if (!replica() || first > replica()->core().applied_index()) return;
  ++unread_for_peers_;
  world_.effects().hit(Fault::read_error);
}

/// Reports the newest snapshot that a power cut would leave: with a durable name, and of this log's
/// history.
void GroupLife::tell_restorable() {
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
  checkers_.restorable(node_.id, newest);
  told_base_ = view.base().last.index;
}

/// A received file got its final name: what it contains now will be restored.
void GroupLife::renamed(const std::string& from, const std::string& to) {
  const auto parsed = storage::parse_snapshot_name(from, id_);
  if (!parsed || parsed->kind != storage::SnapshotName::Kind::received) return;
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
  const Duration delay = std::chrono::milliseconds(world_.job_random().between(1, 60));
  later(delay, [this] {
    if (const auto flushed = flushed_->flush(); !flushed)
      node_.process->host().failed(id_, flushed.error());
  });
}

// --- messages ---

void GroupLife::gets(const Message& message) {
  if (const auto* offer = std::get_if<SnapshotOffer>(&message.body)) {
    offered_.push_back(offer->snapshot);
  }
  checkers_.before_receive(view(), message);
}

void GroupLife::sends(const Message& message) {
  checkers_.sends(view(), message);
  if (world_.profile().has(Fault::small_limits)) count_limits(message);
}

void GroupLife::sends(const ServiceMessage& message) {
  const std::size_t chunk_bytes = hosted_.options().limits.snapshot_chunk_bytes;
  const auto* chunk = std::get_if<Chunk>(&message.body);
  if (chunk != nullptr && chunk->offset > 0 && !chunk->bytes.empty() &&
      chunk_bytes < Limits{}.snapshot_chunk_bytes) {
    world_.effects().hit(Fault::small_limits);
  }
  checkers_.sends(view(), message);
}

void GroupLife::gets(const ServiceMessage& message) {
  const auto* help = std::get_if<HealReply>(&message.body);
  if (help != nullptr && help->snapshot) offered_.push_back(*help->snapshot);
}

/// Counts full windows and batches. Refused requests are counted by the clients.
void GroupLife::count_limits(const Message& message) {
  const core::Core& core = replica()->core();
  const Limits& limits = hosted_.options().limits;
  const auto* append = std::get_if<AppendRequest>(&message.body);
  if (append == nullptr || append->entries.empty() || !core.is_leader()) return;
  const auto peer = core.leader_state()->peers.find(message.to);
  if (peer == core.leader_state()->peers.end()) return;
  const bool is_full = limits.inflight_appends_max < Limits{}.inflight_appends_max &&
                       peer->second.inflight.appends() >= limits.inflight_appends_max;
  const bool is_cut =
      limits.append_bytes_max < Limits{}.append_bytes_max &&
      append->prev.index.value + append->entries.size() < core.log().last_index().value;
  if (is_full || is_cut) world_.effects().hit(Fault::small_limits);
}

}  // namespace raft::sim
