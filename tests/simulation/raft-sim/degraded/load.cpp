#include "degraded/load.hpp"

#include <algorithm>
#include <chrono>

namespace raft::sim::degraded {

Load::Load(Cluster& cluster, GroupId group)
    : world_(cluster.world),
      group_(group),
      inquiries_(cluster.clients.at(group.value).inquiries()),
      random_(world_.profile().seed * 16 + 13 + (group.value << 32)) {}

void Load::add(const Caller& caller) {
  services_.push_back({caller});
  propose(services_.size() - 1);
}

void Load::propose(std::size_t number) {
  Service& service = services_.at(number);
  const Caller& caller = service.caller;
  Command command = inquiries_.fresh_command(caller.bytes);
  if (caller.has_session) {
    command.client = "load " + std::to_string(++sessions_);
    command.sequence = 1;
  }
  service.asked = world_.node(caller.node).clock.at(world_.now());
  service.asked_in = term_of(caller.node);
  service.awaited_since = service.awaited_since.value_or(world_.now());
  const auto answer = [this, number](const Result<Applied>& result) { answered(number, result); };
  inquiries_.propose(caller.node, {command}, answer, caller.deadline);
}

void Load::answered(std::size_t number, const Result<Applied>& result) {
  constexpr Duration pause_after_error = std::chrono::milliseconds(50);
  Service& service = services_.at(number);
  const Caller& caller = service.caller;
  service.outage =
      std::max(service.outage, world_.now() - service.awaited_since.value_or(world_.now()));
  if (result || !caller.repeats) service.awaited_since.reset();
  if (result) {
    ++counts_.done;
  } else if (result.code() == Errc::busy) {
    ++counts_.busy;
  } else if (result.code() == Errc::unknown_outcome) {
    ++counts_.unknown;
    if (!may_be_unknown(service) && lost_answer_.empty()) {
      lost_answer_ = node_name(caller.node) + ": " + result.error().detail;
    }
  }
  if (!caller.repeats) return;
  const Duration pause =
      draw_between(random_, caller.pause_max / 2, caller.pause_max + Duration{1});
  world_.later(result ? pause : pause_after_error, [this, number] { propose(number); });
}

/// Whether the request may validly end in unknown_outcome. That is allowed after its deadline, or
/// earlier if all of these hold:
/// - The request has no session.
/// - It has waited for at least four election timeouts.
/// - The caller's node has applied an entry from a later term than the request's.
bool Load::may_be_unknown(const Service& service) const {
  const Duration took = world_.node(service.caller.node).clock.at(world_.now()) - service.asked;
  if (took >= service.caller.deadline) return true;
  const replica::Replica* const replica = world_.replica(service.caller.node, group_);
  if (replica == nullptr || service.caller.has_session) return false;
  return replica->core().log().term_at(replica->core().applied_index()) > service.asked_in &&
         took >= 4 * world_.profile().group.timing.election_timeout;
}

Term Load::term_of(NodeId node) const {
  const replica::Replica* const replica = world_.replica(node, group_);
  return replica != nullptr ? replica->core().term() : Term{};
}

Duration Load::outage_of(NodeId node) const {
  Duration longest{0};
  for (const Service& service : services_) {
    if (service.caller.node != node) continue;
    const Duration waiting = world_.now() - service.awaited_since.value_or(world_.now());
    longest = std::max({longest, service.outage, waiting});
  }
  return longest;
}

}  // namespace raft::sim::degraded
