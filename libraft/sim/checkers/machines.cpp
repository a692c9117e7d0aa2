#include <algorithm>

#include "sim/checkers/checkers.hpp"
#include "sim/checkers/checks.hpp"
#include "sim/checkers/deadline.hpp"
#include "util/phrases.hpp"

namespace raft::sim {
namespace {

// Each command without a session is executed, and each of a session once and nowhere else,
// unless the machine has put it off and its client has made a new attempt.
void check_order(Ghost& ghost, const WatchedNode& node, Index index, std::uint64_t command) {
  const auto violated = [&](const char* invariant, const std::string& how) {
    ghost.report.violated(invariant, "the machine of " + node_name(node.id) + how);
  };
  if (index <= node.machine) {
    return violated("C5", " executes " + to_string(index) + " behind " + to_string(node.machine));
  }
  const CommittedEntry* entry = ghost.committed.at(index);
  if (entry == nullptr) return violated("C6", " executes uncommitted " + to_string(index));
  if (node.disk != nullptr && index > node.disk->last().index) {
    violated("C6", " executes " + to_string(index) + ", which is not on its disk");
  }
  const CommittedEntry* last = ghost.committed.at(index.prev());
  const CommittedEntry* from = ghost.committed.at(node.machine);
  const std::uint64_t due = last == nullptr ? 0 : last->plain;
  if (due != (from == nullptr ? 0 : from->plain)) {
    violated("C7", " leaves out a command between " + to_string(node.machine) + " and " +
                       to_string(index));
  }
  if (entry->session == 0) return;
  std::set<Index>& runs = ghost.executed[entry->session];
  if (!runs.empty() && !runs.contains(index)) {
    const Index before = *runs.rbegin();
    const auto is_same = [&](Index run) { return ghost.effects.at(run).command == command; };
    if (index < before || !ghost.put_off.contains(before) || std::ranges::any_of(runs, is_same)) {
      violated("D6", " executes one request at " + to_string(before) + " and again at " +
                         to_string(index));
    }
  }
  runs.insert(index);
}

}  // namespace

void check_applied(Ghost& ghost, WatchedNode& node, Index index, std::uint64_t command,
                   std::uint64_t reply) {
  check_order(ghost, node, index, command);
  node.machine = index;
  const auto [effect, is_new] = ghost.effects.emplace(index, Ghost::Effect{command, reply});
  if (effect->second.command != command) {
    ghost.report.violated("C5", "the machine of " + node_name(node.id) +
                                    " is given another command at " + to_string(index));
  }
  if (effect->second.reply != reply) {
    ghost.report.violated("D8", "the machine of " + node_name(node.id) +
                                    " gives another reply at " + to_string(index));
  }
}

// W1: a machine is told the time at exactly those no-op entries at which its deadline is in force.
void Checkers::advances(NodeId node, const AppliedEntry& entry,
                        const std::optional<Deadline>& deadline) {
  catch_up_to(entry.index);
  const Index last = std::min(entry.index, committed());
  for (Index index = watched(node).machine.next(); index <= last; index = index.next()) {
    if (!log().at(index)->is_noop) continue;
    const bool is_told = index == entry.index;
    const bool agrees = ghost_.told.emplace(index, is_told).first->second == is_told;
    const bool is_right =
        is_told == is_in_force(deadline, log().membership_at(index).membership->version);
    if (is_right && agrees) continue;
    violated(is_right ? "D8" : "W1", "the machine of " + node_name(node) +
                                         (is_told ? " is" : " is not") + " told the time at " +
                                         to_string(index) + (is_right ? ", unlike another" : ""));
  }
}

void Checkers::told(NodeId node, const AppliedEntry& entry) {
  applied(node, entry.index, 0, 0);
  const CommittedEntry* const logged = log().at(entry.index);
  if (logged == nullptr) return;  // Reported as C6.
  if (logged->is_noop && logged->time == entry.time && logged->place.term == entry.term &&
      entry.command.empty()) {
    return;
  }
  violated("W1", "on_time() of " + node_name(node) + " gets something other than the no-op at " +
                     to_string(entry.index));
}

void Checkers::deadline(NodeId node, Index index, const std::optional<Deadline>& deadline) {
  const MembershipPtr members = log().membership_at(index).membership;
  const auto time = compared_time(deadline, members ? members->version : ClusterVersion{});
  if (ghost_.deadlines.emplace(index, time).first->second == time) return;
  violated("D8",
           "the machine of " + node_name(node) + " names another deadline at " + to_string(index));
}

void check_state(Ghost& ghost, const WatchedNode& node, Index index, std::uint64_t digest,
                 const char* invariant) {
  const auto [known, is_new] = ghost.states.emplace(index, digest);
  if (known->second != digest) {
    ghost.report.violated(invariant, "the machine of " + node_name(node.id) +
                                         " has another state at " + to_string(index));
  }
}

void check_meta(Ghost& ghost, NodeId node, Index index, std::uint64_t digest) {
  const auto [known, is_new] = ghost.metas.emplace(index, digest);
  if (known->second != digest) {
    ghost.report.violated(
        "D8", node_name(node) + " has other sessions or another membership at " + to_string(index));
  }
}

void check_snapshot(Ghost& ghost, NodeId node, const SnapshotInfo& snapshot,
                    std::optional<std::uint64_t> digest) {
  if (ghost.allows_unequal_snapshots) return;
  const std::pair contents(snapshot.bytes, snapshot.crc);
  const auto [known, is_new] = ghost.snapshots.emplace(snapshot.meta.last, contents);
  const bool has_other_bytes =
      digest &&
      ghost.snapshot_digests.emplace(snapshot.meta.last, *digest).first->second != *digest;
  if (known->second != contents || has_other_bytes) {
    ghost.report.violated("D8", node_name(node) + phrase::has_another_snapshot + " up to " +
                                    to_string(snapshot.meta.last) + " than some other node");
  }
}

// The log's new base must be on disk before the machine is restored, or a power cut leaves the
// machine ahead of its log. A later base may already be under way there.
void check_restored(Ghost& ghost, WatchedNode& node, Index index, std::uint64_t digest) {
  check_state(ghost, node, index, digest, "P3");
  node.machine = index;
  if (node.core == nullptr || index <= node.disk->last().index) return;
  ghost.report.violated("P4", node_name(node.id) + " restores " + to_string(index) +
                                  " before its disk has that base");
}

}  // namespace raft::sim
