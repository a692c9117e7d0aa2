#include "replica/requests/requests.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include "core/describe.hpp"
#include "core/membership_change.hpp"
#include "protocol/features.hpp"

namespace raft::replica {
namespace {

/// Stands for a request that has no ticket yet, and so follows all others.
constexpr Ticket newest_ticket = std::numeric_limits<Ticket>::max();

/// The error that callers get from a failed group. A node that never became a member tells why. On
/// a member, failures that concern only the operator become `stopped`: its callers use another
/// node.
Error refusal_after(const Error& failure, const core::Core& core) {
  if (!core.own_membership().was_named() && !may_retry(failure.code)) return failure;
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

/// The error of a request that ends before its answer, which is `usual` or a better one.
Error overdue(const Caller& caller, const core::Core& core, Error usual) {
  const bool has_begun =
      std::holds_alternative<Change>(caller.request) && caller.event.what != Awaited::leader;
  const core::ChangeWait wait = has_begun ? core::change_waits_for(core) : core::ChangeWait{};
  return wait.leader ? Error{Errc::timed_out, describe(wait)} : std::move(usual);
}

/// An earlier version would take a single request for a high number of an unknown client.
void fit_to_version(Command& command, const core::Core& core) {
  if (!command.is_single()) return;
  const ClusterVersion version = core.log().membership_at(core.commit()).membership->version;
  if (!has(version, Feature::lasting_sessions)) command.sequence = 1;
}

}  // namespace

Requests::Requests(Context& context, const Versions& versions, Sleep& sleep, Refusal without_state)
    : context_(context),
      versions_(versions),
      sleep_(sleep),
      refusal_without_state_(std::move(without_state)),
      last_question_(core::Random(context.self.seed).next()) {}

// --- the start ---

Ticket Requests::ask(Request request, AnyDone done, NodeId from) {
  return start(
      {std::move(request), std::move(done), context_.clock.now() + default_deadline, from});
}

Ticket Requests::read(ReadLevel level, Instant deadline, Read::Function function, Done done) {
  Caller caller{Read{level == ReadLevel::lease, std::move(function)}, std::move(done), deadline};
  if (level != ReadLevel::stale) return start(std::move(caller));
  // A replica that replays its log shows nothing older than what it knew to be committed.
  const bool is_replaying = context_.applied < committed_at_start_;
  caller.event = {Awaited::function};
  if (is_replaying) caller.event = {Awaited::machine, committed_at_start_.value};
  const Ticket ticket = start(std::move(caller));
  if (callers_.find(ticket) != nullptr && !is_replaying) serve(ticket);
  return ticket;
}

Ticket Requests::start(Caller&& caller) {
  sleep_.wake_up();
  const bool begins = caller.event.what == Awaited::leader && may_begin_at_once(caller);
  std::optional<Error> refusal = reason_to_refuse(caller, begins);
  auto* const proposal = std::get_if<Proposal>(&caller.request);
  if (proposal != nullptr && !refusal) refusal = ask_machine(*proposal);
  if (proposal != nullptr) fit_to_version(proposal->command, core_);
  caller.asked = sleep_.request_arrived();
  if (caller.from) core_.peer_has_clients(caller.from, caller.asked);
  const Ticket ticket = callers_.add(std::move(caller));
  if (refusal) {
    answer(ticket, *std::move(refusal));
  } else if (begins) {
    begin(ticket);
    if (!core_.has_ready()) return ticket;
  }
  context_.wake();
  return ticket;
}

/// A write of this node never passes an earlier one of its kind that waits or may be sent again.
bool Requests::may_begin_at_once(const Caller& caller) {
  if (!core_.is_leader()) return false;
  if (caller.from || !is_write(caller.request)) return true;
  if (std::holds_alternative<Change>(caller.request)) return !has_open_change_before(newest_ticket);
  return !callers_.waiting_for({Awaited::leader}) && may_send_proposals();
}

void Requests::follow_term() {
  if (std::exchange(chain_term_, core_.term()) == core_.term()) return;
  callers_.end_chain();
  refusals_due_ = context_.clock.last_reading() + 2 * context_.options.timing.heartbeat;
}

/// See Callers. An entry that is committed keeps its place, however long the machine takes.
bool Requests::may_send_proposals() {
  follow_term();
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

/// Whether an earlier change of this node may still have to be sent again.
bool Requests::has_open_change_before(Ticket ticket) const {
  const std::set<Ticket>& changes = callers_.changes();
  return std::any_of(changes.begin(), changes.lower_bound(ticket), [&](Ticket earlier) {
    const Caller& change = callers_.at(earlier);
    return !change.from && !is_committed(change);
  });
}

/// Whether this node has logged the change, and the entry that begins it is committed.
bool Requests::is_committed(const Caller& change) const {
  if (change.event.what != Awaited::entry) return change.event.what == Awaited::simple_again;
  const Index index{change.event.number};
  return index <= core_.commit() &&
         core_.log().term_at(index) == std::get<Change>(change.request).term;
}

/// On a leader: it leaves new commands to its successor. After the entry of its own removal, it
/// would never learn whether they are committed.
bool Requests::is_giving_way() const {
  return core_.leader_state()->transfer ||
         core_.membership().membership->find(core_.id()) == nullptr;
}

std::optional<Error> Requests::reason_to_refuse(const Caller& caller, bool begins) const {
  const Request& request = caller.request;
  if (caller.from && !context_.leads()) return not_leading();
  if (context_.has_failed()) return refusal_after(*context_.failure(), core_);
  // A node that stops transfers its leadership.
  if (std::holds_alternative<Transfer>(request)) return std::nullopt;
  if (context_.is_stopping()) return Error{Errc::stopped, "the group is shutting down"};
  if (std::holds_alternative<Wait>(request)) return std::nullopt;
  if (context_.is_healing()) return refusal_without_state_();
  if (const Term term = bound_term(caller);
      term != Term{} && (!context_.leads() || term != core_.term())) {
    return Error{Errc::not_leader, "this node does not lead in term " + to_string(term)};
  }
  if (std::holds_alternative<TakeSnapshot>(request) || only_waits(request)) return std::nullopt;
  if (std::holds_alternative<Read>(request)) {
    const bool is_stale = caller.event.what == Awaited::function;
    if (is_stale || callers_.reads() < context_.options.tuning.pending_reads_max)
      return std::nullopt;
    return Error{Errc::busy, "too many reads are waiting"};
  }
  // A node without disk space still forwards requests, and leads while a majority has space.
  // Changes of the members are small, and bring in larger disks.
  const auto* proposal = std::get_if<Proposal>(&request);
  if (!core_.has_space() && proposal != nullptr && !proposal->frees_space) {
    return context_.shortage().value_or(Error{Errc::storage_full, "too few members have space"});
  }
  if (callers_.writes() >= context_.options.limits.pending_proposals_max) {
    return Error{Errc::busy, "too many writes are waiting"};
  }
  if (proposal != nullptr) return reason_to_refuse(proposal->command, begins);
  const MembershipChange& change = std::get<Change>(request).what;
  if (change.expected_index && !caller.from && has_open_change_before(newest_ticket)) {
    return change_under_way(core::change_waits_for(core_));
  }
  const Result<void> checked = core::check_size(change);
  return checked ? std::nullopt : std::optional(checked.error());
}

std::optional<Error> Requests::reason_to_refuse(const Command& command, bool begins) const {
  if (command.client.size() > client_bytes_max) {
    return Error{Errc::invalid_argument, "a client's name has at most 64 bytes"};
  }
  if (!command.client.empty() && command.sequence == 0) {
    return Error{Errc::invalid_argument, "the requests of a session are numbered from 1"};
  }
  if (command.bytes.size() > context_.options.limits.command_bytes_max) {
    return Error{Errc::too_large, "the command has " + std::to_string(command.bytes.size()) +
                                      " bytes, and command_bytes_max is " +
                                      std::to_string(context_.options.limits.command_bytes_max)};
  }
  const bool is_logged_at_once = begins && !is_giving_way();
  if (!is_logged_at_once && !callers_.has_room(command.bytes.size())) {
    return Error{Errc::busy, "too many commands are waiting for the leader"};
  }
  return std::nullopt;
}

/// Raises the proposal's version to the one that its command needs, or refuses an unknown command.
/// The leader asks too, because the node that forwards a command may run another release.
std::optional<Error> Requests::ask_machine(Proposal& proposal) const {
  // This release cannot know a command of a later one. The leader refuses that for its version.
  if (proposal.machine_version > context_.options.machine_version) return std::nullopt;
  const Result<std::uint32_t> needed = context_.machine.version_of(proposal.command.bytes);
  if (!needed) return needed.error();
  proposal.machine_version = std::max(proposal.machine_version, *needed);
  return std::nullopt;
}

Error Requests::too_old(const Proposal& proposal) const {
  const Membership& membership = *core_.membership().membership;
  const std::uint32_t own = context_.options.machine_version;
  const std::string why = proposal.machine_version > own
                              ? "the command needs version " +
                                    std::to_string(proposal.machine_version) +
                                    ", but GroupOptions::machine_version of node " +
                                    to_string(core_.id()) + " is " + std::to_string(own)
                              : versions_.waits_for(membership);
  return {Errc::version_too_old, "the cluster has version " + to_string(membership.version) +
                                     (why.empty() ? "" : ", and " + why)};
}

/// It is not_leader whatever the trouble is: callers of another node would take any other error for
/// that node's own. A failed replica sends it too, or the caller would wait until the deadline.
Error Requests::not_leading() const {
  return {Errc::not_leader,
          context_.has_failed() ? "node " + to_string(core_.id()) + " has failed" : ""};
}

// --- on the leader ---

std::optional<Error> Requests::overload(Instant deadline) {
  if (!core_.is_leader() || core_.leader_state()->transfer) return std::nullopt;
  const Limits& limits = context_.options.limits;
  const std::size_t held = callers_.logged_bytes();
  if (held - std::min(held, limits.uncommitted_bytes_max) >=
      context_.options.tuning.apply_bytes_max) {
    return Error{Errc::busy, "too many bytes of commands wait for the state machine"};
  }
  // A machine that waits for space needs the commands that free some.
  if (context_.machine.state().shortage() != nullptr) return std::nullopt;
  const Instant now = context_.clock.last_reading();
  // The core does not count the time of a read or a capture.
  const Instant held_since = std::min(core_.apply_queue().applying_since().value_or(now),
                                      context_.machine.job_begun().value_or(now));
  const std::uint64_t backlog = distance(context_.applied, core_.log().last_index());
  if (!overload_.is_too_late(backlog, now - held_since, deadline - now, now)) return std::nullopt;
  // The core notices a hung machine only by an entry that waits for it. If the hang began in a
  // quiet group there is none, so append an empty entry in place of the refused command.
  if (backlog == 0) core_.record_time(now);
  return Error{Errc::busy, "the state machine is too far behind to apply this in time"};
}

void Requests::begin(Ticket ticket) {
  Request& request = callers_.at(ticket).request;
  if (auto* proposal = std::get_if<Proposal>(&request)) return begin(ticket, *proposal);
  if (auto* read = std::get_if<Read>(&request)) return begin(ticket, *read);
  if (auto* change = std::get_if<Change>(&request)) return begin(ticket, *change);
  begin(ticket, std::get<Transfer>(request));
}

void Requests::begin(Ticket ticket, Proposal& proposal) {
  if (is_giving_way()) return refused(ticket, {Errc::transferring, {}});
  // The version need not be committed: the command follows its entry, and commits only with it.
  if (proposal.machine_version > core_.membership().membership->version.machine) {
    return answer(ticket, too_old(proposal));
  }
  if (proposal.is_behind_refused) return refused(ticket, {Errc::dropped, {}});
  if (const Caller& caller = callers_.at(ticket); !caller.may_be_applied) {
    std::optional<Error> busy = overload(caller.deadline);
    if (busy) return answer(ticket, *std::move(busy));
  }
  const Result<EntryId> entry =
      core_.propose(std::exchange(proposal.command, {}), context_.clock.now());
  if (!entry) return answer(ticket, entry.error());
  proposal.entry = core_.log().entry(entry->index);
  callers_.wait_for(ticket, {Awaited::entry, entry->index.value});
}

void Requests::begin(Ticket ticket, Read& read) {
  const NodeId asker = callers_.at(ticket).from;
  const Instant now = context_.clock.now();
  deadlines_.look(now);
  const Result<std::uint64_t> asked = core_.request_read(read.lease, now, asker);
  if (!asked) return refused(ticket, asked.error());
  callers_.wait_for(ticket, {Awaited::read_index, *asked});
}

void Requests::begin(Ticket ticket, Change& change) {
  // It waits as for a new leader. No caller can foresee the changes that the cluster makes itself.
  if (!change.what.expected_index && !core_.change_is_possible())
    return refused(ticket, {Errc::transferring, {}});
  const Index last = core_.log().last_index();
  const Result<EntryId> entry = core_.change_membership(change.what, context_.clock.now());
  if (!entry) return refused(ticket, entry.error());
  // The membership is already as the change wants it, unless this node has been deposed. An empty
  // entry finds that out.
  if (entry->index <= last) core_.record_time(context_.clock.now());
  if (core_.log().last_index() == last) return refused(ticket, {Errc::transferring, {}});
  const Index awaited = entry->index <= last ? core_.log().last_index() : entry->index;
  change.term = core_.term();
  callers_.wait_for(ticket, {Awaited::entry, awaited.value});
}

void Requests::begin(Ticket ticket, Transfer& transfer) {
  const Instant now = context_.clock.now();
  // If no voter can measure the outage that may follow, the log's clock continues from this entry.
  if (context_.is_stopping() && core_.has_space() && !context_.shortage()) core_.record_time(now);
  const Result<NodeId> successor = core_.transfer_leadership(transfer.target, now);
  if (!successor) return refused(ticket, successor.error());
  if (*successor == core_.id()) return answer(ticket, Applied{});
  callers_.wait_for(ticket, {Awaited::successor, successor->value});
  callers_.hurry(ticket, now + 2 * context_.options.timing.election_timeout);
}

void Requests::granted(const core::ReadGrant& grant) {
  while (const auto ticket = callers_.waiting_for({Awaited::read_index, grant.ticket})) {
    if (grant.index) {
      granted(*ticket, *grant.index);
    } else {
      refused(*ticket, {Errc::not_leader, {}});
    }
  }
}

/// The leader has confirmed that a read at `index` is up to date.
void Requests::granted(Ticket ticket, Index index) {
  Caller& caller = callers_.at(ticket);
  if (caller.from) {
    core_.tell_commit(caller.from);
    return answer(ticket, Applied{{}, {core_.term(), index}});
  }
  std::get<Read>(caller.request).index = index;
  if (index <= context_.applied) return serve(ticket);
  callers_.wait_for(ticket, {Awaited::machine, index.value});
}

// --- the machine ---

bool Requests::awaits_apply() const {
  return !callers_.all(Awaited::entry).empty() || callers_.waiting_for({Awaited::simple_again});
}

// Several callers may wait for this index, with entries of different terms. At most one was
// applied.
void Requests::applied(const Entry& entry, Outcome& outcome) {
  while (const auto ticket = callers_.waiting_for({Awaited::entry, entry.index.value})) {
    entry_applied(*ticket, outcome);
  }
}

/// The entry that a request waits for was applied, or another one at its index.
void Requests::entry_applied(Ticket ticket, Outcome& outcome) {
  const Request& request = callers_.at(ticket).request;
  if (const auto* proposal = std::get_if<Proposal>(&request)) {
    if (proposal->entry->term != outcome.id.term) return refused(ticket, {Errc::dropped, {}});
    if (!outcome.reply) return answer(ticket, outcome.reply.error());
    return answer(ticket, Applied{*std::move(outcome.reply), outcome.id});
  }
  if (std::get<Change>(request).term != outcome.id.term)
    return refused(ticket, {Errc::dropped, {}});
  callers_.wait_for(ticket, {Awaited::simple_again});
  membership_applied();
}

void Requests::membership_applied() {
  if (context_.applied_membership.membership->is_joint()) return;
  while (const auto ticket = callers_.waiting_for({Awaited::simple_again}))
    answer(*ticket, Applied{});
}

void Requests::job_took(const std::vector<EntryPtr>& entries, Duration took) {
  const auto commands = std::ranges::count_if(
      entries, [](const EntryPtr& entry) { return entry->command() != nullptr; });
  overload_.applied(static_cast<std::size_t>(commands), took, context_.clock.last_reading());
}

void Requests::commit_advanced() {
  confirm_forwarded_changes();
  drop_overtaken();
}

/// A caller on another node does not wait for this node's machine. A leader is often removed
/// because that machine hangs.
void Requests::confirm_forwarded_changes() {
  const std::set<Ticket>& changes = callers_.changes();
  if (changes.empty() || core_.log().membership_at(core_.commit()).membership->is_joint()) return;
  for (const Ticket ticket : std::vector<Ticket>(changes.begin(), changes.end())) {
    const Caller& change = callers_.at(ticket);
    if (change.from && is_committed(change)) answer(ticket, Applied{});
  }
}

/// Terms never fall along a log. So behind a committed entry no entry of an earlier term will be
/// committed, and callers that wait for one may ask the next leader, however slow the machine is.
void Requests::drop_overtaken() {
  const Index commit = core_.commit();
  const Term committed = core_.log().term_at(commit).value_or(Term{});
  if (committed == std::exchange(committed_term_, committed)) return;
  for (const Ticket ticket : callers_.all(Awaited::entry)) {
    const Caller& caller = callers_.at(ticket);
    const auto* proposal = std::get_if<Proposal>(&caller.request);
    const Term term =
        proposal != nullptr ? proposal->entry->term : std::get<Change>(caller.request).term;
    const Index index{caller.event.number};
    const bool is_replaced =
        index > commit ? term < committed : core_.log().term_at(index).value_or(term) != term;
    if (is_replaced) refused(ticket, {Errc::dropped, {}});
  }
}

void Requests::machine_advanced() {
  for (const Awaited what : {Awaited::machine, Awaited::applied}) {
    while (const auto ticket = callers_.waiting_up_to({what, context_.applied.value}))
      serve(*ticket);
  }
}

/// The machine has applied what the caller has waited for.
void Requests::serve(Ticket ticket) {
  const Request& request = callers_.at(ticket).request;
  if (std::holds_alternative<Wait>(request)) return answer(ticket, Applied{});
  if (std::optional<Error> refusal = refusal_without_state_()) {
    return answer(ticket, *std::move(refusal));
  }
  const auto* read = std::get_if<Read>(&request);
  if (read != nullptr && !read->function) return answer(ticket, Applied{});
  callers_.wait_for(ticket, {Awaited::function});
  context_.machine.handle(lifecycle::ReadAsked{ticket});
}

void Requests::prepare_reads(const lifecycle::Tickets& tickets, lifecycle::Workpiece& piece) {
  for (const Ticket ticket : tickets) {
    Caller* const caller = callers_.find(ticket);
    if (caller == nullptr) continue;  // Cancelled or timed out.
    if (auto* read = std::get_if<Read>(&caller->request)) {
      piece.reads.push_back({ticket, [run = std::exchange(*read, {})](const Machine&) mutable {
                               run.function(run.index);
                             }});
    } else {
      piece.reads.push_back({ticket, find_skipped(std::get<LogRead>(caller->request))});
    }
  }
}

void Requests::reads_done(const lifecycle::Workpiece& piece) {
  for (const lifecycle::Workpiece::Reading& read : piece.reads) {
    const Caller* const caller = callers_.find(read.ticket);
    if (caller == nullptr) continue;
    if (read.result && std::holds_alternative<LogRead>(caller->request)) {
      read_entries(read.ticket);
    } else {
      answer(read.ticket, read.result ? Result<Applied>(Applied{}) : read.result.error());
    }
  }
}

void Requests::snapshot_replaces(Index upto) {
  while (const auto ticket = callers_.waiting_up_to({Awaited::entry, upto.value})) {
    lost(*ticket, "a snapshot took the place of the entry");
  }
}

void Requests::state_lost() {
  for (const Awaited what : {Awaited::entry, Awaited::simple_again}) {
    for (const Ticket ticket : callers_.all(what)) lost(ticket, "this replica's state is damaged");
  }
  answer_all({Awaited::machine, Awaited::function, Awaited::snapshot, Awaited::durability,
              Awaited::comparison, Awaited::ruling},
             refusal_without_state_().value());
}

// --- completion ---

void Requests::cancel(Ticket ticket) {
  const Caller* const caller = callers_.find(ticket);
  if (caller == nullptr) return;
  if (const auto* change = std::get_if<Change>(&caller->request);
      change != nullptr && change->objection) {
    if (caller->event.what == Awaited::leader) return answer(ticket, *change->objection);
    // The leader will probably refuse this attempt too, which tells more than unknown_outcome.
    return callers_.hurry(ticket, context_.clock.now() + last_answer_wait);
  }
  give_up(ticket, overdue(*caller, core_, {Errc::timed_out, "cancelled", Cause::cancelled}));
}

void Requests::expire() {
  const Instant now = context_.clock.now();
  while (const auto ticket = callers_.due(now)) {
    const Caller& caller = callers_.at(*ticket);
    give_up(*ticket,
            caller.event.what == Awaited::leader
                ? no_leader(caller.request)
                : overdue(caller, core_, {Errc::timed_out, "no answer within the deadline"}));
  }
}

/// The error of a request that no leader has accepted before its deadline.
Error Requests::no_leader(const Request& request) const {
  const auto* change = std::get_if<Change>(&request);
  if (change != nullptr && change->objection) return *change->objection;
  if (context_.told_leader && change != nullptr && !core_.change_is_possible())
    return change_under_way(core::change_waits_for(core_));
  if (context_.told_leader)
    return {Errc::no_leader, "node " + to_string(context_.told_leader) + " takes no requests"};
  const auto [reached, needed] = context_.voters_in_reach();
  if (needed == 0) return {Errc::no_leader, "this node is not a member yet"};
  if (reached >= needed) {
    return {Errc::no_leader,
            "enough voters are connected, but none is elected; the group may have failed on them, "
            "so look at their logs"};
  }
  return {Errc::no_leader, "a leader needs " + std::to_string(needed) +
                               " voters, and this node reaches " + std::to_string(reached)};
}

void Requests::answer_all(std::initializer_list<Awaited> events, const Error& error) {
  for (const Awaited what : events) {
    for (const Ticket ticket : callers_.all(what)) answer(ticket, error);
  }
}

void Requests::give_up_all(const Error& error) {
  while (const auto ticket = callers_.due(never)) {
    give_up(*ticket, callers_.at(*ticket).from ? not_leading() : refusal_after(error, core_));
  }
}

/// Completes a request before its result is known: with `error`, or with unknown_outcome if it is a
/// write that may still be applied.
void Requests::give_up(Ticket ticket, Error error) {
  Caller& caller = callers_.at(ticket);
  if (is_write(caller.request) && caller.event.what != Awaited::leader)
    caller.may_be_applied = true;
  answer(ticket, std::move(error));
}

void Requests::answer(Ticket ticket, Result<Applied>&& result) {
  Caller& caller = callers_.at(ticket);
  // An earlier attempt may still be applied, even if the last one was refused.
  if (caller.may_be_applied && !result) {
    result = Error{Errc::unknown_outcome, result.error().detail, result.error().cause};
  }
  if (std::holds_alternative<Proposal>(caller.request)) {
    Counters& counters = context_.counters;
    ++counters.proposals[result ? 0 : static_cast<std::size_t>(result.code())];
    if (result)
      counters.propose_to_applied_us.record(microseconds(context_.clock.now() - caller.asked));
    // Without an error and an entry, the node that has forwarded it may ask the next leader.
    if (!result && caller.from && caller.may_be_applied) result = Applied{};
  }
  // If memory runs out, the caller must still have its function.
  results_.reserve_one();
  AnyDone done = std::move(caller.done);
  callers_.remove(ticket);
  complete(std::move(done), std::move(result));
}

void Requests::complete(AnyDone done, Result<Applied>&& result) {
  results_.add(std::move(done), std::move(result));
  context_.wake();
}

}  // namespace raft::replica
