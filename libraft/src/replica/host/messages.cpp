// Passes arriving messages, and news of arriving bytes, to the groups of the host.
#include <algorithm>
#include <utility>

#include "replica/host/host.hpp"

namespace raft::replica {
namespace {

/// The answer to a question about a group that does not run here. A node may be added before it
/// starts the group, but not with an old replica. Absent: the message needs no answer.
std::optional<ServiceMessage> not_begun(const ServiceMessage& question, GroupId group, NodeId own,
                                        HostDriver& driver) {
  const auto* join = std::get_if<JoinRequest>(&question.body);
  const auto* founding = std::get_if<FoundingRequest>(&question.body);
  ServiceReply answer;
  if (const auto* admission = std::get_if<AdmissionRequest>(&question.body)) {
    answer.id = admission->id;
    if (driver.stores(group)) {
      answer.error = static_cast<std::uint8_t>(Errc::conflict);
      answer.detail = "node " + to_string(own) + " has a stopped replica of group " +
                      to_string(group) + ": start it, or erase it if it was removed";
    }
    return ServiceMessage{own, question.from, std::move(answer)};
  }
  if (join == nullptr && founding == nullptr) return std::nullopt;
  answer.id = join != nullptr ? join->id : founding->id;
  answer.error = static_cast<std::uint8_t>(Errc::not_leader);
  answer.detail = "node " + to_string(own) + " has not begun yet";
  return ServiceMessage{own, question.from, std::move(answer)};
}

/// A peer's caller, a leader that falls asleep or a comparison must not count on a replica that has
/// stopped.
std::optional<ServiceBody> notice_of_absence(const ServiceBody& request) {
  constexpr auto not_leader = static_cast<std::uint8_t>(Errc::not_leader);
  if (const auto* proposal = std::get_if<ProposeRequest>(&request)) {
    return ProposeReply{proposal->id, not_leader, {}, {}};
  }
  if (const auto* change = std::get_if<ChangeRequest>(&request)) {
    return ServiceReply{change->id, not_leader, {}, {}, {}, {}};
  }
  if (std::holds_alternative<SleepRequest>(request)) return WakeRequest{};
  const auto* digest = std::get_if<DigestRequest>(&request);
  if (digest != nullptr) return DigestReply{digest->index, {}};
  return std::nullopt;
}

}  // namespace

void Host::receiving(NodeId peer, Purpose purpose) {
  const auto found = inflows_.find(peer);
  if (found == inflows_.end()) return;
  (purpose == Purpose::bulk ? found->second.bulk : found->second.control) = now();
}

void Host::clock_arrived(NodeId peer, Duration clock) {
  const auto found = inflows_.find(peer);
  if (found == inflows_.end()) return;
  Inflow& inflow = found->second;
  inflow.clock = std::max(inflow.clock, clock);
  // With one group, each whole message counts by itself.
  if (shares_heartbeats()) inflow.control = now();
}

// It looks at every group, so it is done a few times in an election timeout, and not at each tick.
void Host::tell_inflows() {
  if (!heartbeats_.is_inflow_due(now())) return;
  for (auto& item : inflows_) {
    const NodeId peer = item.first;
    const Inflow inflow = std::exchange(item.second, {item.second.clock});
    if (inflow.control) heartbeats_.bytes_arrived(peer, *inflow.control);
    if (!inflow.control && !inflow.bulk) continue;
    for_each_replica([&](Replica& replica) {
      if (inflow.control) replica.peer_is_sending(peer, inflow.clock, *inflow.control);
      if (inflow.bulk) replica.chunks_are_arriving(peer, *inflow.bulk);
    });
  }
}

void Host::received(GroupId group, Message message) {
  clock_arrived(message.from, message.clock);
  if (Replica* receiver = replica(group)) receiver->receive(message);
}

// Adds the cluster to the answer: a joining node learns from it where it belongs.
void Host::received(GroupId group, ServiceMessage message, Reply reply) {
  if (const auto* heartbeat = std::get_if<NodeHeartbeat>(&message.body)) {
    clock_arrived(message.from, heartbeat->clock);
    if (connected_.contains(message.from))
      heartbeats_.received(message.from, heartbeat->clock, now());
    return;
  }
  if (std::holds_alternative<Chunk>(message.body)) receiving(message.from, Purpose::bulk);
  const auto found = groups_.find(group);
  if (found == groups_.end()) {
    const NodeId own = identity_.identity()->node;
    if (const std::optional<ServiceBody> notice = notice_of_absence(message.body)) {
      driver_.transport().send(group, ServiceMessage{own, message.from, *notice});
      return driver_.wake();
    }
    auto answer = not_begun(message, group, own, driver_);
    if (reply && answer) reply(group, *std::move(answer));
    return;
  }
  Replica::Reply answer;
  if (reply) {
    answer = [this, group, alive = std::weak_ptr(life_),
              reply = std::move(reply)](ServiceMessage body) mutable {
      if (alive.expired()) return;
      if (auto* own = std::get_if<ServiceReply>(&body.body)) {
        own->cluster = identity_.identity()->cluster;
      }
      reply(group, std::move(body));
    };
  }
  found->second->receive(std::move(message), std::move(answer));
}

}  // namespace raft::replica
