#include "replica/repair/repair.hpp"

#include <algorithm>
#include <string>

#include "protocol/features.hpp"

namespace raft::replica {

// --- callers ---

Ticket Repair::compare(Done done) {
  const Ticket ticket =
      requests_.await({Awaited::comparison, core_.commit().next().value}, std::move(done));
  if (!requests_.callers().is_pending(ticket)) return ticket;
  if (!context_.options.integrity.compare) {
    requests_.answer(ticket, Error{Errc::invalid_argument, "integrity.compare is off"});
  } else if (std::optional<Error> refusal = refusal_without_state()) {
    requests_.answer(ticket, *std::move(refusal));
  }
  return ticket;
}

Ticket Repair::trust_state(NodeId trusted, Done done) {
  const Ticket ticket = requests_.await({Awaited::ruling, core_.commit().next().value},
                                        std::move(done), Wait{trusted});
  if (!requests_.callers().is_pending(ticket)) return ticket;
  const Membership& membership = *core_.membership().membership;
  if (!context_.options.integrity.compare) {
    requests_.answer(ticket, Error{Errc::invalid_argument, "integrity.compare is off"});
  } else if (membership.find(trusted) == nullptr) {
    requests_.answer(ticket,
                     Error{Errc::invalid_argument, "node " + to_string(trusted) + " is no member"});
  } else if (std::optional<Error> refusal = refusal_without_state()) {
    requests_.answer(ticket, *std::move(refusal));
  } else if (!has(core_.log().membership_at(core_.commit()).membership->version, Feature::trust)) {
    requests_.answer(ticket, Errc::version_too_old);
  } else if (!is_split(comparisons_.standing())) {
    requests_.answer(ticket,
                     Error{Errc::conflict, "this node knows of no comparison with a split"});
  }
  return ticket;
}

void Repair::ask_for_comparison() {
  comparisons_.maintain(context_.clock.peek());
  for (const Ticket ticket : requests_.callers().all(Awaited::ruling)) {
    const Caller& caller = requests_.callers().at(ticket);
    comparisons_.want(Index{caller.event.number}.prev(), std::get<Wait>(caller.request).trusted);
  }
  for (const Ticket ticket : requests_.callers().all(Awaited::comparison)) {
    const ClusterVersion version = core_.membership().membership->version;
    if (!has(version, Feature::comparisons) && core_.leader_at_hand() &&
        context_.applied == core_.log().last_index()) {
      requests_.answer(ticket, Errc::version_too_old);
    } else {
      comparisons_.want(Index{requests_.callers().at(ticket).event.number}.prev());
    }
  }
}

/// Answers the pending trust_state() calls whose digest comparison has ended. Call this before
/// acting on the comparison's result: taking this replica's state out of service would fail all
/// calls that are still pending.
void Repair::answer_trust_requests() {
  const Comparisons::TrustResult& trust_result = comparisons_.last_trust_result();
  while (const auto ticket =
             requests_.callers().waiting_up_to({Awaited::ruling, trust_result.index.value})) {
    const std::string node = "node " + to_string(trust_result.trusted);
    if (std::get<Wait>(requests_.callers().at(*ticket).request).trusted != trust_result.trusted) {
      requests_.answer(*ticket, Error{Errc::conflict, node + " was trusted meanwhile"});
    } else if (trust_result.is_declined) {
      requests_.answer(
          *ticket,
          Error{
              Errc::conflict,
              node + " gave no digest: it has no state, or one that was replaced during the split",
              Cause::no_digest});
    } else if (!trust_result.has_digest) {
      requests_.answer(*ticket,
                       Error{Errc::unknown_outcome, "this node has no digest of " + node +
                                                        " or of a majority, but others may have"});
    } else {
      requests_.answer(*ticket, Applied{});
    }
  }
}

// --- a peer's snapshot ---

void Repair::fetch_snapshot(const core::SnapshotWanted& wanted) {
  if (context_.options.integrity.compare) comparisons_.transfer_begun(wanted.from);
  // A nonzero term means that the leader offered this snapshot. In that case forget any snapshot
  // received earlier, because the new transfer may remove its file.
  if (wanted.term != Term{}) received_.reset();
  snapshots_.receiver().start(wanted);
}

void Repair::snapshot_ended(const core::SnapshotWanted& wanted, const Result<void>& result) {
  if (context_.has_failed()) return;
  // Request a digest comparison even if the snapshot is never restored. When the transfer began,
  // this replica's state was marked as copied from a peer. Only a comparison can clear that mark.
  if (!context_.is_healing()) comparisons_.seek_confirmation();
  if (wanted.term == Term{}) {
    if (context_.is_healing())
      healer_.transfer_ended(wanted.snapshot, result, context_.clock.now());
    return;
  }
  const EntryId last = wanted.snapshot.meta.last;
  if (!result) {
    RAFT_LOG(context_.ports.log, warning,
             "declined the snapshot at " + to_string(last) + " of node " + to_string(wanted.from) +
                 ": " + result.error().detail);
    snapshots_.declined(wanted.snapshot, result.error());
    return core_.snapshot_received(wanted, false, context_.clock.now());
  }
  const bool replaces =
      last.index > core_.commit() && !core_.is_leader() && !core_.log().matches(last);
  if (replaces) withdraw_if_disputed();
  received_ = wanted;
  accept_received();
}

/// Reports a received snapshot to the core, which then discards the log. The report is postponed
/// while this replica's divergent state is being backed up: after a crash during the backup, the
/// log is needed to recover that state.
void Repair::accept_received() {
  const lifecycle::Healing* const healing = context_.machine.state().healing();
  const bool is_being_kept =
      healing != nullptr && healing->step < lifecycle::Healing::Step::quarantine;
  if (!received_ || is_being_kept || context_.has_failed()) return;
  const core::SnapshotWanted wanted = *received_;
  received_.reset();
  snapshots_.received(wanted.snapshot);
  core_.snapshot_received(wanted, true, context_.clock.now());
}

/// Ensures that a disputed state is backed up before a snapshot overwrites it. If the replicas'
/// states differ and no majority agrees, this replica's may be the only correct one. Reporting it
/// as corrupt takes it out of service and starts healing, which makes the backup.
void Repair::withdraw_if_disputed() {
  if (!is_disputed(comparisons_.standing()) || !context_.options.integrity.heal) return;
  const Error why{Errc::corrupt, "its state is part of a split, and the log no longer follows it"};
  context_.machine.handle(lifecycle::TroubleFound{why, true});
}

// Restores the state machine from a peer's snapshot. A crash during the restore is safe: the log on
// disk already begins after the snapshot, which makes recovery restore the snapshot again.
void Repair::replace_state(const SnapshotInfo& file) {
  requests_.snapshot_replaces(file.meta.last.index);
  comparisons_.abandon();
  context_.machine.look();
  withdraw_if_disputed();
  restores_peers_file_ = true;
  context_.machine.handle(lifecycle::SnapshotArrived{file});
}

void Repair::state_replaced() {
  if (restores_peers_file_) comparisons_.handle(StandingEvent::restored);
  comparisons_.seek_confirmation();
}

// --- healing ---

void Repair::tick(Instant now) {
  const Index ended = comparisons_.ended();
  const auto finding = comparisons_.tick(!snapshots_.receiver().is_idle(), now);
  answer_trust_requests();
  // A `finding` means that the digest comparison found a problem with this replica's state. Report
  // it, unless a snapshot restore is about to replace that state anyway.
  if (finding && !core_.apply_queue().is_restoring()) {
    context_.machine.handle(lifecycle::TroubleFound{finding->why, finding->differs});
  }
  if (comparisons_.ended() != ended && !context_.has_failed()) {
    const Event upto{Awaited::comparison, comparisons_.ended().value};
    while (const auto ticket = requests_.callers().waiting_up_to(upto))
      requests_.answer(*ticket, Applied{});
    snapshots_.verify_newest();
  }
  accept_received();
  if (!context_.is_healing()) return;
  context_.wake();
  if (!context_.machine.state().needs_snapshot() || !snapshots_.receiver().is_idle()) return;
  if (const std::optional<SnapshotInfo> file = healer_.tick(now)) {
    core_.replace_machine(file->meta.last.index);
    replace_state(*file);
  }
}

void Repair::state_lost() {
  const lifecycle::Healing& healing = *context_.machine.state().healing();
  if (!healing.is_final) {
    RAFT_LOG(context_.ports.log, error,
             "this replica serves no requests until it has the snapshot of a sound member: " +
                 healing.why.detail);
  }
  if (healing.is_marked) comparisons_.handle(StandingEvent::taken_out);
  healer_.begin();
  core_.lose_machine();
  comparisons_.abandon();
  snapshots_.abandon();
  requests_.state_lost();
}

std::optional<Error> Repair::damage() const {
  const lifecycle::Healing* const healing = context_.machine.state().healing();
  if (healing == nullptr || healing->is_final) return std::nullopt;
  return Error{healing->why.code, healing->why.detail + "; " + healing_step(), healing->why.cause};
}

std::string Repair::healing_step() const {
  const lifecycle::Healing* const healing = context_.machine.state().healing();
  if (healing == nullptr || healing->is_final) return {};
  if (healing->shortage) return "waiting for space: " + healing->shortage->error.detail;
  return healing->file ? "restoring the snapshot of a sound member" : healer_.waiting_reason();
}

std::optional<Error> Repair::refusal_without_state() const {
  const lifecycle::Healing* const healing = context_.machine.state().healing();
  if (healing == nullptr) return std::nullopt;
  return healing->is_final ? healing->why
                           : Error{Errc::healing, damage().value_or(healing->why).detail};
}

void Repair::received(NodeId from, const HealReply& reply) {
  if (!context_.machine.state().needs_snapshot()) return;
  if (healer_.received(from, reply, context_.clock.now()) && snapshots_.receiver().is_idle()) {
    fetch_snapshot({from, {}, {}, reply.snapshot.value()});
  }
}

// Answers a peer's request for a snapshot, and starts writing one if needed. The reply goes first,
// because starting a snapshot can make this replica fail, and a failed replica must not reply.
void Repair::received(NodeId from, const HealRequest& request) {
  const std::optional<HealReply> reply = help_to_heal(from, request);
  context_.send(from, reply.value_or(HealReply{}));
  if (!reply) snapshots_.start();
}

/// Answers a peer that requests a snapshot to replace its damaged state. Returns nullopt if the
/// snapshot must be written first.
///
/// To avoid spreading wrong data, this replica first has its own state confirmed, by a digest
/// comparison that began after the peer's first request. If no comparison can confirm the state,
/// the request is refused, and the peer asks another member.
std::optional<HealReply> Repair::help_to_heal(NodeId peer, const HealRequest& request) {
  const auto refuse = [](const char* why) { return HealReply{why, std::nullopt}; };
  if (core_.apply_queue().is_restoring()) return refuse("its own state is being replaced");
  if (context_.shortage()) return refuse("it waits for disk space");
  const Health health = core_.health();
  const Duration stuck = 2 * context_.options.timing.election_timeout;
  if (health.apply_delay >= stuck) return refuse("its state machine is stuck or far behind");
  if (health.sync_time >= stuck) return refuse("its disk is stuck");
  const Index last = core_.log().last_index();
  auto& [asked_with, after] =
      healing_peers_.try_emplace(peer, request.confirmed_after, last).first->second;
  if (std::exchange(asked_with, request.confirmed_after) != request.confirmed_after) after = last;
  after = std::min(after, last);
  const Index confirmed_after = std::max(after, request.confirmed_after);
  const bool compares = context_.options.integrity.compare;
  if (context_.applied < request.minimum || (compares && comparisons_.ended() <= confirmed_after)) {
    if (!core_.leader_at_hand()) return refuse("it knows no leader");
    if (compares) comparisons_.want(confirmed_after);
    return HealReply{};
  }
  if (const char* const unconfirmed = comparisons_.unconfirmed().why) {
    if (context_.clock.now() >= comparisons_.unconfirmed().rests_until)
      comparisons_.want(comparisons_.ended());
    return refuse(unconfirmed);
  }
  std::optional<SnapshotInfo> file = snapshots_.sender().lend(peer, request.minimum);
  if (file) return HealReply{{}, std::move(file)};
  if (!snapshots_.may_start()) return refuse("it cannot write one");
  return std::nullopt;
}

void Repair::peer_connected(NodeId peer) {
  comparisons_.seek_confirmation();
  healing_peers_.erase(peer);
}

}  // namespace raft::replica
