// Checks that each replica failure, refused start and refused handshake is explained by a fault
// that the simulation has injected.
#include <algorithm>
#include <chrono>
#include <utility>

#include "sim/faults/releases.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {
namespace {

bool means_too_old(const Error& why) { return why.code == Errc::newer_format; }

}  // namespace

bool World::is_too_old(const Node& node) const {
  const auto says_so = [](const auto& failure) { return means_too_old(failure.second); };
  return node.old_since && std::ranges::any_of(node.failures, says_so);
}

void World::judge_earlier_machine(const Node& node, GroupId group, Handed handed,
                                  const Error& why) {
  if (!node.old_since || !has_earlier_machine(subject_) || checkers(group).violation()) return;
  const MembershipPtr committed = checkers(group).membership().membership;
  if (committed && committed->version.machine > release_of(node).machine) return;
  // The simulated store of a volatile machine holds that machine's snapshots.
  if (handed == Handed::store && !subject_.durable_machine) handed = Handed::snapshot;
  transcript(group).too_new = handed;
  if (!means_too_old(why)) return;  // judge_failure() or judge_start() reports it.
  violated(group, "upgrade",
           node_name(node.id) + " runs the earlier release, and stops: " + why.detail);
}

/// Checks that each new replica failure on the node is explained by something the simulator did,
/// such as injecting a fault.
void World::judge_failures(Node& node) {
  for (const GroupId group : std::exchange(node.new_failures, {})) judge_failure(node, group);
}

void World::judge_failure(Node& node, GroupId group) {
  const Error& why = node.failures.at(group);
  Checkers& checkers = this->checkers(group);
  const bool is_out = checkers.was_removed(node.id, node.instance);
  // A failure with id_taken is acceptable only if this instance of the node was never a member.
  const bool has_other_id =
      why.code == Errc::id_taken && !checkers.was_member(node.id, node.instance);
  const std::optional<Fault> disk_error = node.process->disk_error();
  // A removed node may fail with either `removed` or `conflict`. `conflict` occurs when an initial
  // member is removed before it first contacts the cluster, and is rejected as a non-member.
  const bool is_told_so = why.code == Errc::removed || why.code == Errc::conflict;
  const bool has_reason = (why.code == Errc::storage_failed && disk_error) ||
                          (is_out && is_told_so) || has_other_id || node.is_lost ||
                          is_too_old(node) || node.machine_faults.has_failed ||
                          (why.code == Errc::machine_failed && node.process->has_lacked_memory());
  effects_.reach(std::string("failure: ") + to_string(why.code));
  if (why.code == Errc::corrupt && node.damage[group].has_struck) {
    effects_.hit(Fault::damage);
    node.unnoticed_until = now() + std::chrono::seconds(2);
    return;
  }
  if (why.code == Errc::corrupt && !has_reason && has_copied_flaw(group)) {
    return violated(group, "H3", node_name(node.id) + " is stopped by a wrong state and its copy");
  }
  if (why.code == Errc::storage_failed && disk_error) effects_.hit(*disk_error);
  if (!has_reason) {
    checkers.violated("fail-stop", "node " + to_string(node.id) + " failed: " + why.detail);
  }
}

/// If the node has failed to start, checks that an injected fault explains the error.
void World::judge_start(Node& node, const Result<void>& started) {
  if (!started) {
    node.failures.emplace(GroupId{}, started.error());
    trace_.event(node.id, "cannot start", {}, [&] { return started.error().detail; });
  }
  if (is_too_old(node)) return;
  if (!started) effects_.reach(std::string("start refused: ") + to_string(started.code()));
  const bool is_full = !started && started.code() == Errc::storage_full &&
                       (node.disk->faults().free_bytes() != ~std::uint64_t{0} ||
                        now() < node.machine_faults.full_until);
  if (is_full && started.error().cause == full_store) {
    violated({}, "V19", node_name(node.id) + " does not start while a restore lacks space");
  }
  if (!started && node.machine_faults.has_failed) return;
  // A node may fail to start if it detects injected damage that it cannot repair.
  const auto has_struck = [](const auto& item) { return item.second.has_struck; };
  if (!started && (started.code() == Errc::corrupt || started.code() == Errc::data_missing) &&
      (!profile_.group.integrity.heal || started.error().cause == raft::Cause::state_differs) &&
      std::ranges::any_of(node.damage, has_struck)) {
    node.is_lost = true;
  }
  const std::optional<Fault> disk_error = node.process->disk_error();
  if (node.is_rotten) {
    if (!started && started.code() == Errc::corrupt) return effects_.hit(Fault::rot);
    if (is_full || (!started && disk_error)) return;
    const auto heals = [&](GroupId group) {
      return replica(node.id, group) != nullptr && replica(node.id, group)->is_healing();
    };
    if (started && std::ranges::any_of(groups(), heals)) {
      node.is_rotten = false;
      node.unnoticed_until = now() + std::chrono::seconds(2);
      return happened(node.id, "heals from rot");
    }
    return checkers().violated(
        "rot", "node " + to_string(node.id) +
                   (started ? " starts with rot in what it needs"
                            : " does not notice its rot: " + started.error().detail));
  }
  if (started || node.is_lost || is_full) return;
  if (disk_error) return effects_.hit(*disk_error);
  checkers().violated("recovery",
                      "node " + to_string(node.id) + " cannot start: " + started.error().detail);
}

void World::refused(NodeId host, const Hello& guest, const Refused& why) {
  trace_.event(host, "refuses", {guest.node.value, static_cast<std::uint64_t>(why.reason)},
               [&] { return "node " + to_string(guest.node) + ": " + why.detail; });
  const auto needs_guest = [&](GroupId group) {
    if (!works(host, group)) return false;
    const core::Core& core = replica(host, group)->core();
    return core.membership().index <= core.commit() &&
           core.membership().membership->names(guest.node, guest.instance);
  };
  const bool is_of_one_group =
      why.reason == Refusal::removed || (why.reason == Refusal::id_taken && guest.node != host);
  if (is_of_one_group && std::ranges::any_of(groups(), needs_guest)) {
    checkers().violated("refusal", "refused although another group needs it: " + why.detail);
  }
  // The rest checks only `rolled_back` refusals, which accuse the peer of running on an old copy of
  // its data. A peer that is refused for another reason may not even be in `nodes_`.
  if (why.reason != Refusal::rolled_back) return;
  Node& other = *nodes_.at(guest.node);
  // The operator replaces it, as the refusal advises. It may not fail by itself, because it ignores
  // a leader that has joined since the copy was made.
  if (other.is_old_copy && other.instance == guest.instance) other.is_lost = true;
  // The refusal is valid if the peer has stopped or restarted since it sent this handshake. If the
  // handshake arrives after one from a newer process, its lower boot number looks like a rollback.
  const bool is_late = !other.process || other.process->identity()->boot != guest.boot ||
                       other.instance != guest.instance;
  if (!other.is_lost && !is_late)
    checkers().violated("refusal", "refused for no reason: " + why.detail);
}

}  // namespace raft::sim
