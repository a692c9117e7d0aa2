// Requests that only wait: for leadership and its end, for a membership, for a comparison.
#include <utility>

#include "replica/replica.hpp"

namespace raft::replica {

Ticket Replica::await_leadership(Proposal::Done done) {
  return await({Awaited::leadership}, std::move(done));
}

Ticket Replica::await_leadership_end(Term term, Done done) {
  return await({Awaited::abdication, term.value}, std::move(done));
}

Ticket Replica::await_membership(Index after, Done done) {
  const Index least = std::max(after, after.next());  // No index is above the highest.
  return await({Awaited::membership, least.value}, std::move(done));
}

Ticket Replica::compare(Done done) {
  const Ticket ticket = await({Awaited::comparison, core_.commit().next().value}, std::move(done));
  if (callers_.find(ticket) == nullptr) return ticket;
  if (!options_.integrity.compare) {
    answer(ticket, Error{Errc::invalid_argument, "integrity.compare is off"});
  } else if (healer_) {
    answer(ticket, Errc::healing);
  }
  return ticket;
}

Ticket Replica::await(Event event, AnyDone done) {
  Caller caller{Wait{}, std::move(done)};
  caller.event = event;
  return start(std::move(caller));
}

/// The term in which this node leads and has applied all entries of earlier ones; else 0.
Term Replica::term_of_leadership() const {
  return leads() && reached_ >= core_.leader_state()->term_start ? core_.term() : Term{};
}

void Replica::tell_waiting() {
  const auto tell = [&](Event upto, EntryId what) {
    while (const auto ticket = callers_.waiting_up_to(upto)) answer(*ticket, Applied{{}, what});
  };
  tell({Awaited::comparison, comparisons_.ended().value}, {});
  tell({Awaited::membership, applied_membership_.index.value}, {});
  const Term term = term_of_leadership();
  if (term != Term{}) tell({Awaited::leadership}, {term, reached_});
  for (const Ticket ticket : callers_.all(Awaited::abdication)) {
    const Term led{callers_.at(ticket).event.number};
    if (term == Term{} || led != term) answer(ticket, Applied{});
  }
}

void Replica::ask_for_comparison() {
  for (const Ticket ticket : callers_.all(Awaited::comparison)) {
    const ClusterVersion version = core_.membership().membership->version;
    if (version.library < 2 && core_.leader_at_hand() && reached_ == core_.log().last_index()) {
      answer(ticket, Errc::version_too_old);
    } else {
      comparisons_.want(Index{callers_.at(ticket).event.number}.prev());
    }
  }
}

/// These requests have no deadline, so a node that stops does not wait for them.
void Replica::wind_down() {
  wake_up();
  stopping_ = true;
  for (const Awaited what :
       {Awaited::comparison, Awaited::membership, Awaited::leadership, Awaited::abdication}) {
    for (const Ticket ticket : callers_.all(what)) answer(ticket, Errc::stopped);
  }
}

}  // namespace raft::replica
