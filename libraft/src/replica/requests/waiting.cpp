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
  } else if (std::optional<Error> refusal = refusal_without_state()) {
    answer(ticket, *std::move(refusal));
  }
  return ticket;
}

Ticket Replica::trust_state(NodeId trusted, Done done) {
  const Ticket ticket =
      await({Awaited::ruling, core_.commit().next().value}, std::move(done), Wait{trusted});
  if (callers_.find(ticket) == nullptr) return ticket;
  const Membership& membership = *core_.membership().membership;
  if (!options_.integrity.compare) {
    answer(ticket, Error{Errc::invalid_argument, "integrity.compare is off"});
  } else if (membership.find(trusted) == nullptr) {
    answer(ticket, Error{Errc::invalid_argument, "node " + to_string(trusted) + " is no member"});
  } else if (std::optional<Error> refusal = refusal_without_state()) {
    answer(ticket, *std::move(refusal));
  } else if (core_.log().membership_at(core_.commit()).membership->version.library < 3) {
    answer(ticket, Errc::version_too_old);
  } else if (!comparisons_.is_split()) {
    answer(ticket, Error{Errc::conflict, "this node knows of no comparison with a split"});
  }
  return ticket;
}

Ticket Replica::await_applied(Index index, Done done) {
  const Ticket ticket = await({Awaited::applied, index.value}, std::move(done));
  if (callers_.find(ticket) != nullptr && index <= reached_) serve(ticket);
  return ticket;
}

Ticket Replica::await(Event event, AnyDone done, Wait wait) {
  Caller caller{wait, std::move(done)};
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
  // The log of a replica that has returned has memberships of its former life, or of its id's.
  if (const auto named = core_.named_by(); named && applied_membership_.index >= *named) {
    tell({Awaited::membership, applied_membership_.index.value}, {});
  }
  const Term term = term_of_leadership();
  if (term != Term{}) tell({Awaited::leadership}, {term, reached_});
  for (const Ticket ticket : callers_.all(Awaited::abdication)) {
    const Term led{callers_.at(ticket).event.number};
    if (term == Term{} || led != term) answer(ticket, Applied{});
  }
}

/// Before this replica may lose its state by that comparison.
void Replica::tell_rulings() {
  const Comparisons::Ruling& ruling = comparisons_.last_ruling();
  while (const auto ticket = callers_.waiting_up_to({Awaited::ruling, ruling.index.value})) {
    const std::string node = "node " + to_string(ruling.trusted);
    if (std::get<Wait>(callers_.at(*ticket).request).trusted != ruling.trusted) {
      answer(*ticket, Error{Errc::conflict, node + " was trusted meanwhile"});
    } else if (ruling.is_declined) {
      answer(*ticket, Error{Errc::conflict, node + " gave no digest: it has no state, or one that "
                                                   "was replaced during the dispute"});
    } else if (!ruling.has_digest) {
      answer(*ticket, Error{Errc::unknown_outcome, "this node has no digest of " + node +
                                                       " or of a majority, but others may have"});
    } else {
      answer(*ticket, Applied{});
    }
  }
}

void Replica::ask_for_comparison() {
  comparisons_.maintain();
  for (const Ticket ticket : callers_.all(Awaited::ruling)) {
    const Caller& caller = callers_.at(ticket);
    comparisons_.want(Index{caller.event.number}.prev(), std::get<Wait>(caller.request).trusted);
  }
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
  for (const Awaited what : {Awaited::comparison, Awaited::ruling, Awaited::applied,
                             Awaited::membership, Awaited::leadership, Awaited::abdication}) {
    for (const Ticket ticket : callers_.all(what)) answer(ticket, Errc::stopped);
  }
}

}  // namespace raft::replica
