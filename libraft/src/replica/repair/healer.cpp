#include "replica/repair/healer.hpp"

#include <algorithm>
#include <utility>

namespace raft::replica {

void Healer::begin() { search_ = {core_.log().last_index()}; }

std::optional<SnapshotInfo> Healer::tick(Instant now) {
  if (!core_.apply_queue().lacks_machine()) return std::nullopt;
  if (!search_.file) {
    if (now >= search_.ask_at) ask(now);
    return std::nullopt;
  }
  // The restore waits until the snapshot's last entry is committed and durable in the local log.
  // Otherwise a power cut could leave the state machine ahead of its log.
  const bool is_in_log =
      search_.file->meta.last.index <= std::min(core_.commit(), core_.log().stable());
  return is_in_log ? std::exchange(search_.file, std::nullopt) : std::nullopt;
}

void Healer::ask(Instant now) {
  search_.ask_at = now + timing_.heartbeat;
  if (search_.wants_other_source || now - search_.heard > 2 * timing_.election_timeout) {
    if (!search_.wants_other_source) search_.refusals[search_.source] = "it does not answer";
    NodeId first;
    NodeId next;
    for (const Member& member : core_.membership().membership->members) {
      if (member.id == core_.id() || !context_.ports.transport.is_connected(member.id)) continue;
      if (!first) first = member.id;
      if (!next && member.id > search_.source) next = member.id;
    }
    search_.source = next ? next : first;
    search_.wants_other_source = !search_.source;
    search_.heard = search_.asked_since = now;
  }
  if (!search_.source) return;
  const HealRequest request{core_.apply_queue().handed_out(),
                            std::min(search_.last_at_damage, core_.log().last_index())};
  context_.send(search_.source, request);
}

bool Healer::received(NodeId from, const HealReply& reply, Instant now) {
  if (from != search_.source || search_.wants_other_source || search_.file) return false;
  search_.heard = now;
  if (!reply.refusal.empty()) {
    pass_over(reply.refusal, now);
    return false;
  }
  if (reply.snapshot && reply.snapshot->meta.last.index >= core_.apply_queue().handed_out())
    return core_.apply_queue().lacks_machine();
  // After a timeout, ask the next member, because a lagging member may never produce the snapshot.
  // If the member was merely slow, its work is not wasted: it remembers the request, and does not
  // start over when asked again.
  constexpr int doublings_max = 10;
  if (now - search_.asked_since >
      context_.options.tuning.snapshot_patience * (1 << search_.overdue)) {
    search_.overdue = std::min(search_.overdue + 1, doublings_max);
    pass_over("it has not prepared one in time", now);
  }
  return false;
}

void Healer::transfer_ended(const SnapshotInfo& file, const Result<void>& result, Instant now) {
  if (!result) return pass_over(result.error().detail, now);
  if (file.meta.last.index >= core_.apply_queue().handed_out()) search_.file = file;
}

void Healer::pass_over(const std::string& why, Instant now) {
  search_.refusals[search_.source] = why;
  search_.wants_other_source = true;
  search_.pause = std::clamp(2 * search_.pause, timing_.heartbeat, 4 * timing_.election_timeout);
  search_.ask_at = now + search_.pause;
}

std::string Healer::waiting_reason() const {
  std::string text = "waiting for the snapshot of a sound member";
  for (const Member& member : core_.membership().membership->members) {
    const auto refusal = search_.refusals.find(member.id);
    if (refusal == search_.refusals.end()) continue;
    text += "; no snapshot from node " + to_string(member.id) + ": " + refusal->second;
  }
  return text;
}

}  // namespace raft::replica
