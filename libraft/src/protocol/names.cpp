// What the enumerations and alternatives are called in logs, scripts and traces.
#include <variant>

#include <libraft/status.hpp>
#include "protocol/hello.hpp"
#include "protocol/message.hpp"
#include "protocol/service.hpp"

namespace raft {
namespace {

const char* name(const PreVoteRequest&) { return "pre-vote request"; }
const char* name(const PreVoteReply&) { return "pre-vote reply"; }
const char* name(const VoteRequest&) { return "vote request"; }
const char* name(const VoteReply&) { return "vote reply"; }
const char* name(const AppendRequest&) { return "append request"; }
const char* name(const AppendAccepted&) { return "append accepted"; }
const char* name(const AppendRejected&) { return "append rejected"; }
const char* name(const Heartbeat&) { return "heartbeat"; }
const char* name(const HeartbeatReply&) { return "heartbeat reply"; }
const char* name(const SnapshotOffer&) { return "snapshot offer"; }
const char* name(const SnapshotDeclined&) { return "snapshot declined"; }
const char* name(const TimeoutNow&) { return "timeout now"; }
const char* name(const Removed&) { return "removed"; }

const char* name(const ProposeRequest&) { return "propose request"; }
const char* name(const ProposeReply&) { return "propose reply"; }
const char* name(const ChangeRequest&) { return "change request"; }
const char* name(const TransferRequest&) { return "transfer request"; }
const char* name(const ServiceReply&) { return "service reply"; }
const char* name(const JoinRequest&) { return "join request"; }
const char* name(const ChunkRequest&) { return "chunk request"; }
const char* name(const Chunk&) { return "chunk"; }
const char* name(const ReadRequest&) { return "read request"; }
const char* name(const ReadReply&) { return "read reply"; }
const char* name(const FoundingRequest&) { return "founding request"; }
const char* name(const PlacesKnown&) { return "places known"; }

const char* name(const AdmissionRequest&) { return "admission request"; }
const char* name(const VersionRequest&) { return "version request"; }
const char* name(const VersionReply&) { return "version reply"; }
const char* name(const CompareRequest&) { return "compare request"; }
const char* name(const DigestRequest&) { return "digest request"; }
const char* name(const DigestReply&) { return "digest reply"; }
const char* name(const HealRequest&) { return "heal request"; }
const char* name(const HealReply&) { return "heal reply"; }
const char* name(const NodeHeartbeat&) { return "node heartbeat"; }
const char* name(const SleepRequest&) { return "sleep request"; }
const char* name(const WakeRequest&) { return "wake request"; }

}  // namespace

const char* name_of(const MessageBody& body) {
  return std::visit([](const auto& alternative) { return name(alternative); }, body);
}

const char* name_of(const ServiceBody& body) {
  return std::visit([](const auto& alternative) { return name(alternative); }, body);
}

const char* to_string(RoleNow role) {
  switch (role) {
    case RoleNow::follower:
      return "follower";
    case RoleNow::pre_candidate:
      return "pre-candidate";
    case RoleNow::candidate:
      return "candidate";
    case RoleNow::leader:
      return "leader";
  }
  return "unknown";
}

const char* to_string(StateComparison::Verdict verdict) {
  switch (verdict) {
    case StateComparison::Verdict::equal:
      return "equal";
    case StateComparison::Verdict::outvoted:
      return "outvoted";
    case StateComparison::Verdict::split:
      return "split";
    case StateComparison::Verdict::incomplete:
      return "incomplete";
  }
  return "unknown";
}

const char* to_string(Purpose purpose) {
  switch (purpose) {
    case Purpose::control:
      return "control";
    case Purpose::bulk:
      return "bulk";
    case Purpose::introduce:
      return "introduce";
  }
  return "unknown";
}

const char* to_string(Refusal reason) {
  switch (reason) {
    case Refusal::version:
      return "version";
    case Refusal::wrong_cluster:
      return "wrong cluster";
    case Refusal::wrong_node:
      return "wrong node";
    case Refusal::id_taken:
      return "id taken";
    case Refusal::rolled_back:
      return "rolled back";
    case Refusal::removed:
      return "removed";
    case Refusal::self:
      return "self";
    case Refusal::too_many:
      return "too many";
  }
  return "unknown";
}

const char* to_string(MemberState state) {
  switch (state) {
    case MemberState::unknown:
      break;
    case MemberState::ok:
      return "ok";
    case MemberState::slow:
      return "slow";
    case MemberState::storage_full:
      return "storage_full";
    case MemberState::restoring:
      return "restoring";
    case MemberState::healing:
      return "healing";
    case MemberState::silent:
      return "silent";
  }
  return "unknown";
}

std::string describe_wait_for_copies(const std::vector<NodeId>& copies) {
  if (copies.empty()) return {};
  std::string nodes;
  for (const NodeId id : copies)
    nodes += (nodes.empty() ? "node " : " and that of node ") + to_string(id);
  return "the election waits for all voters, because the data directory of " + nodes +
         " is a copy, which may lack acknowledged writes; start the other voters, or, if the copy "
         "is up to date, run this in its directory: rm copied";
}

std::string why_no_leader(const Status& status) {
  if (status.leader) return "node " + to_string(status.leader) + " leads, but cannot be asked";
  if (status.voters_needed == 0) return "this node has not joined a cluster yet";
  if (!status.waits_for_copies.empty()) return describe_wait_for_copies(status.waits_for_copies);
  const std::string reached = std::to_string(status.voters_reached);
  const std::string needed = std::to_string(status.voters_needed);
  if (status.voters_reached < status.voters_needed) {
    return "the majority is lost: a leader needs " + needed + " voters, and this node reaches " +
           reached;
  }
  return "an election is under way; " + reached + " voters are reached and " + needed +
         " are needed";
}

}  // namespace raft
