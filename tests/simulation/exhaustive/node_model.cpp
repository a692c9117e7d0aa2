#include "tests/simulation/exhaustive/node_model.hpp"

#include <algorithm>
#include <chrono>

#include "core/describe.hpp"
#include "core/quorum.hpp"
#include "sim/checkers/checks.hpp"
#include "sim/checkers/receipts.hpp"

namespace raft::exhaustive {
namespace {

constexpr std::size_t turns_per_input_max = 100;

Member member(NodeId id, Role role) {
  return {id, {id.value, 1}, "node-" + to_string(id), role, false, {}};
}

Command command(std::uint32_t ordinal) {
  Command made;
  made.bytes = "command " + std::to_string(ordinal);
  return made;
}

/// What each voter has on disk at the start: the committed entry that has founded the group.
PersistWork founding(const Bounds& bounds) {
  auto membership = std::make_shared<Membership>();
  for (std::uint64_t id = 1; id <= bounds.nodes; ++id) {
    membership->members.push_back(member({id}, Role::voter));
  }
  PersistWork work;
  work.hard_state = HardState{Term{1}, NodeId{}, Index{1}};
  work.entries = {std::make_shared<const Entry>(Entry{Term{1}, Index{1}, {}, membership})};
  return work;
}

}  // namespace

std::size_t node_count(const Bounds& bounds) {
  const bool adds = bounds.change == ChangeKind::add || bounds.change == ChangeKind::replace;
  return bounds.nodes + (adds && bounds.changes > 0 ? 1u : 0u);
}

NodeModel::NodeModel(const Bounds& bounds, NodeId id)
    : bounds_(bounds), now_(std::chrono::hours(1)) {
  if (id.value <= bounds.nodes) write(founding(bounds));
  options_.id = id;
  options_.instance = {id.value, 1};
  options_.seed = id.value;
  options_.pre_vote = bounds.pre_vote;
  options_.check_quorum = bounds.check_quorum;
  options_.tuning.gathered_bytes_max = 0;  // Entries on their way one behind the other say more.
  Reaction nothing;
  start(nothing);
}

void NodeModel::start(Reaction& reaction) {
  ++options_.boot.value;
  previous_ = {};
  batches_.clear();
  reads_.clear();
  core_.emplace(options_, core::Recovered{stored_.recover(disk_), {}}, now_);
  mirror_ = {};
  mirror_.handed_out = core_->hard_state();
  const core::Log& log = core_->log();
  const LoggedMembership& committed = log.membership_at(core_->commit());
  if (core_->own_membership().was_named() &&
      !committed.membership->names(id(), options_.instance)) {
    mirror_.removed_by = committed.index;
  }
  watch();
  sim::check_promises_kept(*ghost_, watched());
  pump(reaction);
}

Reaction NodeModel::react(const Input& input, const Message* message) {
  Reaction reaction;
  if (is_stopped_) {
    is_stopped_ = input.kind != InputKind::join;
    return reaction;
  }
  watch();
  const NodeId peer{input.argument};
  const std::vector<EntryPtr> before = whole_log();
  switch (input.kind) {
    case InputKind::deliver:
      deliver(*message);
      break;
    case InputKind::deliver_late:
      now_ += options_.timing.election_timeout;
      deliver(*message);
      break;
    case InputKind::persist:
      persist(input.argument);
      break;
    case InputKind::time_out:
      // Longer than any deadline that was drawn from [T, 2T).
      now_ += 2 * options_.timing.election_timeout;
      core_->tick(now_);
      break;
    case InputKind::tick:
      now_ += options_.timing.heartbeat;
      core_->tick(now_);
      break;
    case InputKind::propose:
      reaction.accepted = core_->propose(command(input.argument), now_).has_value();
      break;
    case InputKind::change:
      reaction.accepted = core_->change_membership(planned_change(), now_).has_value();
      break;
    case InputKind::transfer:
      reaction.accepted = core_->transfer_leadership(peer, now_).has_value();
      break;
    case InputKind::crash:
      stop(input.argument);
      damage_disk();
      start(reaction);
      return reaction;
    case InputKind::erase:
      stop(input.argument);
      erase();
      start(reaction);
      is_stopped_ = true;
      return reaction;
    case InputKind::read:
      reaction.accepted = begin_read(read_in(input.argument));
      break;
    case InputKind::forward_read:
    case InputKind::join:
      break;
    case InputKind::lose_peer:
      core_->peer_lost(peer, now_);
      break;
    case InputKind::connect_peer:
      core_->peer_connected(peer, now_);
      break;
  }
  pump(reaction);
  check_log(before, message);
  return reaction;
}

void NodeModel::deliver(const Message& message) {
  follow(message);
  const sim::Receipt receipt = sim::before_receipt(watched(), message);
  core_->receive(message, now_);
  sim::check_receipt(*ghost_, watched(), receipt, message);
}

bool NodeModel::begin_read(Read read) {
  const Result<std::uint64_t> ticket = core_->request_read(false, now_, NodeId{read.asker});
  if (ticket) reads_[*ticket] = std::max(reads_[*ticket], Index{read.committed});
  return ticket.has_value();
}

void NodeModel::end_read(const core::ReadGrant& grant) {
  const auto read = reads_.extract(grant.ticket);
  if (!read) throw Violation("R5: a read is answered twice | " + core::describe(*core_));
  if (grant.index) sim::check_read(*ghost_, id(), read.mapped(), *grant.index, *grant.index);
}

// A batch may have reached the disk before the power cut although nobody was told.
void NodeModel::stop(std::size_t kept) {
  for (; kept > 0; --kept) {
    write(batches_.front().work);
    batches_.pop_front();
  }
}

// It leaves what storage::LogStore leaves.
void NodeModel::erase() {
  const EntryId last = disk_.last();
  erased_logs_.push_back(*stored_.read({1}, last.index, ~std::size_t{0}));
  disk_.erased();
  stored_ = {};
  PersistWork tombstone;
  tombstone.hard_state = disk_.hard_state();
  tombstone.hard_state->erased.last = std::max(tombstone.hard_state->erased.last, last);
  write(tombstone);
}

void NodeModel::damage_disk() {
  if (bounds_.disk != DiskKind::forgets_votes && bounds_.disk != DiskKind::forgets_entries) return;
  PersistWork left;
  left.hard_state = disk_.hard_state();
  left.entries = *stored_.read({1}, disk_.last().index, ~std::size_t{0});
  if (bounds_.disk == DiskKind::forgets_votes) {
    left.hard_state->vote = {};
  } else if (!left.entries.empty()) {
    left.entries.pop_back();
    left.hard_state->commit = std::min(left.hard_state->commit, Index{left.entries.size()});
  }
  disk_ = sim::DiskView(disk_.base());
  stored_ = {};
  write(left);
}

// What is carried out promptly comes back as an input of the same turn.
void NodeModel::pump(Reaction& reaction) {
  std::size_t turns = 0;
  do {
    if (++turns > turns_per_input_max) throw Violation("V9: a turn without an end");
    carry_out(core_->take_ready(now_), reaction);
    if (bounds_.writes_at_once && !batches_.empty()) persist(batches_.size());
  } while (core_->has_ready());
  if (auto broken = core::check_invariants(*core_, previous_)) throw Violation(*broken);
  look();
  follow_peers();
  follow_election();
  stop_watching();
  test::require_same_log(*core_, disk_);
}

void NodeModel::carry_out(core::Ready ready, Reaction& reaction) {
  look();
  for (const core::Note& note : ready.notes) follow(note);
  if (ready.restore || ready.snapshot_wanted || !ready.snapshot_to.empty()) {
    throw Violation("P2: a snapshot, although no log was ever shortened");
  }
  for (const core::Note& accusation : ready.accusations) {
    if (accusation.kind == core::NoteKind::stranger_ignored || bounds_.disk != DiskKind::honest)
      continue;
    throw Violation(std::string("an honest peer is accused: ") + to_string(accusation.kind) +
                    " | " + core::describe(*core_));
  }
  for (const core::ReadGrant& grant : ready.reads) end_read(grant);
  for (const Message& message : ready.send) {
    sim::check_claims(*ghost_, watched(), message);
    follow_sent(message);
    reaction.sent.push_back(message);
  }
  if (ready.persist) {
    if (ready.persist->hard_state) mirror_.handed_out = *ready.persist->hard_state;
    batches_.push_back({std::move(*ready.persist), now_});
    if (bounds_.disk == DiskKind::confirms_early) {
      core_->persisted(batches_.back().work.number, now_);
    }
  }
  for (const EntryPtr& entry : ready.apply) {
    if (const Command* command = entry->command()) {
      sim::check_applied(*ghost_, watched(), entry->index, sim::fingerprint(*command), 0);
    }
    core_->applied(entry->index);
  }
  for (const core::LogFetch& fetch : ready.fetch) {
    core_->fetched(fetch, *stored_.read(fetch.first, fetch.last, fetch.bytes_max), now_);
  }
}

void NodeModel::write(const PersistWork& work) {
  stored_.write(work);
  disk_.synced(work);
}

void NodeModel::persist(std::size_t batches) {
  std::uint64_t number = 0;
  for (; batches > 0; --batches) {
    const PersistWork work = std::move(batches_.front().work);
    batches_.pop_front();
    write(work);
    number = work.number;
  }
  if (bounds_.disk != DiskKind::confirms_early) core_->persisted(number, now_);
}

MembershipChange NodeModel::planned_change() const {
  const NodeId last{bounds_.nodes};
  MembershipChange change;
  switch (bounds_.change) {
    case ChangeKind::remove:
      change.remove = {last};
      break;
    case ChangeKind::add:
      change.add_voters = {member({last.value + 1}, Role::voter)};
      break;
    case ChangeKind::replace:
      change.add_voters = {member({last.value + 1}, Role::voter)};
      change.remove = {last};
      break;
    case ChangeKind::demote:
      change.demote = {last};
      break;
    case ChangeKind::rejoin:
      if (core_->membership().membership->is_voter(last)) {
        change.remove = {last};
      } else {
        change.add_voters = {member(last, Role::voter)};
      }
      break;
  }
  return change;
}

EntryPtr NodeModel::entry(Index index) const {
  const core::Log& log = core_->log();
  return index < log.memory_first() ? stored_.at(index) : log.entry(index);
}

bool NodeModel::has_recent_contact() const {
  return now_ - core_->leader_contact().last_heard() < options_.timing.election_timeout;
}

bool NodeModel::hears_leader() const {
  return options_.check_quorum && core_->leader() && core_->leader() != id() &&
         has_recent_contact();
}

bool NodeModel::ignores_leader(NodeId stranger) const {
  return !core_->is_leader() && !core::knows(*core_, stranger) && stranger != core_->leader() &&
         has_recent_contact();
}

}  // namespace raft::exhaustive
