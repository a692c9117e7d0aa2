// The rules of one node, judged by the simulator's checkers. They begin anew with each reaction:
// what they are told of the past must be in the digest, or nodes of equal digests could differ.
#include <utility>

#include "core/describe.hpp"
#include "sim/checkers/checks.hpp"
#include "tests/simulation/exhaustive/node_model.hpp"

namespace raft::exhaustive {

void NodeModel::watch() {
  ghost_.emplace();
  sim::WatchedNode& node = ghost_->nodes[id()];
  node.id = id();
  node.instance = options_.instance;
  node.core = &*core_;
  node.storage = &stored_;
  node.disk = &disk_;
  node.log.reset(core_->log().base(), 0);
  sim::follow_log(*ghost_, node);
  node.seen = sim::look_at(*core_);
  node.in_force = core_->membership().membership;
  node.machine = core_->applied_index();
  if (core_->leader()) node.leader_heard = core_->leader_contact().last_heard();
  if (const core::Leader* leader = core_->leader_state()) {
    for (const auto& [peer_id, peer] : leader->peers) node.rounds[peer_id] = peer.acked_round;
  }
  node.promises = promised_;
  for (const Witnessed& known : witnessed_) remember(known);
}

void NodeModel::stop_watching() {
  test::require_none(disk_.violation());
  test::require_none(ghost_->report.first());
  promised_ = watched().promises;
  promised_.acknowledged = {};
  std::erase_if(promised_.votes, [&](const auto& vote) { return vote.first < promised_.term; });
  ghost_.reset();
}

void NodeModel::look() {
  const bool log_changed = sim::follow_log(*ghost_, watched());
  witness();
  const sim::Sight now = sim::look_at(*core_);
  if (now.role != RoleNow::follower) sim::check_role(*ghost_, watched(), now);
  sim::check_alone(*ghost_, watched(), now, log_changed);
  test::require_none(ghost_->report.first());
}

void NodeModel::witness() {
  while (witnessed_.size() < core_->commit().value) {
    witnessed_.push_back({entry({witnessed_.size() + 1}), core_->term()});
    remember(witnessed_.back());
  }
  const Index commit = core_->commit();
  if (commit.value > 0 && watched().log.at(commit) != ghost_->committed.at(commit)->place) {
    throw Violation("L7: two entries are committed | " + core::describe(*core_));
  }
}

void NodeModel::remember(const Witnessed& known) {
  sim::CommittedLog& committed = ghost_->committed;
  const std::uint64_t before = committed.empty() ? 0 : committed.at(committed.last())->place.chain;
  const std::uint64_t chain = sim::chained(before, sim::fingerprint(*known.entry));
  committed.append(*known.entry, {known.entry->term, chain}, known.seen_in, nullptr);
}

void NodeModel::follow_election() {
  if (core_->role() != RoleNow::pre_candidate) {
    mirror_.asking_since.reset();
  } else if (!mirror_.asking_since) {
    mirror_.asking_since = now_;
  }
  if (!core_->is_leader() || (!led_.empty() && led_.back().term == core_->term())) return;
  std::vector<EntryPtr> elected_with = whole_log();
  elected_with.resize(core_->leader_state()->term_start.prev().value);
  led_.push_back({core_->term(), std::move(elected_with)});
}

std::vector<EntryPtr> NodeModel::whole_log() const {
  std::vector<EntryPtr> entries;
  for (Index at{1}; at <= core_->log().last_index(); at = at.next()) entries.push_back(entry(at));
  return entries;
}

// An entry comes from a leader's append, behind the one that precedes it there, or is a leader's
// own. With one leader in each term this is all that L1 and L4 rest on (thesis 3.6.3), and it holds
// or not whatever other nodes do meanwhile.
void NodeModel::check_log(const std::vector<EntryPtr>& before, const Message* message) const {
  const auto* append = message ? std::get_if<AppendRequest>(&message->body) : nullptr;
  const std::vector<EntryPtr> after = whole_log();
  for (std::size_t i = 0; i < after.size(); ++i) {
    const Entry& entry = *after[i];
    if (i < before.size() && *before[i] == entry) continue;
    if (core_->is_leader() && entry.term == core_->term()) continue;
    EntryId previous = append ? append->prev : EntryId{};
    bool is_from_append = false;
    for (std::size_t sent = 0; append && !is_from_append && sent < append->entries.size(); ++sent) {
      is_from_append =
          *append->entries[sent] == entry && previous == (i == 0 ? EntryId{} : after[i - 1]->id());
      previous = append->entries[sent]->id();
    }
    if (!is_from_append) throw Violation("L1: an entry from nowhere | " + core::describe(*core_));
  }
}

}  // namespace raft::exhaustive
