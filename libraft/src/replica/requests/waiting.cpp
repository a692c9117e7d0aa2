// Implements the requests that wait for an event: gaining or losing leadership, applying a log
// index, or a membership change.
#include <utility>

#include "replica/requests/requests.hpp"

namespace raft::replica {

Ticket Requests::await(Event event, AnyDone done, Wait wait) {
  Caller caller{wait, std::move(done)};
  caller.event = event;
  return start(std::move(caller));
}

Ticket Requests::await_applied(Index index, Done done) {
  const Ticket ticket = await({Awaited::applied, index.value}, std::move(done));
  if (callers_.find(ticket) != nullptr && index <= context_.applied) serve(ticket);
  return ticket;
}

void Requests::tell_waiting() {
  const auto tell = [&](Event upto, EntryId what) {
    while (const auto ticket = callers_.waiting_up_to(upto)) answer(*ticket, Applied{{}, what});
  };

  // Do not report memberships from before this replica was added. If they list this node's id, they
  // refer to a replica that was since erased, or to an earlier node with the same id.
  if (const auto named = core_.own_membership().named_by();
      named && context_.applied_membership.index >= *named) {
    tell({Awaited::membership, context_.applied_membership.index.value}, {});
  }
  // Leadership is reported only once all entries of earlier terms are applied.
  const bool leads = context_.leads() && context_.applied >= core_.leader_state()->term_start;
  const Term term = leads ? core_.term() : Term{};
  if (term != Term{}) tell({Awaited::leadership}, {term, context_.applied});
  for (const Ticket ticket : callers_.all(Awaited::abdication)) {
    const Term led{callers_.at(ticket).event.number};
    if (term == Term{} || led != term) answer(ticket, Applied{});
  }
}

}  // namespace raft::replica
