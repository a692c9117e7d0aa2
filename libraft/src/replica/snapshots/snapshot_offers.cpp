// Decides whether a peer gets the newest snapshot, a fresh one, or none yet.
#include <algorithm>

#include "replica/snapshots/snapshots.hpp"
#include "util/phrases.hpp"

namespace raft::replica {

void Snapshots::send(const core::SnapshotSend& request) {
  if (is_outdated_for(request) && may_refresh()) {
    RAFT_LOG(context_.ports.log, info,
             "node " + to_string(request.to) + phrase::waits_for_fresh_snapshot + ": " +
                 std::to_string(compaction_.bytes_since(newest_->meta.last.index)) +
                 " bytes of log follow the newest one");
    sender_.send_next(request);
    start();
  } else if (!sender_.send(request)) {
    if (is_taking() || may_write_for(request.to)) return start();
    sender_.stop(request.to);
    context_.core.snapshot_failed(request.to, context_.clock.peek());
  }
}

bool Snapshots::may_write_for(NodeId peer) {
  const core::Leader* const leader = core_.leader_state();
  return leader != nullptr && leader->peers.contains(peer) &&
         retries_.admit(core_, peer, leader->peers.at(peer), context_.ports.storage.space().free,
                        context_.clock.peek());
}

std::string Snapshots::stuck_peers() const {
  std::string text;
  if (!core_.is_leader()) return text;
  for (const auto& [id, peer] : core_.leader_state()->peers) {
    if (peer.snapshot.failures() == 0 || peer.contact.is_lost()) continue;
    text += (text.empty() ? "node " : "; node ") + to_string(id) + " needs a snapshot, but " +
            (peer.report.is_full ? "has no room for it" : "the last attempt to send one failed");
  }
  return text;
}

/// Whether the newest file would do, but so much log follows it that a fresh one saves the peer
/// many bytes. Only at the first attempt: a later one resumes the file of which the peer has a
/// part, and a peer that keeps failing must not cause snapshot after snapshot.
bool Snapshots::is_outdated_for(const core::SnapshotSend& request) const {
  const core::Leader* const leader = core_.leader_state();
  if (leader == nullptr || !newest_ || newest_->meta.last.index < request.minimum) return false;
  const auto peer = leader->peers.find(request.to);
  if (peer == leader->peers.end()) return false;
  if (peer->second.snapshot.was_offered() || peer->second.snapshot.failures() > 0) return false;
  const std::uint64_t little = std::max<std::uint64_t>(
      newest_->bytes / 8, context_.options.retention.snapshot_log_bytes / 64);
  return compaction_.bytes_since(newest_->meta.last.index) > little;
}

/// Whether the snapshot that is being taken is so late that peers get the newest finished file.
/// A large state gets more time, unless writes are waiting for one of these peers.
bool Snapshots::is_overdue(Instant now) const {
  constexpr std::uint64_t slowest_bytes_per_second = std::uint64_t{16} << 20;
  const auto is_needed = [](const auto& item) {
    return item.second.state == core::Progress::State::snapshot && item.second.snapshot.is_needed();
  };
  const bool is_urgent =
      core_.is_leader() && std::ranges::any_of(core_.leader_state()->peers, is_needed);
  const std::chrono::seconds extra(is_urgent ? 0 : newest_bytes() / slowest_bytes_per_second);
  return now >= started_at_ + context_.options.tuning.snapshot_patience + extra;
}

/// Admits a snapshot that no peer strictly needs: one that is under way, or a new one that neither
/// holds up the leader's commands nor crowds its disk or its memory.
bool Snapshots::may_refresh() {
  // The capture of each group may be a copy of its state.
  constexpr std::uint64_t groups_max = 4;
  const Timing& timing = context_.options.timing;
  const Instant now = context_.clock.peek();
  if (is_taking()) return bytes_max_ == storage::plenty_bytes && !is_overdue(now);
  if (!capture_took_ || context_.ports.driver.budgets().early_writes.claims() >= groups_max) {
    return false;
  }
  const Duration delay = std::max(*capture_took_, core_.health().apply_delay);
  DiskShare& share = compaction_.share();
  if (delay >= timing.election_timeout / 2 || !may_start() || context_.shortage() ||
      share.is_disk_short()) {
    return false;
  }
  const std::uint64_t most = newest_->bytes + compaction_.bytes_since(newest_->meta.last.index);
  return share.begin_write(most - 1, most, now).has_value();  // Only with room for all of it.
}

}  // namespace raft::replica
