// Requests that this node forwards to the leader, and the answers to them.
#include <algorithm>
#include <utility>

#include "replica/machine/sessions.hpp"
#include "replica/requests/requests.hpp"

namespace raft::replica {
namespace {

/// In election timeouts: how long callers wait for a former leader after this node has applied all
/// of that leader's entries.
constexpr int former_leader_wait_max = 4;

/// Whether the request may be sent twice without harm.
bool is_repeatable(const Caller& caller) {
  const auto* proposal = std::get_if<Proposal>(&caller.request);
  if (proposal == nullptr) return !std::holds_alternative<Change>(caller.request);
  if (bound_term(caller) != Term{}) return false;
  const Command& command = proposal->entry ? *proposal->entry->command() : proposal->command;
  return !command.client.empty();
}

/// Errors of a node that does not lead. The request was not carried out and may be sent again.
bool says_ask_again(Errc code) {
  return code == Errc::not_leader || code == Errc::transferring || code == Errc::dropped;
}

/// Whether the leader refuses a change for a member that may only be restoring or connecting.
bool is_passing_objection(const Error& error) {
  return error.cause == Cause::member_restoring || error.cause == Cause::no_successor;
}

bool is_heard(const std::optional<LastHeartbeat>& heartbeat) {
  return heartbeat && !heartbeat->is_silent;
}

/// Whether the request was meant for the leader of another term.
bool is_outdated(const Caller& caller, const core::Core& core) {
  if (const auto* transfer = std::get_if<Transfer>(&caller.request)) {
    return transfer->term != Term{} && transfer->term != core.term();
  }
  const Term term = bound_term(caller);
  return term != Term{} && (!core.is_leader() || term != core.term());
}

bool rests(const Caller& caller, const core::Core& core, Instant now) {
  const auto* change = std::get_if<Change>(&caller.request);
  return change != nullptr && now < change->again_at && caller.asked_in == core.term();
}

/// Whether a command that this leader has refused has too little time left to be sent again. An
/// overloaded leader would refuse it with the rest of its chain. Each attempt ages all commands by
/// a round trip, so on a far follower they would all expire while the leader is idle.
bool is_short_of_time(const Caller& caller, const core::Core& core, Instant now) {
  constexpr int round_trips_min = 16;
  const Duration needed =
      std::min(round_trips_min * caller.round_trip, 2 * core.options().timing.election_timeout);
  return needed > Duration{0} && caller.asked_in == core.term() && !caller.may_be_applied &&
         now + needed > caller.deadline;
}

/// Whether the transfer has reached its aim: `leader` is the one that it asked for.
bool is_handed_over(const Caller& caller, NodeId leader) {
  const auto* transfer = std::get_if<Transfer>(&caller.request);
  // A transfer to the present leader goes there once, for it ends a pending one.
  if (transfer == nullptr || !caller.asked_node) return false;
  return transfer->target ? transfer->target == leader : caller.asked_node != leader;
}

}  // namespace

void Requests::ask_leader() {
  if (!callers_.waiting_for({Awaited::leader})) return;
  const NodeId leader = core_.leader_at_hand();
  if (!leader || context_.clock.now() < ask_again_at_) return;
  if (core_.is_leader() && (core_.leader_state()->transfer || context_.is_healing())) return;
  std::vector<Ticket> readers;
  ReadRequest question{{}, true};
  bool sends_proposals = may_send_proposals();
  for (const Ticket ticket : callers_.all(Awaited::leader)) {
    const Caller& caller = callers_.at(ticket);
    const bool must_wait = std::holds_alternative<Proposal>(caller.request)
                               ? !sends_proposals
                               : is_write(caller.request) && has_open_change_before(ticket);
    if (is_handed_over(caller, leader)) {
      answer(ticket, Applied{});
    } else if (is_outdated(caller, core_)) {
      answer(ticket, Errc::not_leader);
    } else if (must_wait) {
      continue;
    } else if (core_.is_leader()) {
      begin(ticket);
      if (core_.leader_state()->transfer) sends_proposals = false;
    } else if (const auto* read = std::get_if<Read>(&caller.request)) {
      readers.push_back(ticket);
      question.lease = question.lease && read->lease;
    } else if (is_short_of_time(caller, core_, context_.clock.last_reading())) {
      answer(ticket, Error{Errc::busy, "too little time is left to ask the leader again"});
    } else if (!rests(caller, core_, context_.clock.last_reading()) &&
               context_.ports.transport.has_room(leader)) {
      pass_on(ticket, leader);
    }
  }
  if (readers.empty()) return;
  // The leader counts this question as a confirmation of its term. So it goes only to the leader of
  // the present term, and no read joins it later: see core_reads.cpp.
  question.id = {context_.self.boot, ++last_question_};
  context_.send(leader, question);
  for (const Ticket ticket : readers) wait_for_answer(ticket, leader);
}

void Requests::pass_on(Ticket ticket, NodeId leader) {
  Request& request = callers_.at(ticket).request;
  ServiceMessage message{core_.id(), leader, {}};
  const RequestId id{context_.self.boot, ++last_question_};
  const Expiry expiry = context_.leader_clock.expiry_of(callers_.at(ticket).deadline, core_.term());
  if (auto* proposal = std::get_if<Proposal>(&request)) {
    ProposeRequest& question = std::get<ProposeRequest>(message.body);
    question = {id,
                std::exchange(proposal->command, {}),
                proposal->machine_version,
                expiry,
                proposal->frees_space,
                callers_.chain_label()};
    context_.ports.transport.send(context_.options.group, message);
    proposal->command = std::move(question.command);  // Another leader may have to be asked.
  } else if (const auto* change = std::get_if<Change>(&request)) {
    message.body = ChangeRequest{id, change->what, expiry};
    context_.ports.transport.send(context_.options.group, message);
  } else {
    message.body = TransferRequest{id, std::get<Transfer>(request).target, expiry};
    context_.ports.transport.send(context_.options.group, message);
  }
  wait_for_answer(ticket, leader);
}

/// Waits for the reply to the request that was sent last.
void Requests::wait_for_answer(Ticket ticket, NodeId leader) {
  Caller& caller = callers_.at(ticket);
  caller.asked_node = leader;
  caller.asked_in = core_.term();
  caller.answer_due = never;
  caller.sent = context_.clock.last_reading();
  callers_.wait_for(ticket, {Awaited::answer, last_question_});
}

// --- answers ---

/// The first request that waits for this reply of that node. Absent: it is completed, or the reply
/// is to another kind of request.
template <class... Kinds>
std::optional<Ticket> Requests::answered_by(NodeId from, RequestId id) {
  const auto ticket = callers_.waiting_for({Awaited::answer, id.number});
  if (id.boot != context_.self.boot || !ticket) return std::nullopt;
  const Caller& caller = callers_.at(*ticket);
  const bool fits = (std::holds_alternative<Kinds>(caller.request) || ...);
  return fits && caller.asked_node == from ? ticket : std::nullopt;
}

void Requests::received(NodeId from, ProposeReply reply) {
  const auto ticket = answered_by<Proposal>(from, reply.id);
  if (!ticket) return;
  Caller& caller = callers_.at(*ticket);
  caller.round_trip = context_.clock.last_reading() - caller.sent;
  const auto error = static_cast<Errc>(reply.error);
  // The command has had its turn in the log, so another attempt could pass later commands.
  if (reply.cause == Cause::sessions_full) return answer(*ticket, no_room_for_session());
  // The leader refuses the rest of the chain.
  if (reply.error != 0 && caller.chain == callers_.chain()) {
    error == Errc::busy ? callers_.cut_chain(reply.id.number) : callers_.end_chain();
  }
  // A caller asks again if it has yet to learn what became of an earlier attempt, or if it has time
  // left and so was judged by an old reading of the leader's clock.
  const bool has_time =
      caller.deadline > context_.clock.last_reading() + context_.options.timing.heartbeat;
  if ((error == Errc::busy && caller.may_be_applied) ||
      (error == Errc::timed_out && (has_time || caller.may_be_applied))) {
    return refused(*ticket, {Errc::not_leader, {}});
  }
  // A reply has no text, so this node explains the refusals that concern the command.
  if (error == Errc::version_too_old) {
    return answer(*ticket, too_old(std::get<Proposal>(caller.request)));
  }
  if (error == Errc::invalid_argument) {
    return answer(*ticket, Error{error, "the state machine of node " + to_string(from) +
                                            ", the leader, does not know the command"});
  }
  if (reply.error != 0) return refused(*ticket, {error, {}, reply.cause});
  if (reply.entry.index == Index{}) {
    ask_again_at_ = context_.clock.now() + context_.options.timing.heartbeat;
    return lost(*ticket, "the leader has lost the reply, or had no room to send it");
  }
  answer(*ticket, Applied{std::move(reply.reply), reply.entry});
}

void Requests::received(NodeId from, const ReadReply& reply) {
  while (const auto ticket = answered_by<Read>(from, reply.id)) {
    if (reply.error != 0) {
      refused(*ticket, {static_cast<Errc>(reply.error), {}});
    } else {
      granted(*ticket, reply.index);
    }
  }
}

void Requests::received(NodeId from, ServiceReply reply) {
  const auto ticket = answered_by<Change, Transfer>(from, reply.id);
  if (!ticket) return;
  if (reply.error == 0) return answer(*ticket, Applied{});
  refused(*ticket, reply.refusal());
}

// --- requests that are sent again ---

/// The request was refused without being carried out. It waits for a leader again if another
/// attempt can succeed. If another node refused it, the next attempt is a heartbeat later.
void Requests::refused(Ticket ticket, Error error) {
  Caller& caller = callers_.at(ticket);
  auto* const change = std::get_if<Change>(&caller.request);
  const bool awaits_member = change != nullptr && is_passing_objection(error);
  const bool may_pass = awaits_member || says_ask_again(error.code);
  if (caller.from || !may_pass) return answer(ticket, std::move(error));
  if (awaits_member) change->objection = std::move(error);
  if (change != nullptr && change->objection &&
      (context_.is_stopping() || context_.clock.now() + last_answer_wait >= caller.deadline)) {
    return answer(ticket, *change->objection);
  }
  if (bound_term(caller) != Term{}) return answer(ticket, Errc::not_leader);
  if (caller.event.what == Awaited::answer) {
    if (caller.chain == 0 && std::holds_alternative<Proposal>(caller.request)) {
      return answer(ticket, Error{Errc::dropped, "later commands may have passed it"});
    }
    // A change may wait for long, and holds up no other request.
    (change != nullptr ? change->again_at : ask_again_at_) =
        context_.clock.now() + context_.options.timing.heartbeat;
  }
  wait_for_leader(ticket);
}

void Requests::wait_for_leader(Ticket ticket) {
  auto* proposal = std::get_if<Proposal>(&callers_.at(ticket).request);
  if (proposal != nullptr && proposal->entry) {
    const Command& command = *proposal->entry->command();
    if (!callers_.has_room(command.bytes.size())) return answer(ticket, Errc::busy);
    proposal->command = command;
    proposal->entry.reset();
  }
  callers_.wait_for(ticket, {Awaited::leader});
}

/// The answer to the request is lost. It is sent again if that does no harm.
void Requests::lost(Ticket ticket, const char* why) {
  Caller& caller = callers_.at(ticket);
  if (caller.from || !is_repeatable(caller)) return give_up(ticket, {Errc::timed_out, why});
  caller.may_be_applied = caller.may_be_applied || is_write(caller.request);
  wait_for_leader(ticket);
}

/// The connection to `node` has ended: requests forwarded over it get no answer.
void Requests::link_ended(NodeId node) {
  for (const Ticket ticket : callers_.all(Awaited::answer)) {
    if (callers_.at(ticket).asked_node == node) lost(ticket, "the connection to the leader broke");
  }
}

bool Requests::awaits_answer_of(NodeId node) const {
  return std::ranges::any_of(callers_.all(Awaited::answer),
                             [&](Ticket ticket) { return callers_.at(ticket).asked_node == node; });
}

bool Requests::awaits_own_removal() const {
  return std::ranges::any_of(callers_.changes(), [&](Ticket ticket) {
    const Caller& caller = callers_.at(ticket);
    return caller.event.what == Awaited::answer &&
           std::ranges::count(std::get<Change>(caller.request).what.remove, core_.id()) > 0;
  });
}

void Requests::leader_changed() {
  ask_again_at_ = {};
  leave_former_leaders();
}

/// Requests that may be repeated go to the next leader. The others wait for the former one, since
/// only it knows their results, but soon hold up no later proposal. The wait is bounded, for a node
/// that has handed over because it hangs is still heard.
void Requests::leave_former_leaders() {
  const NodeId leader = core_.leader_at_hand();
  const auto is_former = [&](Ticket ticket) {
    const Caller& caller = callers_.at(ticket);
    return caller.asked_node != leader || caller.asked_in != core_.term();
  };
  const auto oldest = callers_.waiting_up_to({Awaited::answer, last_question_});
  if (!oldest || !is_former(*oldest)) return;
  follow_term();
  const Instant now = context_.clock.last_reading();
  const Duration wait_max = former_leader_wait_max * context_.options.timing.election_timeout;
  const bool is_due = leader && now >= refusals_due_;
  // A backlog delays the former leader's answers as much as it delays this node's machine.
  const bool has_caught_up = leader && core_.log().term_at(context_.applied) == core_.term();
  const bool lacks_room = !callers_.has_room(context_.options.limits.command_bytes_max);
  for (const Ticket ticket : callers_.all(Awaited::answer)) {
    if (!is_former(ticket)) break;
    Caller& caller = callers_.at(ticket);
    if (has_caught_up) caller.answer_due = std::min(caller.answer_due, now + wait_max);
    if (is_repeatable(caller)) {
      lost(ticket, "the leader changed");
    } else if (now >= caller.answer_due) {
      give_up(ticket, {Errc::timed_out, "the leader changed, and the former one does not answer"});
    } else if (is_due && !is_heard(context_.ports.driver.last_heartbeat(caller.asked_node))) {
      give_up(ticket, {Errc::timed_out, "the leader changed, and the former one is silent"});
    } else if (is_due && (lacks_room || callers_.waiting_for({Awaited::leader}))) {
      callers_.release(caller);
    }
  }
}

void Requests::end_transfers() {
  while (const auto ticket =
             callers_.waiting_for({Awaited::successor, context_.told_leader.value})) {
    answer(*ticket, Applied{});
  }
}

}  // namespace raft::replica
