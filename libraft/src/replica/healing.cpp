// What a replica does while its state is lost, and for a peer whose state is.
#include <utility>

#include "replica/replica.hpp"

namespace raft::replica {

void Replica::tick_integrity(Instant now) {
  const Index ended = comparisons_.ended();
  const auto finding = comparisons_.tick(connected_, !receiver_.is_idle(), now);
  tell_rulings();
  // A restore that is about to begin replaces the state that was judged.
  if (finding && !core_.is_restoring()) {
    machine_.handle(lifecycle::TroubleFound{finding->why, finding->differs});
  }
  if (comparisons_.ended() != ended && !failure_) {
    tell_waiting();
    snapshots_.verify_newest();
  }
  if (!healer_ || failure_) return;
  wake();
  if (!machine_.state().needs_snapshot() || !receiver_.is_idle()) return;
  if (const std::optional<SnapshotInfo> file = healer_->tick(now)) {
    core_.replace_machine(file->meta.last.index);
    replace_state(*file);
  }
}

void Replica::state_lost() {
  const lifecycle::Healing& healing = *machine_.state().healing();
  if (!healing.is_final) {
    RAFT_LOG(ports_.log, error,
             "this replica serves no requests until it has the snapshot of a sound member: " +
                 healing.why.detail);
  }
  healer_.emplace(options_, core_, ports_.transport);
  core_.lose_machine();
  comparisons_.abandon();
  snapshots_.abandon();
  // The node that has forwarded a write gets no answer: it asks the next leader.
  for (const Awaited what : {Awaited::entry, Awaited::simple_again}) {
    for (const Ticket ticket : callers_.all(what)) {
      if (callers_.at(ticket).from) {
        callers_.remove(ticket);
      } else {
        lost(ticket, "this replica's state is damaged");
      }
    }
  }
  for (const Awaited what : {Awaited::machine, Awaited::function, Awaited::snapshot,
                             Awaited::durability, Awaited::comparison, Awaited::ruling}) {
    for (const Ticket ticket : callers_.all(what)) answer(ticket, refusal_without_state().value());
  }
}

std::optional<Error> Replica::damage() const {
  const lifecycle::Healing* const healing = machine_.state().healing();
  if (healing == nullptr || healing->is_final || !healer_) return std::nullopt;
  const std::string obstacle = healing->shortage
                                   ? "waiting for space: " + healing->shortage->error.detail
                               : healing->file ? "restoring the snapshot of a sound member"
                                               : healer_->obstacle();
  return Error{healing->why.code, healing->why.detail + "; " + obstacle};
}

std::optional<Error> Replica::refusal_without_state() const {
  const lifecycle::Healing* const healing = machine_.state().healing();
  if (healing == nullptr) return std::nullopt;
  return healing->is_final ? healing->why
                           : Error{Errc::healing, damage().value_or(healing->why).detail};
}

void Replica::heard_from_source(NodeId from, const HealReply& reply) {
  if (!healer_ || !machine_.state().needs_snapshot()) return;
  if (healer_->received(from, reply, now()) && receiver_.is_idle()) {
    fetch_snapshot({from, {}, {}, reply.snapshot.value()});
  }
}

/// A replica lends its state only after a comparison that began after the peer's first request, so
/// that a wrong state is not spread. One that cannot get there says so, and the peer asks another.
HealReply Replica::help_to_heal(NodeId peer, const HealRequest& request) {
  const auto refuse = [](const char* why) { return HealReply{why, std::nullopt}; };
  if (core_.is_restoring()) return refuse("its own state is being replaced");
  if (shortage()) return refuse("it waits for disk space");
  const Health health = core_.health();
  const Duration stuck = 2 * options_.timing.election_timeout;
  if (health.apply_delay >= stuck) return refuse("its state machine is stuck or far behind");
  if (health.sync_time >= stuck) return refuse("its disk is stuck");
  const Index last = core_.log().last_index();
  auto& [asked_with, after] =
      borrowers_.try_emplace(peer, request.confirmed_after, last).first->second;
  if (std::exchange(asked_with, request.confirmed_after) != request.confirmed_after) after = last;
  after = std::min(after, last);
  const Index confirmed_after = std::max(after, request.confirmed_after);
  const bool compares = options_.integrity.compare;
  if (reached_ < request.minimum || (compares && comparisons_.ended() <= confirmed_after)) {
    if (!core_.leader_at_hand()) return refuse("it knows no leader");
    if (compares) comparisons_.want(confirmed_after);
    return {};
  }
  if (const char* const doubt = comparisons_.doubt()) {
    if (now() >= comparisons_.doubt_rests_until()) comparisons_.want(comparisons_.ended());
    return refuse(doubt);
  }
  std::optional<SnapshotInfo> file = sender_.lend(peer, request.minimum);
  if (file) return {{}, std::move(file)};
  if (!snapshots_.may_start()) return refuse("it cannot write one");
  snapshots_.start();
  return {};
}

}  // namespace raft::replica
