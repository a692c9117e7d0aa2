#include "sim/checkers/conduct.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/quorum.hpp"
#include "protocol/features.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {
namespace {

/// After a question about joining or founding that has not brought the node further.
constexpr Duration pause_after_question = std::chrono::milliseconds(200);

template <class... Bodies>
bool is_any(const ServiceBody& body) {
  return (std::holds_alternative<Bodies>(body) || ...);
}

std::optional<RequestId> forwarded_id(const ServiceBody& body) {
  if (const auto* const write = std::get_if<ProposeRequest>(&body)) return write->id;
  const auto* const read = std::get_if<ReadRequest>(&body);
  return read != nullptr ? std::optional(read->id) : std::nullopt;
}

template <class Reply>
bool refuses_to_lead(const ServiceBody& body, RequestId request) {
  const auto* const reply = std::get_if<Reply>(&body);
  return reply != nullptr && reply->id == request &&
         static_cast<Errc>(reply->error) == Errc::not_leader;
}

bool is_removed_for_good(const replica::Replica& replica) {
  return replica.failure() && replica.failure()->code == Errc::removed;
}

/// The answer that a node owes at once; absent: none, or one that may take a while.
std::optional<ServiceBody> answer_due(const replica::Replica* replica, bool runs_group,
                                      const ServiceMessage& message) {
  if (!runs_group && is_any<SleepRequest>(message.body)) return WakeRequest{};
  if (!runs_group && is_any<DigestRequest>(message.body)) return DigestReply{};
  if (replica == nullptr) return std::nullopt;
  const core::Core& core = replica->core();
  const bool serves =
      !replica->failure() && (core.knows(message.from) || core.leader() == message.from);
  if (is_any<VersionRequest>(message.body) && !replica->failure()) return VersionReply{};
  if (is_any<HealRequest>(message.body) && serves) return HealReply{};
  const auto* const digest = std::get_if<DigestRequest>(&message.body);
  if (digest == nullptr) return std::nullopt;
  const bool knows = !serves || core.is_restoring() || digest->index <= core.applied_index();
  return knows ? std::optional<ServiceBody>(DigestReply{}) : std::nullopt;
}

}  // namespace

Instant Conduct::now() const { return node_.clock.at(world_.now()); }

void Conduct::require(bool is_so, GroupId group, const char* invariant, const std::string& what) {
  if (!is_so) world_.violated(group, invariant, node_name(node_.id) + " " + what);
}

// --- paces ---

void Conduct::keeps_pace(GroupId group, const char* kind, NodeId peer, Duration pause) {
  constexpr int early_max = 4;
  Pace& pace = groups_[group].paces[{kind, peer}];
  pace.early = now() < pace.not_before ? pace.early + 1 : 0;
  pace.not_before = now() + pause;
  if (pace.early > early_max)
    require(false, group, "V29", std::string("repeats too soon: ") + kind);
}

void Conduct::connected(NodeId peer) {
  for (auto& [id, group] : groups_) group.paces.erase({"versions", peer});
}

void Conduct::sends(GroupId group, const ServiceMessage& message) {
  const Duration heartbeat = world_.profile().group.timing.heartbeat;
  const ServiceBody& body = message.body;
  if (answers_) answers_->insert(body.index());
  const bool takes_part =
      is_any<ProposeRequest, ReadRequest, VersionRequest, VersionReply, CompareRequest,
             DigestRequest, HealRequest, HealReply, SleepRequest>(body);
  const replica::Replica* const replica = takes_part ? world_.replica(node_.id, group) : nullptr;
  if (replica != nullptr && replica->failure()) {
    require(false, group, "D5", std::string("has failed, and sends a ") + name_of(body));
  }
  if (const std::optional<RequestId> id = forwarded_id(body)) {
    if (std::exchange(groups_[group].was_refused, false))
      keeps_pace(group, "request", message.to, {});
    groups_[group].forwarded = *id;
  }
  if (std::holds_alternative<NodeHeartbeat>(body)) {
    keeps_pace(group, "heartbeat", message.to, heartbeat);
  } else if (std::holds_alternative<DigestRequest>(body)) {
    // Comparisons that are asked for may follow each other closely.
    const std::string kind = "digest " + to_string(std::get<DigestRequest>(body).index);
    keeps_pace(group, kind.c_str(), message.to, heartbeat);
  } else if (std::holds_alternative<VersionRequest>(body)) {
    keeps_pace(group, "versions", message.to, std::chrono::seconds(1));
  } else if (std::holds_alternative<HealRequest>(body)) {
    keeps_pace(group, "healing", {}, heartbeat);
    groups_[group].source = message.to;
  }
}

void Conduct::asks(GroupId group, const std::string& address,
                   const std::optional<ServiceBody>& request) {
  const replica::Replica* const replica = world_.replica(node_.id, group);
  if (!request) {
    if (answers_ || replica == nullptr) return;  // It dials a node that wants to join.
    keeps_pace(group, "search for members", {}, std::chrono::seconds(1));
    const auto is_missed = [&](const Member& member) {
      return member.id != node_.id && !node_.process->host().connected().contains(member.id);
    };
    require(std::ranges::any_of(replica->core().membership().membership->members, is_missed), group,
            "V29", "searches for members that are connected");
  } else if (std::holds_alternative<JoinRequest>(*request)) {
    keeps_pace(group, "joining", {}, {});
    const std::string leader = std::exchange(groups_[group].referred_to, {});
    require(leader.empty() || leader == address, group, "V29", "does not ask the leader next");
  } else if (const auto* const founding = std::get_if<FoundingRequest>(&*request)) {
    if (founding->members.size() == 1) return;  // It checks a claim.
    keeps_pace(group, "founding", {}, {});
    const auto has_instance = [](const Member& member) { return member.instance != InstanceId{}; };
    require(founding->instance == node_.instance &&
                std::ranges::none_of(founding->members, has_instance),
            group, "A12", "sends a wrong list of founders");
  }
}

void Conduct::is_answered(GroupId group, const std::optional<ServiceBody>& request,
                          const Result<Introduction>& answer) {
  const ServiceReply* const reply = answer && answer->reply ? &*answer->reply : nullptr;
  Group& own = groups_[group];
  if (request && std::holds_alternative<JoinRequest>(*request)) {
    if (reply != nullptr && static_cast<Errc>(reply->error) == Errc::not_leader) {
      own.referred_to = reply->leader_address;
    }
    if (own.referred_to.empty())
      own.paces[{"joining", {}}].not_before = now() + pause_after_question;
  } else if (request && (reply == nullptr || reply->error != 0)) {
    own.paces[{"founding", {}}].not_before = now() + pause_after_question;
  }
}

// --- answers ---

void Conduct::gets(GroupId group, const ServiceMessage& message,
                   const std::function<void()>& deliver) {
  const replica::Replica* const replica = world_.replica(node_.id, group);
  const auto due = answer_due(replica, node_.process->group(group) != nullptr, message);
  const auto* const help = std::get_if<HealReply>(&message.body);
  if (help != nullptr && !help->refusal.empty() && groups_[group].source == message.from) {
    const Timing& timing = world_.profile().group.timing;
    Group& own = groups_[group];
    own.source = {};
    own.healing_pause =
        std::clamp(2 * own.healing_pause, timing.heartbeat, 4 * timing.election_timeout);
    own.paces[{"healing", {}}].not_before = now() + own.healing_pause;
  }
  if (const RequestId last = groups_[group].forwarded;
      refuses_to_lead<ProposeReply>(message.body, last) ||
      refuses_to_lead<ReadReply>(message.body, last)) {
    groups_[group].was_refused = true;
    groups_[group].paces[{"request", message.from}].not_before =
        now() + world_.profile().group.timing.heartbeat;
  }
  const char* const name = name_of(message.body);
  answers_.emplace();
  deliver();
  const bool is_answered = !due || answers_->contains(due->index());
  answers_.reset();
  if (is_answered || node_.process->has_lacked_memory()) return;
  require(false, group, "V30", std::string("does not answer a ") + name);
}

// Peers ask for the versions once for each connection, and the options may have changed.
void Conduct::restarts(GroupId group, const std::function<void()>& start) {
  answers_.emplace();
  start();
  const bool has_told = answers_->contains(ServiceBody(VersionReply{}).index());
  answers_.reset();
  replica::Host& host = node_.process->host();
  const auto listens = [&](const auto& peer) {
    return has(host.driver().transport().version_with(peer.first), Feature::versions);
  };
  require(
      has_told || !world_.works(node_.id, group) || std::ranges::none_of(host.connected(), listens),
      group, "V30", "starts a group again, and tells no peer");
}

void Conduct::lets_in(const Hello& hello) {
  for (const GroupId group : world_.groups()) {
    if (hello.purpose == Purpose::introduce || !world_.works(node_.id, group)) continue;
    const core::Core& core = world_.replica(node_.id, group)->core();
    const Membership& members = *core.membership().membership;
    const Member* const member = members.find(hello.node);
    if (member == nullptr || !core.is_leader()) continue;
    const bool is_fit =
        member->instance == hello.instance && hello.version_max >= members.version.library;
    require(is_fit, group, "refusal", "lets in another directory, or a release that is too old");
  }
}

// --- what it tells ---

void Conduct::greets(const Hello& hello) {
  std::vector<Standing> standings;
  for (const GroupId group : world_.groups()) {
    const replica::Replica* const replica = world_.replica(node_.id, group);
    if (replica == nullptr || is_removed_for_good(*replica)) continue;
    const core::Log& log = replica->core().log();
    const Erasure& erased = replica->core().hard_state().erased;
    Index named_at;
    for (Index at = log.last_index(); !erased && named_at == Index{};) {
      const LoggedMembership& logged = log.membership_at(at);
      if (logged.membership->names(node_.id, node_.instance)) named_at = logged.index;
      if (&logged == &log.base().membership) break;
      at = logged.index.prev();
    }
    standings.push_back(
        {group, named_at, replica->core().term(), std::max(log.stable(), erased.last.index)});
  }
  require(hello.standings == standings && hello.address == node_.address, {}, "A12",
          "sends a hello that is not true");
}

void Conduct::sets_peers(const std::map<NodeId, std::string>& peers) {
  peers_.clear();
  leaders_.clear();
  for (const auto& [id, address] : peers) peers_.insert(id);
  for (const GroupId group : world_.groups()) {
    const replica::Replica* const replica = world_.replica(node_.id, group);
    if (replica != nullptr) leaders_.insert(replica->core().leader());
  }
}

// A node may lead that no membership here names yet, or any more.
void Conduct::check_peers() {
  std::set<NodeId> known;
  for (const GroupId group : world_.groups()) {
    const replica::Replica* const replica = world_.replica(node_.id, group);
    if (replica == nullptr || is_removed_for_good(*replica)) continue;
    if (replica->failure() || replica->core().log().has_unstaged()) return;
    for (const NodeId id : world_.ids()) {
      if (id != node_.id && replica->core().knows(id)) known.insert(id);
    }
  }
  for (const NodeId id : world_.ids()) {
    if (peers_.contains(id) == known.contains(id)) continue;
    require(peers_.contains(id) && id != node_.id && leaders_.contains(id), {}, "A12",
            "is wrong about whether to dial " + node_name(id));
  }
}

void Conduct::turn_ended() {
  constexpr std::uint64_t peers_checked_every = 64;
  if (++turns_ % peers_checked_every == 0) check_peers();
  for (auto& [id, group] : groups_) {
    const replica::Replica* const replica = world_.replica(node_.id, id);
    if (replica == nullptr) continue;
    if (group.leader != (replica->failure() ? NodeId{} : replica->core().leader_at_hand())) {
      require(false, id, "A12", "has told its program of another leader than it knows");
    }
    if (!replica->core().lacks_machine()) group.healing_pause = {};
    const bool was_asleep = std::exchange(group.is_asleep, replica->is_asleep());
    if (group.is_asleep && !was_asleep) check_sleep(id, *replica);
  }
}

void Conduct::group_closed(GroupId group) {
  require(!groups_[group].leader, group, "A12", "stops a group, and still names its leader");
  groups_.erase(group);
}

void Conduct::check_sleep(GroupId group, const replica::Replica& replica) {
  const core::Core& core = replica.core();
  const Status status = replica.status();
  const Membership& members = *status.membership.membership;
  bool is_idle = status.applied == status.last_index && !core.waits_for_disk() && status.leader &&
                 status.pending_proposals + status.pending_reads == 0 && !status.shortage &&
                 status.receiving_bytes_total == 0 && !status.damage;
  if (const core::Leader* const leader = core.leader_state()) {
    const auto is_heard = [&](NodeId id) {
      return id == node_.id ||
             now() - leader->peers.at(id).last_heard < core.options().timing.election_timeout;
    };
    is_idle = is_idle && !leader->transfer && !members.is_joint() &&
              has(members.version, Feature::sleep) && core::has_quorum(members, is_heard);
    for (const auto& [id, peer] : leader->peers) {
      const Member* const member = members.find(id);
      is_idle = is_idle && member != nullptr &&
                (!is_heard(id) || (peer.commit_known == status.commit && !peer.catch_up));
    }
  }
  require(is_idle, group, "V31", "falls asleep with work left");
}

}  // namespace raft::sim
