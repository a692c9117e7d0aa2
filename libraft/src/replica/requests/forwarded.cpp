#include "replica/requests/forwarded.hpp"

#include <algorithm>
#include <utility>

#include "protocol/limits.hpp"
#include "replica/error_texts.hpp"

namespace raft::replica {
namespace {

std::uint8_t error_in(const Result<Applied>& result) {
  return result ? std::uint8_t{0} : static_cast<std::uint8_t>(result.code());
}

/// Returns the deadline of a forwarded request, or the default one if the request has no expiry.
Instant deadline_in(const Expiry& expiry, Instant now) {
  return expiry.term == Term{} ? now + default_deadline : Instant(expiry.at);
}

}  // namespace

/// Starts a forwarded request, or fails it if `expiry` has passed or is from another term. Returns
/// whether the request is still pending.
bool Forwarded::start_forwarded(NodeId from, Request request, AnyDone done, const Expiry& expiry) {
  if (has_expired(expiry, core_.term(), context_.clock.now())) {
    const Error late{Errc::timed_out, "it reached the leader after its deadline"};
    requests_.complete(std::move(done),
                       expiry.term == core_.term() ? late : requests_.not_leading());
    return false;
  }
  // Allow the request at least `default_deadline`, because `expiry` understates the caller's
  // deadline. The follower computed `expiry` from an estimate of the leader's clock, and that
  // estimate lags by the network delay.
  const Instant now = context_.clock.last_reading();
  const Instant deadline = std::max(now + default_deadline, deadline_in(expiry, now));
  const Ticket ticket = requests_.start({std::move(request), std::move(done), deadline, from});
  return requests_.callers().is_pending(ticket);
}

void Forwarded::received(NodeId from, ProposeRequest request) {
  Proposal::Done done = [this, from, id = request.id](Result<Applied> result) {
    ProposeReply reply;
    reply.id = id;
    reply.error = error_in(result);
    if (!result) reply.cause = result.error().cause;
    if (result && result->reply.size() > content_bytes_max) {
      // The command was applied, but its reply does not fit into a message. Report unknown_outcome
      // rather than an error that invites a retry, which would not help.
      reply.error = static_cast<std::uint8_t>(Errc::unknown_outcome);
    } else if (result) {
      reply.entry = result->id;
      reply.reply = std::move(result->reply);
    }
    context_.send(from, std::move(reply));
  };
  // A chain is a sequence of commands from one follower that must stay in order. Once a command is
  // refused, `broken_chains_` records its chain, and the rest of that chain is refused too.
  //
  // Check for overload first. A broken chain is reported as `dropped`, which makes the follower
  // resend the command, and resending would add to the overload.
  const Instant now = context_.clock.now();
  if (context_.leads() && !has_expired(request.expiry, core_.term(), now)) {
    if (std::optional<Error> busy = requests_.overload(deadline_in(request.expiry, now))) {
      if (request.chain != 0) broken_chains_[from] = request.chain;
      return requests_.complete(std::move(done), *std::move(busy));
    }
  }
  Proposal proposal{
      std::move(request.command), nullptr, request.machine_version, {}, request.frees_space};
  const auto broken = broken_chains_.find(from);
  proposal.is_behind_refused = broken != broken_chains_.end() && broken->second == request.chain;
  const bool is_logged =
      start_forwarded(from, std::move(proposal), std::move(done), request.expiry);
  if (!is_logged && request.chain != 0) broken_chains_[from] = request.chain;
}

void Forwarded::received(NodeId from, const ReadRequest& request) {
  Proposal::Done done = [this, from, id = request.id](const Result<Applied>& result) {
    const Index index = result ? result->id.index : Index{};
    context_.send(from, ReadReply{id, error_in(result), index});
  };
  requests_.ask(Read{request.lease}, std::move(done), from);
}

void Forwarded::received(NodeId from, ChangeRequest request, Reply reply) {
  start_forwarded(from, Change{std::move(request.change)},
                  answer_with(from, request.id, std::move(reply)), request.expiry);
}

void Forwarded::received(NodeId from, const TransferRequest& request, Reply reply) {
  start_forwarded(from, Transfer{request.target}, answer_with(from, request.id, std::move(reply)),
                  request.expiry);
}

// Joining is idempotent. If the node is already a member with the same instance id, the request can
// only update its address and attributes.
void Forwarded::received(NodeId from, JoinRequest request, Reply reply) {
  Done done = answer_with(from, request.id, std::move(reply));
  if (!context_.leads()) return requests_.complete(std::move(done), requests_.not_leading());
  Member& newcomer = request.member;
  const ClusterVersion cluster = core_.membership().membership->version;
  if (const auto fits = check_version(newcomer.id, request.newest, cluster); !fits) {
    return requests_.complete(std::move(done), fits.error());
  }
  const Member* present = core_.membership().membership->find(newcomer.id);
  if (present != nullptr && present->instance != newcomer.instance) {
    return requests_.complete(std::move(done), Error{Errc::id_taken, id_is_taken(*present)});
  }
  if (present != nullptr && present->address == newcomer.address &&
      present->attributes == newcomer.attributes) {
    // The join succeeds only once its entry is committed, since a later leader could truncate it.
    if (core_.membership().index <= core_.commit())
      return requests_.complete(std::move(done), Applied{});
    return requests_.complete(
        std::move(done),
        Error{Errc::conflict, "the membership that names node " + to_string(newcomer.id) +
                                  " is not committed yet"});
  }
  MembershipChange change;
  if (present != nullptr) {
    change.update.push_back({newcomer.id, newcomer.address, newcomer.attributes});
  } else {
    newcomer.promote = true;
    change.add_learners.push_back(newcomer);
  }
  requests_.ask(Change{std::move(change)}, std::move(done), from);
}

/// A completion that sends the result to the node that forwarded the request.
Done Forwarded::answer_with(NodeId to, RequestId id, Reply reply) {
  auto shared = std::make_shared<Reply>(std::move(reply));
  return [this, to, id, shared](const Result<void>& result) {
    ServiceReply answer;
    answer.id = id;
    if (!result) {
      answer.refuse(result.error());
      if (!context_.has_failed()) answer.leader = core_.leader_at_hand();
      if (const Member* member = core_.membership().membership->find(answer.leader)) {
        answer.leader_address = member->address;
      }
    }
    ServiceMessage message{core_.id(), to, std::move(answer)};
    if (*shared) {
      (*shared)(std::move(message));
    } else {
      context_.ports.transport.send(context_.options.group, message);
    }
  };
}

}  // namespace raft::replica
