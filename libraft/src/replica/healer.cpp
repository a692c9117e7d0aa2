#include "replica/healer.hpp"

#include <algorithm>
#include <utility>

#include "replica/machine.hpp"

namespace raft::replica {

bool may_heal(const GroupOptions& options, const Membership& membership, const Error& why) {
  return options.integrity.heal && is_damage(why) && membership.version.library >= 2 &&
         membership.members.size() > 1;
}

Healer::Healer(Error why, const GroupOptions& options, const core::Core& core, Transport& transport,
               SnapshotReceiver& receiver)
    : why_(std::move(why)),
      options_(options),
      core_(core),
      transport_(transport),
      receiver_(receiver),
      last_at_damage_(core.log().last_index()) {}

std::optional<SnapshotInfo> Healer::tick(Instant now) {
  if (!core_.lacks_machine()) return std::nullopt;
  if (!file_) {
    if (receiver_.is_idle() && now >= ask_at_) ask(now);
    return std::nullopt;
  }
  // Otherwise a power cut could leave the machine ahead of its log.
  const bool is_in_log = file_->meta.last.index <= std::min(core_.commit(), core_.log().stable());
  return is_in_log ? std::exchange(file_, std::nullopt) : std::nullopt;
}

void Healer::ask(Instant now) {
  ask_at_ = now + options_.timing.heartbeat;
  if (wants_other_source_ || now - heard_ > 2 * options_.timing.election_timeout) {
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
  transport_.send(options_.group, ServiceMessage{core_.id(), source_, request});
}

void Healer::received(NodeId from, const HealReply& reply, Instant now) {
  if (from != source_ || wants_other_source_ || file_) return;
  heard_ = now;
  if (!reply.refusal.empty()) return pass_over(reply.refusal, now);
  if (!reply.snapshot || reply.snapshot->meta.last.index < core_.handed_out()) return;
  if (core_.lacks_machine() && receiver_.is_idle())
    receiver_.start({from, {}, {}, *reply.snapshot});
}

void Healer::transfer_ended(const SnapshotInfo& file, const Result<void>& result, Instant now) {
  if (!result) return pass_over(result.error().detail, now);
  if (file.meta.last.index >= core_.handed_out()) file_ = file;
}

void Healer::pass_over(const std::string& why, Instant now) {
  obstacle_ = "; no snapshot from node " + to_string(source_) + ": " + why;
  wants_other_source_ = true;
  pause_ = std::clamp(2 * pause_, options_.timing.heartbeat, 4 * options_.timing.election_timeout);
  ask_at_ = now + pause_;
}

Error Healer::damage() const {
  return {why_.code, why_.detail + "; waiting for the snapshot of a sound member" + obstacle_};
}

}  // namespace raft::replica
