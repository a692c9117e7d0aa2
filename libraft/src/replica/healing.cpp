// What a replica does when its state is found damaged, and for a peer whose state is.
#include <utility>

#include "replica/replica.hpp"

namespace raft::replica {

void Replica::tick_integrity(Instant now) {
  const Index ended = comparisons_.ended();
  const std::optional<Comparisons::Finding> finding = comparisons_.tick(now);
  // A restore that is under way replaces the state that was judged.
  if (finding && !core_.is_restoring()) condemn(*finding);
  if (comparisons_.ended() != ended && !failure_) {
    tell_waiting();
    snapshots_.verify_newest();
  }
  if (!healer_ || failure_) return;
  wake();
  if (const std::optional<SnapshotInfo> file = healer_->tick(now)) {
    core_.replace_machine(file->meta.last.index);
    replace_state(*file);
  }
}

/// A state that differs looks sound to a restart, so its files are put aside at once. Those of an
/// unreadable store stay until a snapshot is at hand.
void Replica::condemn(const Comparisons::Finding& finding) {
  state_is_bad(finding.why);
  if (failure_) return;
  const auto kept = std::make_shared<Result<void>>();
  const auto check = [this, kept] {
    if (!*kept && kept->code() != Errc::storage_full) fail(kept->error());
  };
  machine_queue_.run([this, why = finding.why] { machine_->condemn(why); }, [] {});
  // The snapshots go first: a start would restore an empty store from them.
  files_queue_.run(
      [this, kept, upto = core_.handed_out()] { *kept = ports_.files.quarantine(upto); },
      [this, kept, check, differs = finding.differs] {
        check();
        if (!*kept || !differs || !core_.lacks_machine()) return;
        machine_queue_.run_on_worker([this, kept] { *kept = machine_->quarantine(); }, check);
      });
}

void Replica::state_is_bad(const Error& why) {
  if (!may_heal(options_, *core_.membership().membership, why)) return fail(why);
  if (healer_ || failure_) return;
  lose_state(why);
  release_callers_of_machine();
  fail_if_removed();
  wake();
}

void Replica::lose_state(const Error& why) {
  RAFT_LOG(
      ports_.log, error,
      "this replica serves no requests until it has the snapshot of a sound member: " + why.detail);
  healer_.emplace(why, options_, core_, ports_.transport, receiver_);
  core_.lose_machine();
  comparisons_.abandon();
  applier_.drop_entries();
  if (core_.lacks_machine()) {
    applier_.stop_waiting_for_space();
    snapshots_.forget_newest();
  }
  sender_.forget();
  sender_.have_none();
}

/// The node that has forwarded a write gets no answer: it asks the next leader.
void Replica::release_callers_of_machine() {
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
                             Awaited::durability, Awaited::comparison}) {
    for (const Ticket ticket : callers_.all(what)) answer(ticket, Errc::healing);
  }
}

void Replica::healed() {
  if (!healer_) return;
  healer_.reset();
  ++counters_.healings;
  RAFT_LOG(ports_.log, warning, "this replica's state is replaced, and it serves requests again");
}

/// A replica lends its state only after a comparison that began after the peer's damage was found.
/// Otherwise the two could form a majority for a wrong state.
HealReply Replica::help_to_heal(NodeId peer, const HealRequest& request) {
  const auto refuse = [](const char* why) { return HealReply{why, std::nullopt}; };
  if (healer_ || core_.is_restoring()) return refuse("its own state is being replaced");
  if (applier_.shortage()) return refuse("its state machine waits for disk space");
  const bool compares = options_.integrity.compare;
  if (reached_ < request.minimum || (compares && comparisons_.ended() <= request.confirmed_after)) {
    if (!core_.leader_at_hand()) return refuse("it knows no leader");
    if (compares) comparisons_.want(request.confirmed_after);
    return {};
  }
  if (const char* const doubt = comparisons_.doubt()) {
    if (now() >= comparisons_.doubt_rests_until()) comparisons_.want(comparisons_.ended());
    return refuse(doubt);
  }
  std::optional<SnapshotInfo> file = sender_.lend(peer, request.minimum);
  if (file) return {{}, std::move(file)};
  if (!snapshots_.may_start(now())) return refuse("it cannot write one");
  snapshots_.start();
  return {};
}

}  // namespace raft::replica
