// Requests that other nodes forward to this one, and answers to those that it has forwarded.
#include <new>
#include <utility>

#include "protocol/limits.hpp"
#include "replica/bootstrap/founding.hpp"
#include "replica/replica.hpp"

namespace raft::replica {
namespace {

std::uint8_t error_in(const Result<Applied>& result) {
  return result ? std::uint8_t{0} : static_cast<std::uint8_t>(result.code());
}

}  // namespace

void Replica::receive(ServiceMessage message, Reply reply) try {
  const NodeId from = message.from;
  if (const auto* sleep = std::get_if<SleepRequest>(&message.body)) {
    if (from == core_.leader()) sleep_asked_ = *sleep;
    if (failure_) to_wake_.push_back(from);  // Its leader must not count on it.
    return wake();
  }
  wake_up(from);
  if (std::holds_alternative<WakeRequest>(message.body)) return sleep_asked_.reset();
  // Nodes that need not be members: one that asks to join, and, for that node, the ones that send
  // it a snapshot or ask for its versions. The reply to that may come after a removal.
  const bool may_be_stranger = std::holds_alternative<JoinRequest>(message.body) ||
                               std::holds_alternative<Chunk>(message.body) ||
                               std::holds_alternative<VersionRequest>(message.body) ||
                               std::holds_alternative<VersionReply>(message.body);
  const bool is_stranger = !core_.knows(from) && from != core_.leader();
  // Replicas that are compared may be far apart in the log, and so know different members.
  if (const auto* asked = std::get_if<DigestRequest>(&message.body);
      asked != nullptr && (is_stranger || failure_)) {
    ports_.transport.send(group(), ServiceMessage{self_.id, from, DigestReply{asked->index, {}}});
    return wake();
  }
  if (!may_be_stranger && is_stranger) {
    if (std::holds_alternative<DigestReply>(message.body)) return;
    return disconnect_stranger(
        from, std::string("it is not a member, but sent a ") + name_of(message.body));
  }
  if (auto* propose = std::get_if<ProposeRequest>(&message.body)) {
    on(from, std::move(*propose));
  } else if (auto* proposed = std::get_if<ProposeReply>(&message.body)) {
    on(from, std::move(*proposed));
  } else if (auto* read = std::get_if<ReadRequest>(&message.body)) {
    on(from, *read);
  } else if (auto* granted = std::get_if<ReadReply>(&message.body)) {
    on(from, *granted);
  } else if (auto* change = std::get_if<ChangeRequest>(&message.body)) {
    on(from, std::move(*change), std::move(reply));
  } else if (auto* transfer = std::get_if<TransferRequest>(&message.body)) {
    on(from, *transfer, std::move(reply));
  } else if (auto* answered = std::get_if<ServiceReply>(&message.body)) {
    on(from, std::move(*answered));
  } else if (auto* join = std::get_if<JoinRequest>(&message.body)) {
    on(from, std::move(*join), std::move(reply));
  } else if (failure_) {
    return;
  } else if (auto* wanted = std::get_if<ChunkRequest>(&message.body)) {
    sender_.received(from, *wanted);
  } else if (auto* chunk = std::get_if<Chunk>(&message.body)) {
    receiver_.received(from, std::move(*chunk));
  } else if (std::holds_alternative<VersionRequest>(message.body)) {
    tell_versions(from);
  } else if (const auto* versions = std::get_if<VersionReply>(&message.body)) {
    versions_.answered(from, *versions);
  } else if (const auto* compare = std::get_if<CompareRequest>(&message.body)) {
    comparisons_.received(*compare);
  } else if (const auto* asked = std::get_if<DigestRequest>(&message.body)) {
    comparisons_.received(from, *asked);
  } else if (const auto* digest = std::get_if<DigestReply>(&message.body)) {
    comparisons_.received(from, *digest);
  } else if (const auto* damaged = std::get_if<HealRequest>(&message.body)) {
    ports_.transport.send(group(), ServiceMessage{self_.id, from, help_to_heal(from, *damaged)});
  } else if (const auto* help = std::get_if<HealReply>(&message.body)) {
    heard_from_source(from, *help);
  }
  wake();
} catch (const std::bad_alloc&) {
  out_of_memory();
}

// --- forwarded requests: they travel one hop, or one could circle while leaders change

/// Whether this node accepts forwarded requests. If not, it answers not_leader, whatever its
/// trouble is: callers of another node would take any other error for that node's own.
bool Replica::leads() const { return core_.is_leader() && !failure_ && !stopping_ && !healer_; }

/// The answer to a forwarded request that is refused. A failed replica sends it, too: its process
/// may run on for long, and without an answer the caller would wait until the deadline.
Error Replica::not_leading() const {
  return {Errc::not_leader, failure_ ? "node " + to_string(self_.id) + " has failed" : ""};
}

/// Refuses a request whose caller may have been told that its deadline has passed. False: the
/// request has ended already.
bool Replica::start_forwarded(NodeId from, Request request, AnyDone done, const Expiry& expiry) {
  if (has_expired(expiry, core_.term(), now())) {
    const Error late{Errc::timed_out, "it reached the leader after its deadline"};
    complete(std::move(done), expiry.term == core_.term() ? late : not_leading());
    return false;
  }
  const Ticket ticket =
      start({std::move(request), std::move(done), default_deadline_from_now(), from});
  return callers_.find(ticket) != nullptr;
}

void Replica::on(NodeId from, ProposeRequest request) {
  Proposal::Done done = [this, from, id = request.id](Result<Applied> result) {
    ProposeReply reply;
    reply.id = id;
    reply.error = error_in(result);
    if (result && result->reply.size() > content_bytes_max) {
      // The command is applied, but its reply is too large for a message, also for one to a retry.
      reply.error = static_cast<std::uint8_t>(Errc::unknown_outcome);
    } else if (result) {
      reply.entry = result->id;
      reply.reply = std::move(result->reply);
    }
    ports_.transport.send(group(), ServiceMessage{self_.id, from, std::move(reply)});
  };
  Proposal proposal{
      std::move(request.command), nullptr, request.machine_version, {}, request.frees_space};
  const auto broken = broken_chains_.find(from);
  proposal.is_behind_refused = broken != broken_chains_.end() && broken->second == request.chain;
  const bool is_logged =
      start_forwarded(from, std::move(proposal), std::move(done), request.expiry);
  if (!is_logged && request.chain != 0) broken_chains_[from] = request.chain;
}

void Replica::on(NodeId from, const ReadRequest& request) {
  Proposal::Done done = [this, from, id = request.id](const Result<Applied>& result) {
    const Index index = result ? result->id.index : Index{};
    ports_.transport.send(group(),
                          ServiceMessage{self_.id, from, ReadReply{id, error_in(result), index}});
  };
  start({Read{request.lease}, std::move(done), default_deadline_from_now(), from});
}

void Replica::on(NodeId from, ChangeRequest request, Reply reply) {
  start_forwarded(from, Change{std::move(request.change)},
                  answer_with(from, request.id, std::move(reply)), request.expiry);
}

void Replica::on(NodeId from, const TransferRequest& request, Reply reply) {
  start_forwarded(from, Transfer{request.target}, answer_with(from, request.id, std::move(reply)),
                  request.expiry);
}

// Joining is idempotent: for a member with the same instance, at most its address and attributes
// are updated.
void Replica::on(NodeId from, JoinRequest request, Reply reply) {
  Done done = answer_with(from, request.id, std::move(reply));
  if (!leads()) return complete(std::move(done), not_leading());
  Member& newcomer = request.member;
  const ClusterVersion cluster = core_.membership().membership->version;
  if (const auto fits = check_version(newcomer.id, request.newest, cluster); !fits) {
    // A node of version 1 would keep asking after newer_format.
    const Errc code = request.newest.library == 1 ? Errc::invalid_argument : fits.code();
    return complete(std::move(done), Error{code, fits.error().detail});
  }
  const Member* present = core_.membership().membership->find(newcomer.id);
  if (present != nullptr && present->instance != newcomer.instance) {
    return complete(std::move(done), Error{Errc::id_taken, id_is_taken(*present)});
  }
  if (present != nullptr && present->address == newcomer.address &&
      present->attributes == newcomer.attributes) {
    // An uncommitted entry makes no member yet: a later leader may still remove it from the log.
    if (core_.membership().index <= core_.commit()) return complete(std::move(done), Applied{});
    return complete(std::move(done),
                    Error{Errc::conflict, "the membership that names node " +
                                              to_string(newcomer.id) + " is not committed yet"});
  }
  MembershipChange change;
  if (present != nullptr) {
    change.update.push_back({newcomer.id, newcomer.address, newcomer.attributes});
  } else {
    newcomer.promote = true;
    change.add_learners.push_back(newcomer);
  }
  start({Change{std::move(change)}, std::move(done), default_deadline_from_now(), from});
}

/// A completion that sends the result to the node that forwarded the request.
Done Replica::answer_with(NodeId to, RequestId id, Reply reply) {
  auto shared = std::make_shared<Reply>(std::move(reply));
  return [this, to, id, shared](Result<void> result) {
    ServiceReply answer;
    answer.id = id;
    if (!result) {
      answer.error = static_cast<std::uint8_t>(result.code());
      answer.detail = result.error().detail;
      if (!failure_) answer.leader = core_.leader_at_hand();
      if (const Member* member = core_.membership().membership->find(answer.leader)) {
        answer.leader_address = member->address;
      }
    }
    ServiceMessage message{self_.id, to, std::move(answer)};
    if (*shared) {
      (*shared)(std::move(message));
    } else {
      ports_.transport.send(group(), message);
    }
  };
}

// --- answers ---

/// The first request that waits for this reply of that node. Absent: it is completed, or the reply
/// is to another kind of request.
template <class... Requests>
std::optional<Ticket> Replica::answered_by(NodeId from, RequestId id) {
  const auto ticket = callers_.waiting_for({Awaited::answer, id.number});
  if (id.boot != self_.boot || !ticket) return std::nullopt;
  const Caller& caller = callers_.at(*ticket);
  const bool fits = (std::holds_alternative<Requests>(caller.request) || ...);
  return fits && caller.asked_node == from ? ticket : std::nullopt;
}

void Replica::on(NodeId from, ProposeReply reply) {
  const auto ticket = answered_by<Proposal>(from, reply.id);
  if (!ticket) return;
  if (reply.error != 0 && callers_.at(*ticket).chain == callers_.chain()) callers_.end_chain();
  // A caller that has time left was judged by an old reading of the leader's clock: it asks again.
  if (static_cast<Errc>(reply.error) == Errc::timed_out &&
      callers_.at(*ticket).deadline > now() + options_.timing.heartbeat) {
    return refused(*ticket, {Errc::not_leader, {}});
  }
  if (reply.error != 0) return refused(*ticket, {static_cast<Errc>(reply.error), {}});
  if (reply.entry.index == Index{}) {
    ask_again_at_ = now() + options_.timing.heartbeat;
    return lost(*ticket, "the connection to the leader had no room for the reply");
  }
  answer(*ticket, Applied{std::move(reply.reply), reply.entry});
}

void Replica::on(NodeId from, const ReadReply& reply) {
  while (const auto ticket = answered_by<Read>(from, reply.id)) {
    if (reply.error != 0) {
      refused(*ticket, {static_cast<Errc>(reply.error), {}});
    } else {
      granted(*ticket, reply.index);
    }
  }
}

void Replica::on(NodeId from, ServiceReply reply) {
  const auto ticket = answered_by<Change, Transfer>(from, reply.id);
  if (!ticket) return;
  if (reply.error == 0) return answer(*ticket, Applied{});
  refused(*ticket, {static_cast<Errc>(reply.error), std::move(reply.detail)});
}

}  // namespace raft::replica
