// Requests of callers. A leader starts them at once. Other nodes forward them to the leader at the
// end of the turn, or keep them until there is one.
#include <utility>

#include "core/membership_change.hpp"
#include "replica/replica.hpp"

namespace raft::replica {
namespace {

/// The error that callers get from a failed group. A node that never became a member tells why. On
/// a member, failures that concern only the operator become `stopped`: its callers use another
/// node.
Error refusal_after(const Error& failure, const core::Core& core) {
  if (!core.was_named() && !may_retry(failure.code)) return failure;
  switch (failure.code) {
    case Errc::removed:
    case Errc::corrupt:
    case Errc::storage_failed:
    case Errc::machine_failed:
      return failure;
    case Errc::data_missing:
      return {Errc::corrupt, failure.detail};
    default:
      return {Errc::stopped, failure.detail};
  }
}

/// The term to whose leader the request is bound; 0: none.
Term bound_term(const Caller& caller) {
  const auto* proposal = std::get_if<Proposal>(&caller.request);
  return proposal != nullptr ? proposal->term : Term{};
}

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

/// Whether the transfer has reached its aim: `leader` is the one that it asked for.
bool is_handed_over(const Caller& caller, NodeId leader) {
  const auto* transfer = std::get_if<Transfer>(&caller.request);
  // A transfer to the present leader goes there once, for it ends a pending one.
  if (transfer == nullptr || !caller.asked_node) return false;
  return transfer->target ? transfer->target == leader : caller.asked_node != leader;
}

}  // namespace

// --- requests ---

Ticket Replica::propose(Command command, Instant deadline, Proposal::Done done,
                        std::uint32_t machine_version) {
  return submit(Proposal{std::move(command), nullptr, machine_version}, deadline, std::move(done));
}

Ticket Replica::submit(Proposal&& proposal, Instant deadline, Proposal::Done done) {
  return start({std::move(proposal), std::move(done), deadline});
}

Ticket Replica::read(ReadLevel level, Instant deadline, Read::Function function, Done done) {
  Caller caller{Read{level == ReadLevel::lease, std::move(function)}, std::move(done), deadline};
  if (level != ReadLevel::stale) return start(std::move(caller));
  // A replica that replays its log shows nothing older than what it knew to be committed.
  const bool is_replaying = reached_ < committed_at_start_;
  caller.event = {Awaited::function};
  if (is_replaying) caller.event = {Awaited::machine, committed_at_start_.value};
  const Ticket ticket = start(std::move(caller));
  if (callers_.find(ticket) != nullptr && !is_replaying) serve(ticket);
  return ticket;
}

Ticket Replica::change_membership(MembershipChange change, Done done) {
  return start({Change{std::move(change)}, std::move(done), default_deadline_from_now()});
}

Ticket Replica::transfer_leadership(NodeId target, Done done) {
  return start({Transfer{target}, std::move(done), default_deadline_from_now()});
}

Instant Replica::default_deadline_from_now() { return now() + default_deadline; }

void Replica::cancel(Ticket ticket) {
  if (callers_.find(ticket) != nullptr) give_up(ticket, {Errc::timed_out, "cancelled"});
}

Ticket Replica::start(Caller&& caller) {
  wake_up();
  const bool begins = caller.event.what == Awaited::leader && may_begin_at_once(caller);
  std::optional<Error> refusal = reason_to_refuse(caller, begins);
  caller.asked = busy_at_ = now();
  if (caller.from) core_.peer_has_clients(caller.from, caller.asked);
  const Ticket ticket = callers_.add(std::move(caller));
  if (refusal) {
    answer(ticket, *std::move(refusal));
  } else if (begins) {
    begin(ticket);
    if (!core_.has_ready()) return ticket;
  }
  wake();
  return ticket;
}

/// A proposal of this node never passes an earlier one that waits or may be sent again.
bool Replica::may_begin_at_once(const Caller& caller) {
  if (!core_.is_leader()) return false;
  if (caller.from || !std::holds_alternative<Proposal>(caller.request)) return true;
  return !callers_.waiting_for({Awaited::leader}) && may_send_proposals();
}

/// See Callers. An entry that is committed keeps its place, however long the machine takes.
bool Replica::may_send_proposals() {
  if (std::exchange(chain_term_, core_.term()) != core_.term()) callers_.end_chain();
  if (!callers_.has_former_chain()) return true;
  for (const Ticket ticket : callers_.all(Awaited::entry)) {
    Caller& caller = callers_.at(ticket);
    if (caller.chain == 0) continue;
    const EntryId id = std::get<Proposal>(caller.request).entry->id();
    if (id.index <= core_.commit() && core_.log().term_at(id.index) == id.term) {
      callers_.leave_chain(caller);
    }
  }
  return !callers_.has_former_chain();
}

std::optional<Error> Replica::reason_to_refuse(const Caller& caller, bool begins) const {
  const Request& request = caller.request;
  if (caller.from && !leads()) return not_leading();
  if (failure_) return refusal_after(*failure_, core_);
  // A node that stops transfers its leadership.
  if (std::holds_alternative<Transfer>(request)) return std::nullopt;
  if (stopping_) return Error{Errc::stopped, "the group is shutting down"};
  if (std::holds_alternative<Wait>(request)) return std::nullopt;
  if (healer_) return refusal_without_state();
  if (const Term term = bound_term(caller); term != Term{} && (!leads() || term != core_.term())) {
    return Error{Errc::not_leader, "this node does not lead in term " + to_string(term)};
  }
  if (std::holds_alternative<TakeSnapshot>(request) || only_waits(request)) return std::nullopt;
  if (std::holds_alternative<Read>(request)) {
    const bool is_stale = caller.event.what == Awaited::function;
    if (is_stale || callers_.reads() < options_.limits.pending_reads_max) return std::nullopt;
    return Error{Errc::busy, "too many reads are waiting"};
  }
  // A node without disk space still forwards requests, and leads while a majority has space.
  const auto* proposal = std::get_if<Proposal>(&request);
  if (!core_.has_space() && (proposal == nullptr || !proposal->frees_space)) {
    return shortage().value_or(Error{Errc::storage_full, "too few members have space"});
  }
  if (callers_.writes() >= options_.limits.pending_proposals_max) {
    return Error{Errc::busy, "too many writes are waiting"};
  }
  if (proposal != nullptr) return reason_to_refuse(proposal->command, begins);
  const Result<void> checked = core::check_size(std::get<Change>(request).what);
  return checked ? std::nullopt : std::optional(checked.error());
}

std::optional<Error> Replica::shortage() const {
  const lifecycle::Shortage* const lack = machine_.state().shortage();
  return lack != nullptr ? lack->error : ports_.storage.shortage();
}

std::optional<Error> Replica::reason_to_refuse(const Command& command, bool begins) const {
  if (command.client.size() > client_bytes_max) {
    return Error{Errc::invalid_argument, "a client's name has at most 64 bytes"};
  }
  if (!command.client.empty() && command.sequence == 0) {
    return Error{Errc::invalid_argument, "the requests of a session are numbered from 1"};
  }
  if (command.bytes.size() > options_.limits.command_bytes_max) {
    return Error{Errc::too_large, "the command has " + std::to_string(command.bytes.size()) +
                                      " bytes, and command_bytes_max is " +
                                      std::to_string(options_.limits.command_bytes_max)};
  }
  const bool is_logged_at_once = begins && !core_.leader_state()->transfer;
  if (!is_logged_at_once && !callers_.has_room(command.bytes.size())) {
    return Error{Errc::busy, "too many commands are waiting for the leader"};
  }
  return std::nullopt;
}

// --- on the leader ---

void Replica::begin(Ticket ticket) {
  std::visit([&](auto& request) { begin(ticket, request); }, callers_.at(ticket).request);
}

void Replica::begin(Ticket ticket, Proposal& proposal) {
  if (core_.leader_state()->transfer) return refused(ticket, {Errc::transferring, {}});
  // The version need not be committed: the command follows its entry, and commits only with it.
  if (proposal.machine_version > core_.membership().membership->version.machine) {
    return answer(ticket, Errc::version_too_old);
  }
  if (proposal.is_behind_refused) return refused(ticket, {Errc::dropped, {}});
  const Result<EntryId> entry = core_.propose(std::exchange(proposal.command, {}), now());
  if (!entry) return answer(ticket, entry.error());
  proposal.entry = core_.log().entry(entry->index);
  callers_.wait_for(ticket, {Awaited::entry, entry->index.value});
}

void Replica::begin(Ticket ticket, Read& read) {
  const Result<std::uint64_t> asked = core_.request_read(read.lease, now());
  if (!asked) return refused(ticket, asked.error());
  callers_.wait_for(ticket, {Awaited::read_index, *asked});
}

void Replica::begin(Ticket ticket, Change& change) {
  const Index last = core_.log().last_index();
  const Result<EntryId> entry = core_.change_membership(change.what, now());
  if (!entry) return refused(ticket, entry.error());
  // The membership is already as the change wants it, unless this node has been deposed. An empty
  // entry finds that out.
  if (entry->index <= last) core_.record_time(now());
  if (core_.log().last_index() == last) return refused(ticket, {Errc::transferring, {}});
  const Index awaited = entry->index <= last ? core_.log().last_index() : entry->index;
  change.term = core_.term();
  callers_.wait_for(ticket, {Awaited::entry, awaited.value});
}

void Replica::begin(Ticket ticket, Transfer& transfer) {
  const Instant now = this->now();
  // The next leader continues from the time of the last entry, also after a restart of this node.
  if (transfer.target != self_.id && core_.has_space() && !shortage()) core_.record_time(now);
  const Result<NodeId> successor = core_.transfer_leadership(transfer.target, now);
  if (!successor) return refused(ticket, successor.error());
  if (*successor == self_.id) return answer(ticket, Applied{});
  callers_.wait_for(ticket, {Awaited::successor, successor->value});
  callers_.hurry(ticket, now + 2 * options_.timing.election_timeout);
}

/// The entry that a request waits for was applied, or another one at its index.
void Replica::entry_applied(Ticket ticket, Outcome& outcome) {
  const Request& request = callers_.at(ticket).request;
  if (const auto* proposal = std::get_if<Proposal>(&request)) {
    if (proposal->entry->term != outcome.id.term) return refused(ticket, {Errc::dropped, {}});
    if (!outcome.reply) return answer(ticket, outcome.reply.error());
    return answer(ticket, Applied{*std::move(outcome.reply), outcome.id});
  }
  if (std::get<Change>(request).term != outcome.id.term)
    return refused(ticket, {Errc::dropped, {}});
  callers_.wait_for(ticket, {Awaited::simple_again});
  tell_if_simple_again();
}

void Replica::tell_if_simple_again() {
  if (applied_membership_.membership->is_joint()) return;
  while (const auto ticket = callers_.waiting_for({Awaited::simple_again}))
    answer(*ticket, Applied{});
}

void Replica::granted(const core::ReadGrant& grant) {
  while (const auto ticket = callers_.waiting_for({Awaited::read_index, grant.ticket})) {
    if (grant.index) {
      granted(*ticket, *grant.index);
    } else {
      refused(*ticket, {Errc::not_leader, {}});
    }
  }
}

/// The leader has confirmed that a read at `index` is up to date.
void Replica::granted(Ticket ticket, Index index) {
  Caller& caller = callers_.at(ticket);
  if (caller.from) {
    core_.tell_commit(caller.from);
    return answer(ticket, Applied{{}, {core_.term(), index}});
  }
  std::get<Read>(caller.request).index = index;
  if (index <= reached_) return serve(ticket);
  callers_.wait_for(ticket, {Awaited::machine, index.value});
}

/// The machine has applied what the caller has waited for.
void Replica::serve(Ticket ticket) {
  const Request& request = callers_.at(ticket).request;
  if (std::holds_alternative<Wait>(request)) return answer(ticket, Applied{});
  if (std::optional<Error> refusal = refusal_without_state()) {
    return answer(ticket, *std::move(refusal));
  }
  const auto* read = std::get_if<Read>(&request);
  if (read != nullptr && !read->function) return answer(ticket, Applied{});
  callers_.wait_for(ticket, {Awaited::function});
  machine_.handle(lifecycle::ReadAsked{ticket});
}

// --- without a leader, and with another one ---

/// Starts the requests that wait for a leader, or forwards them to it.
void Replica::ask_leader() {
  if (!callers_.waiting_for({Awaited::leader})) return;
  const NodeId leader = core_.leader_at_hand();
  if (!leader || now() < ask_again_at_) return;
  if (core_.is_leader() && (core_.leader_state()->transfer || healer_)) return;
  std::vector<Ticket> readers;
  ReadRequest question{{}, true};
  bool sends_proposals = may_send_proposals();
  for (const Ticket ticket : callers_.all(Awaited::leader)) {
    const Caller& caller = callers_.at(ticket);
    const Term term = bound_term(caller);
    if (is_handed_over(caller, leader)) {
      answer(ticket, Applied{});
    } else if (term != Term{} && (!core_.is_leader() || term != core_.term())) {
      answer(ticket, Errc::not_leader);
    } else if (!sends_proposals && std::holds_alternative<Proposal>(caller.request)) {
      continue;
    } else if (core_.is_leader()) {
      begin(ticket);
      if (core_.leader_state()->transfer) sends_proposals = false;
    } else if (const auto* read = std::get_if<Read>(&caller.request)) {
      readers.push_back(ticket);
      question.lease = question.lease && read->lease;
    } else if (ports_.transport.has_room(leader)) {
      pass_on(ticket, leader);
    }
  }
  if (readers.empty()) return;
  question.id = {self_.boot, ++last_question_};
  ports_.transport.send(group(), ServiceMessage{self_.id, leader, question});
  for (const Ticket ticket : readers) wait_for_answer(ticket, leader);
}

void Replica::pass_on(Ticket ticket, NodeId leader) {
  Request& request = callers_.at(ticket).request;
  ServiceMessage message{self_.id, leader, {}};
  const RequestId id{self_.boot, ++last_question_};
  const Expiry expiry = leader_clock_.expiry_of(callers_.at(ticket).deadline, core_.term());
  if (auto* proposal = std::get_if<Proposal>(&request)) {
    if (proposal->machine_version > 1 && ports_.transport.version_with(leader) == 1) {
      return answer(ticket, Errc::version_too_old);
    }
    ProposeRequest& question = std::get<ProposeRequest>(message.body);
    question = {id,
                std::exchange(proposal->command, {}),
                proposal->machine_version,
                expiry,
                proposal->frees_space,
                callers_.chain()};
    ports_.transport.send(group(), message);
    proposal->command = std::move(question.command);  // Another leader may have to be asked.
  } else if (const auto* change = std::get_if<Change>(&request)) {
    message.body = ChangeRequest{id, change->what, expiry};
    ports_.transport.send(group(), message);
  } else {
    message.body = TransferRequest{id, std::get<Transfer>(request).target, expiry};
    ports_.transport.send(group(), message);
  }
  wait_for_answer(ticket, leader);
}

/// Waits for the reply to the request that was sent last.
void Replica::wait_for_answer(Ticket ticket, NodeId leader) {
  callers_.at(ticket).asked_node = leader;
  callers_.wait_for(ticket, {Awaited::answer, last_question_});
}

/// The request was refused without being carried out. It waits for a leader again if another
/// attempt can succeed. If another node refused it, the next attempt is a heartbeat later.
void Replica::refused(Ticket ticket, Error error) {
  const Caller& caller = callers_.at(ticket);
  if (caller.from || !says_ask_again(error.code)) return answer(ticket, std::move(error));
  if (bound_term(caller) != Term{}) return answer(ticket, Errc::not_leader);
  if (caller.event.what == Awaited::answer) {
    ask_again_at_ = now() + options_.timing.heartbeat;
  }
  wait_for_leader(ticket);
}

void Replica::wait_for_leader(Ticket ticket) {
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
void Replica::lost(Ticket ticket, const char* why) {
  Caller& caller = callers_.at(ticket);
  if (caller.from || !is_repeatable(caller)) return give_up(ticket, {Errc::timed_out, why});
  caller.may_be_applied = caller.may_be_applied || is_write(caller.request);
  wait_for_leader(ticket);
}

/// The connection to `node` has ended: requests forwarded over it get no answer.
void Replica::link_ended(NodeId node) {
  for (const Ticket ticket : callers_.all(Awaited::answer)) {
    if (callers_.at(ticket).asked_node == node) lost(ticket, "the connection to the leader broke");
  }
}

/// Ends the waiting for a former leader's answers. Requests that may be repeated go to the next
/// leader. For the others, a deposed leader that still runs answers within two heartbeats.
void Replica::leave_former_leader() {
  const Instant latest = now() + 2 * options_.timing.heartbeat;
  for (const Ticket ticket : callers_.all(Awaited::answer)) {
    const Caller& caller = callers_.at(ticket);
    if (caller.asked_node == leader_) continue;
    if (is_repeatable(caller)) {
      lost(ticket, "the leader changed");
    } else if (leader_) {
      callers_.hurry(ticket, latest);
    }
  }
}

// --- the replica's own request ---

/// After each start a member writes its address and attributes into the membership if they differ.
/// What an operator changes there later stays until the next start.
void Replica::tell_address() {
  const Instant now = this->now();
  if (is_address_told_ || now < no_address_before_ || !core_.leader_at_hand()) return;
  const LoggedMembership& current = core_.membership();
  const Member* own = current.membership->find(self_.id);
  if (own == nullptr || own->instance != self_.instance || current.index > core_.commit()) return;
  is_address_told_ = own->address == self_.address && own->attributes == options_.attributes;
  if (is_address_told_ || self_.address.empty()) return;
  no_address_before_ = now + std::chrono::seconds(1);
  RAFT_LOG(ports_.log, info, "telling the cluster that this node is now at " + self_.address);
  MembershipChange change;
  change.update.push_back({self_.id, self_.address, options_.attributes});
  change_membership(std::move(change), [this](const Result<void>& result) {
    is_address_told_ = is_address_told_ || result.has_value();
  });
}

// --- completion ---

void Replica::expire() {
  const Instant now = this->now();
  while (const auto ticket = callers_.due(now)) {
    const bool found_no_leader = callers_.at(*ticket).event.what == Awaited::leader;
    give_up(*ticket, found_no_leader ? no_leader()
                                     : Error{Errc::timed_out, "no answer within the deadline"});
  }
}

/// Completes all requests. A write that another node has forwarded gets no answer: it may still be
/// applied, and that node will ask the next leader.
void Replica::give_up_all(const Error& error) {
  while (const auto ticket = callers_.due(never)) {
    const Caller& caller = callers_.at(*ticket);
    if (!caller.from) {
      give_up(*ticket, refusal_after(error, core_));
    } else if (is_write(caller.request)) {
      callers_.remove(*ticket);
    } else {
      answer(*ticket, not_leading());
    }
  }
}

/// Completes a request before its result is known: with `error`, or with unknown_outcome if it is a
/// write that may still be applied.
void Replica::give_up(Ticket ticket, Error error) {
  Caller& caller = callers_.at(ticket);
  if (is_write(caller.request) && caller.event.what != Awaited::leader)
    caller.may_be_applied = true;
  answer(ticket, std::move(error));
}

void Replica::answer(Ticket ticket, Result<Applied>&& result) {
  Caller& caller = callers_.at(ticket);
  // An earlier attempt may still be applied, even if the last one was refused.
  if (caller.may_be_applied && !result) {
    result = Error{Errc::unknown_outcome, result.error().detail};
  }
  if (std::holds_alternative<Proposal>(caller.request)) count(caller, result);
  // If memory runs out, the caller must still have its function.
  if (completions_.size() == completions_.capacity())
    completions_.reserve(2 * completions_.size() + 1);
  AnyDone done = std::move(caller.done);
  callers_.remove(ticket);
  complete(std::move(done), std::move(result));
}

void Replica::count(const Caller& caller, const Result<Applied>& result) {
  ++counters_.proposals[result ? 0 : static_cast<std::size_t>(result.code())];
  if (!result) return;
  counters_.propose_to_applied_us.record(microseconds(now() - caller.asked));
}

void Replica::complete(AnyDone done, Result<Applied>&& result) {
  completions_.push_back({std::move(done), std::move(result)});
  untold_bytes_ += completions_.back().bytes();
  wake();
}

}  // namespace raft::replica
