#include "degraded/load.hpp"

#include <algorithm>
#include <chrono>

namespace raft::sim::degraded {

Load::Load(Cluster& cluster, GroupId group)
    : world_(cluster.world),
      inquiries_(cluster.clients.at(group.value).inquiries()),
      random_(world_.profile().seed * 16 + 13 + (group.value << 32)) {}

void Load::propose(const Caller& caller) {
  Command command = inquiries_.fresh_command(caller.bytes);
  if (caller.has_session) {
    command.client = "load " + std::to_string(++sessions_);
    command.sequence = 1;
    std::optional<Duration>& since = services_[caller.node].awaited_since;
    since = since.value_or(world_.now());
  }
  const auto answer = [this, caller, begun = world_.now()](const Result<Applied>& result) {
    answered(caller, world_.now() - begun, result);
  };
  inquiries_.propose(caller.node, {command}, answer, caller.deadline);
}

void Load::answered(const Caller& caller, Duration took, const Result<Applied>& result) {
  constexpr Duration pause_after_error = std::chrono::milliseconds(50);
  if (result) {
    ++counts_.done;
    if (caller.has_session) services_[caller.node] = {std::nullopt, outage_of(caller.node)};
  } else if (result.code() == Errc::busy) {
    ++counts_.busy;
  } else if (result.code() == Errc::unknown_outcome) {
    ++counts_.unknown;
    if (took < caller.deadline && lost_answer_.empty()) {
      lost_answer_ = node_name(caller.node) + ": " + result.error().detail;
    }
  }
  if (!caller.repeats) return;
  const Duration pause =
      draw_between(random_, caller.pause_max / 2, caller.pause_max + Duration{1});
  world_.later(result ? pause : pause_after_error, [this, caller] { propose(caller); });
}

Duration Load::outage_of(NodeId node) const {
  const auto found = services_.find(node);
  if (found == services_.end()) return {};
  const Service& service = found->second;
  return std::max(service.outage, world_.now() - service.awaited_since.value_or(world_.now()));
}

}  // namespace raft::sim::degraded
