#include "replica/repair/healer.hpp"

#include <algorithm>
#include <utility>

namespace raft::replica {

Healer::Healer(const GroupOptions& options, const core::Core& core, Transport& transport)
    : group_(options.group),
      timing_(options.timing),
      core_(core),
      transport_(transport),
      last_at_damage_(core.log().last_index()) {}

std::optional<SnapshotInfo> Healer::tick(Instant now) {
  if (!core_.lacks_machine()) return std::nullopt;
  if (!file_) {
    if (now >= ask_at_) ask(now);
    return std::nullopt;
  }
  // Otherwise a power cut could leave the machine ahead of its log.
  const bool is_in_log = file_->meta.last.index <= std::min(core_.commit(), core_.log().stable());
  return is_in_log ? std::exchange(file_, std::nullopt) : std::nullopt;
}

void Healer::ask(Instant now) {
  ask_at_ = now + timing_.heartbeat;
  if (wants_other_source_ || now - heard_ > 2 * timing_.election_timeout) {
    if (!wants_other_source_) refusals_[source_] = "it does not answer";
    NodeId first;
    NodeId next;
    for (const Member& member : core_.membership().membership->members) {
      if (member.id == core_.id() || transport_.version_with(member.id) < 2) continue;
      if (!first) first = member.id;
      if (!next && member.id > source_) next = member.id;
    }
    source_ = next ? next : first;
    wants_other_source_ = !source_;
    heard_ = now;
  }
  if (!source_) return;
  const HealRequest request{core_.handed_out(),
                            std::min(last_at_damage_, core_.log().last_index())};
  transport_.send(group_, ServiceMessage{core_.id(), source_, request});
}

bool Healer::received(NodeId from, const HealReply& reply, Instant now) {
  if (from != source_ || wants_other_source_ || file_) return false;
  heard_ = now;
  if (!reply.refusal.empty()) {
    pass_over(reply.refusal, now);
    return false;
  }
  return reply.snapshot && reply.snapshot->meta.last.index >= core_.handed_out() &&
         core_.lacks_machine();
}

void Healer::transfer_ended(const SnapshotInfo& file, const Result<void>& result, Instant now) {
  if (!result) return pass_over(result.error().detail, now);
  if (file.meta.last.index >= core_.handed_out()) file_ = file;
}

void Healer::pass_over(const std::string& why, Instant now) {
  refusals_[source_] = why;
  wants_other_source_ = true;
  pause_ = std::clamp(2 * pause_, timing_.heartbeat, 4 * timing_.election_timeout);
  ask_at_ = now + pause_;
}

std::string Healer::obstacle() const {
  std::string text = "waiting for the snapshot of a sound member";
  for (const Member& member : core_.membership().membership->members) {
    const auto refusal = refusals_.find(member.id);
    if (refusal == refusals_.end()) continue;
    text += "; no snapshot from node " + to_string(member.id) + ": " + refusal->second;
  }
  return text;
}

}  // namespace raft::replica
