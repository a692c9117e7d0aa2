#include "replica/versions.hpp"

#include <algorithm>
#include <chrono>

#include "protocol/features.hpp"

namespace raft::replica {
namespace {

/// Version requests are resent at this interval, because a peer does not answer until it has
/// started the group.
constexpr Duration pause_between_version_requests = std::chrono::seconds(1);

/// A peer counts as unresponsive after more than this many unanswered requests. A timeout is not
/// used, because a stall of this node would make healthy peers time out.
constexpr std::uint64_t unanswered_max = 3;

constexpr Duration hold_outlasts_member = std::chrono::minutes(10);

Error too_old(NodeId node, const std::string& newest, ClusterVersion cluster) {
  return {Errc::newer_format, "the cluster has version " + to_string(cluster) + ", but node " +
                                  to_string(node) + " runs at most " + newest +
                                  "; its data is intact: start it with the newer release"};
}

}  // namespace

ClusterVersion newest_version(const GroupOptions& options) {
  return {newest_library_version, options.machine_version};
}

ClusterVersion accepted_version(const GroupOptions& options) {
  const ClusterVersion newest = newest_version(options);
  return older_of(newest, options.hold_version.value_or(newest));
}

// Returns the field-by-field minimum of `a` and `b`. If the resulting library version is 1, the
// state machine version is 1 too, because library version 1 cannot store any other.
ClusterVersion older_of(ClusterVersion a, ClusterVersion b) {
  const std::uint32_t library = std::min(a.library, b.library);
  return {library, !has(library, Feature::versions) ? 1 : std::min(a.machine, b.machine)};
}

ClusterVersion newer_of(ClusterVersion a, ClusterVersion b) {
  return {std::max(a.library, b.library), std::max(a.machine, b.machine)};
}

Result<void> check_version(NodeId node, ClusterVersion newest, ClusterVersion cluster) {
  if (newest.covers(cluster)) return {};
  return too_old(node, "version " + to_string(newest), cluster);
}

Result<void> check_version(const Hello& hello, ClusterVersion cluster) {
  if (hello.version_max >= cluster.library) return {};
  return too_old(hello.node, "libraft version " + std::to_string(hello.version_max), cluster);
}

Versions::Versions(NodeId id, InstanceId instance, const GroupOptions& options,
                   Transport& transport, const std::set<NodeId>& connected)
    : id_(id),
      group_(options.group),
      probes_(options.probe_members),
      own_{instance, newest_version(options), accepted_version(options), options.priority},
      transport_(transport),
      connected_(connected) {}

bool Versions::ask(const Membership& membership, Instant now) {
  for (auto& [id, hold] : holds_) {
    const bool is_removed = membership.find(id) == nullptr;
    hold.removed_at = is_removed ? std::optional(hold.removed_at.value_or(now)) : std::nullopt;
  }
  std::erase_if(holds_, [&](const auto& item) {
    return now - item.second.removed_at.value_or(now) > hold_outlasts_member;
  });
  bool has_asked = false;
  for (const Member& member : membership.members) {
    if (member.id == id_ || !transport_.is_connected(member.id)) continue;
    Peer& peer = peers_[member.id];
    if ((peer.reply && !probes_) || now < peer.ask_again_at) continue;
    ++peer.unanswered;
    peer.ask_again_at = now + pause_between_version_requests;
    transport_.send(group_, ServiceMessage{id_, member.id, VersionRequest{}});
    has_asked = true;
  }
  return has_asked;
}

void Versions::answer(NodeId to, const Health& health, bool is_full) {
  own_.health = health;
  own_.is_full = is_full;
  transport_.send(group_, ServiceMessage{id_, to, own_});
}

void Versions::answered(NodeId from, const VersionReply& reply) {
  const auto asked = peers_.find(from);
  if (asked == peers_.end()) return;
  asked->second.reply = reply;
  asked->second.unanswered = 0;
  if (reply.accepted == reply.newest) {
    holds_.erase(from);
  } else {
    holds_.insert_or_assign(from, KnownHold{reply.accepted});
  }
}

bool Versions::is_routine(const ServiceMessage& message) const {
  const auto* const reply = std::get_if<VersionReply>(&message.body);
  if (reply == nullptr) return std::holds_alternative<VersionRequest>(message.body);
  const auto asked = peers_.find(message.from);
  if (asked == peers_.end()) return false;
  const std::optional<VersionReply>& last = asked->second.reply;
  return last && last->instance == reply->instance && last->newest == reply->newest &&
         last->accepted == reply->accepted && last->priority == reply->priority;
}

const VersionReply* Versions::probed(NodeId peer) const {
  const auto asked = peers_.find(peer);
  if (!probes_ || asked == peers_.end() || asked->second.unanswered > unanswered_max)
    return nullptr;
  const std::optional<VersionReply>& reply = asked->second.reply;
  return reply ? &*reply : nullptr;
}

MemberStatus Versions::of(const Member& member) const {
  if (member.id == id_) return {.id = id_, .newest = own_.newest, .accepted = own_.accepted};
  const auto peer = peers_.find(member.id);
  if (peer == peers_.end()) return {member.id};
  const std::optional<VersionReply>& reply = peer->second.reply;
  if (!reply || reply->instance != member.instance) return {member.id};
  return {.id = member.id, .newest = reply->newest, .accepted = reply->accepted};
}

bool Versions::is_silent(NodeId peer) const {
  const auto asked = peers_.find(peer);
  return probes_ && asked != peers_.end() && asked->second.unanswered > unanswered_max;
}

ClusterVersion Versions::agreed(const Membership& membership) const {
  ClusterVersion shared = own_.accepted;
  for (const Member& member : membership.members) {
    shared = older_of(shared, of(member).accepted.value_or(membership.version));
  }
  for (const auto& [id, hold] : holds_) shared = older_of(shared, hold.accepted);
  return newer_of(shared, membership.version);
}

std::vector<MemberStatus> Versions::of_members(const Membership& membership) const {
  std::vector<MemberStatus> versions;
  versions.reserve(membership.members.size());
  for (const Member& member : membership.members) {
    const bool is_at_hand = member.id == id_ || connected_.contains(member.id);
    versions.push_back(is_at_hand ? of(member) : MemberStatus{member.id});
  }
  return versions;
}

std::optional<std::uint32_t> Versions::priority_of(NodeId peer) const {
  const auto asked = peers_.find(peer);
  if (asked == peers_.end() || !asked->second.reply) return std::nullopt;
  return asked->second.reply->priority;
}

std::string Versions::waits_for(const Membership& membership) const {
  std::string text;
  if (membership.version.covers(own_.newest)) return text;
  for (const auto& [id, state, health, newest, accepted, replication] : of_members(membership)) {
    if (accepted && accepted->covers(own_.newest)) continue;
    text += (text.empty() ? "node " : "; node ") + to_string(id);
    if (!newest || !accepted) {
      text += connected_.contains(id) ? " has not reported its version" : " is not connected";
    } else if (newest->covers(own_.newest)) {
      text += " holds version " + to_string(*accepted);
    } else {
      text += " runs version " + to_string(*newest);
    }
  }
  for (const auto& [id, hold] : holds_) {
    if (membership.find(id) != nullptr) continue;
    text += (text.empty() ? "node " : "; node ") + to_string(id) + " held version " +
            to_string(hold.accepted) + ", and was removed less than ten minutes ago";
  }
  return text;
}

}  // namespace raft::replica
