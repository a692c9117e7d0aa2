#include "kvserver/api/refusals.hpp"

#include "kvserver/api/documents.hpp"
#include "kvserver/api/target.hpp"

namespace kv {
namespace {

Problem unknown_outcome(const Attempt& attempt) {
  if (attempt.deadline_passed) {
    return {ProblemCode::timeout, "no answer within the deadline; it may still take effect",
            Effect::unknown};
  }
  return {ProblemCode::no_quorum,
          "it may or may not have taken effect: look before you try again, or give writes an "
          "Idempotency-Key",
          Effect::unknown};
}

Problem problem_of(raft::Errc error, const Attempt& attempt) {
  using raft::Errc;
  const Effect doubt = attempt.is_write ? Effect::unknown : Effect::no;
  switch (error) {
    case Errc::not_leader:
    case Errc::no_leader:
    case Errc::transferring:
    case Errc::dropped:
      return {ProblemCode::no_leader, "no leader was found in time"};
    case Errc::busy:
      return {ProblemCode::overloaded, "too many requests are in flight"};
    case Errc::unknown_outcome:
      return unknown_outcome(attempt);
    case Errc::session_expired:
      return {ProblemCode::session_expired,
              "this Idempotency-Key is below the window, counts from 1 again, or its client is not "
              "known; take another "
              "name and count from 1. Put quotes around a key that only looks like CLIENT:SEQUENCE",
              Effect::unknown};
    case Errc::conflict:
      return {ProblemCode::conflict, "a membership change is under way or the index did not match"};
    case Errc::version_too_old:
      return {ProblemCode::version_too_old, "the request needs a newer cluster version"};
    case Errc::id_taken:
      return {ProblemCode::id_taken,
              "the node id belongs to another data directory; remove that member first: "
              "DELETE /v1/cluster/members/ID"};
    case Errc::invalid_argument:
      return bad_request("the cluster cannot do this");
    case Errc::too_large:
      return too_large(413, "the keys and values of a batch have at most about 4MiB");
    case Errc::timed_out:
      return {ProblemCode::timeout, "no answer within the deadline"};
    case Errc::removed:
      return {ProblemCode::removed, "this node was removed from the cluster"};
    case Errc::storage_full:
      return {ProblemCode::storage_full,
              attempt.is_write ? "writes resume once there is space, which deleting keys can free"
                               : "without space this node cannot follow the leader; "
                                 "ask another one, or with consistency=stale"};
    case Errc::compacted:
    case Errc::corrupt:
    case Errc::data_missing:
    case Errc::newer_format:
    case Errc::storage_failed:
      return {ProblemCode::storage_error, "the data of this node is unusable; ask another one",
              doubt};
    case Errc::healing:
      return {ProblemCode::healing, "ask another node"};
    case Errc::machine_failed:
      return {ProblemCode::internal, "this node cannot go on; ask another one", doubt};
    case Errc::stopped:
      return {ProblemCode::draining, "ask another node"};
  }
  return {ProblemCode::internal, "unexpected error", doubt};
}

// Whether the error describes the request. The text of such an error is safe to send to the client:
// it only names the node or limit concerned. Other errors may contain internal details, such as
// file names, which belong only in the server's log.
bool is_about_the_request(raft::Errc error) {
  using raft::Errc;
  return error == Errc::busy || error == Errc::conflict || error == Errc::id_taken ||
         error == Errc::invalid_argument || error == Errc::too_large;
}

Problem cluster_problem(const Refusal& refusal, const Backend& backend) {
  const raft::Status status = backend.status();
  raft::Error error = refusal.error;
  // Report a read timeout as `storage_full` if the disk is full. The node then cannot store or
  // apply new entries, so a read that waits for them times out.
  if (!refusal.attempt.is_write && error.code == raft::Errc::timed_out && status.shortage) {
    error.code = raft::Errc::storage_full;
  }
  // A node that failed to join its cluster returns the join's error for every request. Report it as
  // `stopped`, since the request is not at fault.
  if (status.failure && status.failure->code == error.code && is_about_the_request(error.code)) {
    error = {raft::Errc::stopped, {}};
  }
  Problem problem = problem_from(error, refusal.attempt);
  if (problem.code == ProblemCode::no_leader) problem.detail = why_no_leader(status);
  if (problem.code == ProblemCode::version_too_old && !status.version_waits_for.empty()) {
    problem.detail += ": " + status.version_waits_for;
  }
  if (refusal.attempt.changes_members && error.code == raft::Errc::unknown_outcome &&
      status.membership.membership->is_joint() && !status.change_waits_for.empty()) {
    problem.detail += "; " + status.change_waits_for;
  }
  problem.detail += refusal.detail;
  const Position where = backend.position();
  if (where.leader && where.leader != where.self) {
    problem.leader = LeaderHint{where.leader, backend.client_address(where.leader)};
  }
  return problem;
}

}  // namespace

Problem problem_from(const Refusal& refusal, const Backend& backend) {
  Problem problem{ProblemCode::internal, refusal.detail};
  switch (refusal.cause) {
    case Refusal::Cause::cluster:
      problem = cluster_problem(refusal, backend);
      break;
    case Refusal::Cause::condition:
      problem.code = ProblemCode::precondition_failed;
      problem.current_index = refusal.index;
      break;
    case Refusal::Cause::too_large:
      problem.code = ProblemCode::too_large;
      break;
    case Refusal::Cause::malformed:
      break;
    case Refusal::Cause::full:
      problem.code = ProblemCode::memory_full;
      break;
    case Refusal::Cause::crowded:
      problem.code = ProblemCode::overloaded;
      break;
    case Refusal::Cause::forgotten:
      problem.code = ProblemCode::compacted;
      problem.detail +=
          "; read the present state, then watch from the index behind its X-Raft-Index";
      problem.oldest_index = refusal.index;
      break;
    case Refusal::Cause::draining:
      problem.code = ProblemCode::draining;
      break;
    case Refusal::Cause::reused:
      problem.code = ProblemCode::key_reused;
      break;
    case Refusal::Cause::reply_gone:
      problem.code = ProblemCode::reply_gone;
      problem.applied = Effect::yes;
      break;
    case Refusal::Cause::overdue:
      problem.code = ProblemCode::storage_full;
      break;
  }
  if (refusal.may_have_written) problem.applied = Effect::unknown;
  return problem;
}

Problem problem_from(const raft::Error& error, const Attempt& attempt) {
  Problem problem = problem_of(error.code, attempt);
  if (!error.detail.empty() && is_about_the_request(error.code))
    problem.detail = printable(error.detail, 1000);
  return problem;
}

}  // namespace kv
