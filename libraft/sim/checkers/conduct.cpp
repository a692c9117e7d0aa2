#include "sim/checkers/conduct.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "core/describe.hpp"
#include "core/quorum.hpp"
#include "protocol/features.hpp"
#include "sim/checkers/successors.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {
namespace {

template <class... Bodies>
bool is_any(const ServiceBody& body) {
  return (std::holds_alternative<Bodies>(body) || ...);
}

bool is_removed_for_good(const replica::Replica& replica) {
  return replica.failure() && replica.failure()->code == Errc::removed;
}

/// Returns the kind of reply that the node must send at once. Returns nothing if the message needs
/// no reply, or the reply may take a while.
std::optional<ServiceBody> answer_due(const replica::Replica* replica, bool runs_group,
                                      const ServiceMessage& message) {
  if (!runs_group && is_any<SleepRequest>(message.body)) return WakeRequest{};
  if (!runs_group && is_any<DigestRequest>(message.body)) return DigestReply{};
  if (replica == nullptr) return std::nullopt;
  const core::Core& core = replica->core();
  const bool serves =
      !replica->failure() && (core::knows(core, message.from) || core.leader() == message.from);
  if (is_any<VersionRequest>(message.body) && !replica->failure()) return VersionReply{};
  if (is_any<HealRequest>(message.body) && serves) return HealReply{};
  const auto* const digest = std::get_if<DigestRequest>(&message.body);
  if (digest == nullptr) return std::nullopt;
  const bool knows =
      !serves || core.apply_queue().is_restoring() || digest->index <= core.applied_index();
  return knows ? std::optional<ServiceBody>(DigestReply{}) : std::nullopt;
}

}  // namespace

Instant Conduct::now() const { return node_.clock.at(world_.now()); }

void Conduct::require(bool is_so, GroupId group, const char* invariant, const std::string& what) {
  if (!is_so) world_.violated(group, invariant, node_name(node_.id) + " " + what);
}

// --- answers ---

void Conduct::sends(GroupId group, const ServiceMessage& message) {
  const ServiceBody& body = message.body;
  if (answers_) answers_->insert(body.index());
  const bool takes_part =
      is_any<ProposeRequest, ReadRequest, VersionRequest, VersionReply, CompareRequest,
             DigestRequest, HealRequest, HealReply, SleepRequest>(body);
  const replica::Replica* const replica = takes_part ? world_.replica(node_.id, group) : nullptr;
  if (replica != nullptr && replica->failure()) {
    require(false, group, "D5", std::string("has failed, and sends a ") + name_of(body));
  }
  if (replica == nullptr || !is_any<ReadRequest>(body)) return;
  require(message.to == replica->core().leader() &&
              message.to == world_.checkers(group).leader_of(replica->core().term()),
          group, "R9", "forwards a read to a node that is not the leader of its term");
}

void Conduct::gets(GroupId group, const ServiceMessage& message,
                   const std::function<void()>& deliver) {
  const replica::Replica* const replica = world_.replica(node_.id, group);
  // A leader must ignore a peer that has a member's node id but the wrong instance id. These
  // message types are exempt: they either state the sender's instance id themselves, or concern the
  // whole node instead of one group.
  const bool is_for_all =
      is_any<JoinRequest, FoundingRequest, AdmissionRequest, NodeHeartbeat>(message.body);
  if (!is_for_all && must_ignore(group, message.from)) {
    return ignores(group, message.from, name_of(message.body), deliver);
  }
  const auto due = answer_due(replica, node_.process->group(group) != nullptr, message);
  const char* const name = name_of(message.body);
  answers_.emplace();
  if (replica != nullptr && replica->core().is_leader() && is_any<ReadRequest>(message.body)) {
    check_read(group, message.from, deliver);
  } else {
    deliver();
  }
  const bool is_answered = !due || answers_->contains(due->index());
  answers_.reset();
  if (is_answered || node_.process->has_lacked_memory()) return;
  require(false, group, "V30", std::string("does not answer a ") + name);
}

/// Delivers a read forwarded by `asker`, and checks that the leader does not grant it too early.
/// Without a heartbeat round or a lease, the leader may grant it only if the leader and `asker`
/// together form a quorum (of both configurations, during a joint change).
void Conduct::check_read(GroupId group, NodeId asker, const std::function<void()>& deliver) {
  const replica::Replica& replica = *world_.replica(node_.id, group);
  const core::Core& core = replica.core();
  const Status before = replica.status();
  const std::uint64_t lease_reads = core.lease_reads();
  deliver();
  const core::Leader& leader = *core.leader_state();
  if (leader.reads.has_waiting() || core.lease_reads() > lease_reads) return;
  if (replica.status().pending_reads <= before.pending_reads) return;
  require(core.commit() >= leader.term_start, group, "R2",
          "grants a forwarded read before an entry of its term is committed");
  const Membership& members = *core.membership().membership;
  const auto is_witness = [&](NodeId id) { return id == asker || id == node_.id; };
  if (core::has_quorum(members, is_witness)) return;
  const bool has_one_half = core::has_quorum(Membership{members.members, {}}, is_witness);
  require(false, group, has_one_half ? "M4" : "R1",
          "grants a read of " + node_name(asker) +
              " without a round, and the two are no majority of each half of " +
              to_string(members));
}

// Checks that a restarted group announces its supported versions to its peers. A restart with new
// options can change those versions, and peers ask for them only once per connection.
void Conduct::restarts(GroupId group, const std::function<void()>& start) {
  answers_.emplace();
  start();
  const bool has_told = answers_->contains(ServiceBody(VersionReply{}).index());
  answers_.reset();
  require(has_told || !world_.works(node_.id, group) || node_.process->host().connected().empty(),
          group, "V30", "starts a group again, and tells no peer");
}

// --- peers with a member's id but a different data directory ---

void Conduct::connected(const Hello& hello) {
  lost(hello.node);
  directories_[hello.node] = hello.instance;
}

void Conduct::lost(NodeId peer) {
  directories_.erase(peer);
  for (auto& [id, group] : groups_) group.stale_requests.forget(peer);
}

bool Conduct::must_ignore(GroupId group, NodeId peer) const {
  const auto directory = directories_.find(peer);
  const replica::Replica* const replica = world_.replica(node_.id, group);
  if (directory == directories_.end() || replica == nullptr) return false;
  const core::Core& core = replica->core();
  const Member* const member = core.membership().membership->find(peer);
  return core.is_leader() && member != nullptr && member->instance != directory->second;
}

// Returns the leader's replication state for `peer`, so that callers can detect a change in it.
// After a process pause or a group's sleep, the replica shifts all its timestamps by the same
// amount. To keep that from counting as a change, times are relative to the election deadline.
Conduct::Credit Conduct::credit_of(const core::Core& leader, NodeId peer) {
  const core::Progress& progress = leader.leader_state()->peers.at(peer);
  return {leader.term(),
          progress.session,
          progress.match,
          progress.acked_round,
          progress.contact.last_heard() - leader.election_timer().deadline(),
          progress.contact.bytes_arrived() - leader.election_timer().deadline()};
}

void Conduct::ignores(GroupId group, NodeId peer, const std::string& what,
                      const std::function<void()>& deliver) {
  const replica::Replica& leader = *world_.replica(node_.id, group);
  const auto look = [&] {
    const Status status = leader.status();
    return std::tuple(status.term, status.role, status.last_index, status.pending_reads,
                      status.is_asleep, status.version_waits_for);
  };
  const auto before = look();
  const Credit credit = credit_of(leader.core(), peer);
  answers_.emplace();
  deliver();
  const bool is_unmoved =
      answers_->empty() && look() == before && credit_of(leader.core(), peer) == credit;
  answers_.reset();
  world_.effects().reach("a leader ignores another directory");
  require(is_unmoved, group, "M11", "leads, and heeds another directory's " + what);
}

/// Checks that a peer with a member's node id but the wrong instance id cannot change the leader's
/// replication state for that member. The state is compared across event loop iterations, because
/// node heartbeats and incoming bytes take effect only at a later tick. The per-message check in
/// ignores() would miss them.
void Conduct::check_directories(GroupId group, const replica::Replica& leader) {
  const core::Core& core = leader.core();
  const std::map<NodeId, Credit> earlier = std::exchange(groups_[group].credits, {});
  for (const Member& member : core.membership().membership->members) {
    if (!must_ignore(group, member.id)) continue;
    const Credit& credit = groups_[group].credits[member.id] = credit_of(core, member.id);
    const auto last = earlier.find(member.id);
    const bool is_same_link = last != earlier.end() && last->second.term == credit.term &&
                              last->second.session == credit.session;
    require(!is_same_link || last->second == credit, group, "M11",
            "leads, and counts another directory of " + node_name(member.id));
    // In a single-group cluster, the leader must disconnect a peer with the wrong instance id. Skip
    // this check while the leader has yet to process a newly appended entry.
    if (core.log().has_unstaged()) continue;
    const bool is_connected = node_.process->host().driver().transport().is_connected(member.id);
    require(!is_connected || world_.groups().size() > 1, group, "refusal",
            "leads, and stays connected to another directory of " + node_name(member.id));
  }
}

void Conduct::lets_in(const Hello& hello) {
  if (hello.purpose == Purpose::introduce) return;
  // Whether the peer's node id and instance id may belong to a member of `group`. Only the leader
  // can rule that out, since a follower's membership may be stale.
  const auto may_name_it = [&](GroupId group) {
    if (!world_.works(node_.id, group)) return false;
    const core::Core& core = world_.replica(node_.id, group)->core();
    return !core.is_leader() || core.membership().membership->names(hello.node, hello.instance);
  };
  for (const GroupId group : world_.groups()) {
    if (!world_.works(node_.id, group)) continue;
    const core::Core& core = world_.replica(node_.id, group)->core();
    const Membership& members = *core.membership().membership;
    const Member* const member = members.find(hello.node);
    if (member == nullptr || !core.is_leader()) continue;
    const bool is_fit = member->instance == hello.instance
                            ? hello.version_max >= members.version.library
                            : std::ranges::any_of(world_.groups(), may_name_it);
    require(is_fit, group, "refusal", "lets in another directory, or a release that is too old");
  }
}

// --- what the node reports ---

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

void Conduct::sets_peers(const PeerAddresses& peers) {
  peers_.clear();
  leaders_.clear();
  for (const auto& [id, address] : peers) peers_.insert(id);
  for (const GroupId group : world_.groups()) {
    const replica::Replica* const replica = world_.replica(node_.id, group);
    if (replica != nullptr) leaders_.insert(replica->core().leader());
  }
}

// Checks that the node dials every peer that one of its groups knows (core::knows()). It may dial
// only two other kinds of node:
// - A group's leader that the node does not list as a member.
// - A removed leader from which the node still awaits replies.
void Conduct::check_peers() {
  std::set<NodeId> known;
  std::set<NodeId> tolerated = leaders_;
  for (const GroupId group : world_.groups()) {
    const replica::Replica* const replica = world_.replica(node_.id, group);
    if (replica == nullptr || is_removed_for_good(*replica)) continue;
    if (replica->failure() || replica->core().log().has_unstaged()) return;
    for (const NodeId id : world_.ids()) {
      if (id != node_.id && core::knows(replica->core(), id)) known.insert(id);
      if (replica->awaits_answer_of(id)) tolerated.insert(id);
    }
  }
  for (const NodeId id : world_.ids()) {
    if (peers_.contains(id) == known.contains(id)) continue;
    require(peers_.contains(id) && id != node_.id && tolerated.contains(id), {}, "A12",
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
    if (!replica->failure() && replica->core().is_leader()) check_directories(id, *replica);
    check_joint(id, *replica);
    for (const Message& request : group.stale_requests.take_unanswered(replica->core())) {
      require(replica->failure() || must_ignore(id, request.from), id, "T5",
              "has a newer term, and does not answer " + describe(request));
    }
    const bool was_asleep = std::exchange(group.is_asleep, replica->is_asleep());
    if (group.is_asleep && !was_asleep) check_sleep(id, *replica);
  }
}

/// check_leaving() accepts a wait for which the followers' reports give a reason. This checks that
/// the network gives one too.
void Conduct::check_joint(GroupId group, const replica::Replica& replica) {
  const core::Core& core = replica.core();
  const LoggedMembership& current = core.membership();
  const bool stays = !replica.failure() && core.is_leader() && current.membership->is_joint() &&
                     core.commit() >= std::max(current.index, core.leader_state()->term_start);
  std::optional<Duration>& since = groups_[group].could_leave_since;
  if (!stays) return since.reset();
  if (lacks_successor(world_, node_.id, group)) {
    world_.effects().reach("a leader waits for a successor");
    return since.reset();
  }
  since = since.value_or(world_.now());
  require(world_.now() - *since <= time_to_find_successor(core.options().timing), group, "M6",
          "stays in a joint membership, although a new voter reaches both majorities");
}

void Conduct::group_closed(GroupId group) {
  require(!groups_[group].leader, group, "A12", "stops a group, and still names its leader");
  groups_.erase(group);
}

void Conduct::check_sleep(GroupId group, const replica::Replica& replica) {
  const core::Core& core = replica.core();
  const Status status = replica.status();
  const Membership& members = *status.membership.membership;
  bool is_idle = status.applied == status.last_index && !core.write_queue().waits_for_disk() &&
                 status.leader && status.pending_proposals + status.pending_reads == 0 &&
                 !status.shortage && status.receiving_bytes_total == 0 && !status.damage;
  if (const core::Leader* const leader = core.leader_state()) {
    const auto is_heard = [&](NodeId id) {
      return id == node_.id || now() - leader->peers.at(id).contact.last_heard() <
                                   core.options().timing.election_timeout;
    };
    // Like `is_heard`, but measures up to core.now(), the last time passed to the core. A pause of
    // this process since then does not make the peers look unresponsive.
    const auto was_heard = [&](NodeId id) {
      return id == node_.id || core.now() - leader->peers.at(id).contact.last_heard() <
                                   core.options().timing.election_timeout;
    };
    is_idle = is_idle && !leader->transfer && !members.is_joint() &&
              has(members.version, Feature::sleep) && core::has_quorum(members, was_heard);
    for (const auto& [id, peer] : leader->peers) {
      const Member* const member = members.find(id);
      is_idle = is_idle && member != nullptr &&
                (!is_heard(id) || (peer.report.commit == status.commit && !peer.catch_up));
    }
  }
  require(is_idle, group, "V31", "falls asleep with work left");
}

}  // namespace raft::sim
