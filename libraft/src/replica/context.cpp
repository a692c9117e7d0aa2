#include "replica/context.hpp"

#include <algorithm>
#include <vector>

namespace raft::replica {
namespace {

core::Options core_options(const Self& self, const TunedOptions& options) {
  core::Options core;
  core.id = self.id;
  core.instance = self.instance;
  core.boot = self.boot;
  core.clock_id = self.clock_id;
  core.seed = self.seed;
  core.timing = options.timing;
  core.limits = options.limits;
  core.tuning = options.tuning;
  core.pre_vote = options.pre_vote;
  core.check_quorum = options.check_quorum;
  core.lease_reads = options.lease_reads;
  core.thrifty = options.thrifty;
  core.hand_over_when_slow = options.hand_over_when_slow;
  core.campaign_delay = campaign_delay(options.priority, options.timing);
  return core;
}

}  // namespace

bool is_member(const core::Core& core, NodeId id, InstanceId directory) {
  return core.membership().membership->names(id, directory) ||
         core.log().membership_at(core.commit()).membership->names(id, directory);
}

void log_dated_gap(const util::Log& log, const std::string& cause, Duration gap) {
  const std::string line = cause + " advances the log's clock by ";
  if (gap < core::dated_gap_max) {
    const auto tenths = gap / std::chrono::milliseconds(100);
    RAFT_LOG(log, info,
             line + std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " s");
  } else {
    RAFT_LOG(log, warning, line + "a year, the most that dates may add; check the nodes' dates");
  }
}

Context::Context(Self own, TunedOptions chosen, Ports given, RecoveredLog recovered,
                 std::unique_ptr<Machine> state, lifecycle::FirstState& first,
                 lifecycle::MachineRunner::Listener& listener)
    : self(std::move(own)),
      options(std::move(chosen)),
      ports(std::move(given)),
      core(core_options(self, options), {std::move(recovered), first.applied}, ports.driver.now()),
      files_queue(ports.worker),
      machine(std::move(state), std::move(first.condition), listener, ports, files_queue) {}

std::optional<Error> Context::failure() const {
  const lifecycle::Failed* const failed = machine.state().failed();
  return failed != nullptr ? std::optional(failed->why) : std::nullopt;
}

std::optional<Error> Context::shortage() const {
  const lifecycle::Shortage* const lack = machine.state().shortage();
  if (lack != nullptr) return lack->error;
  return unfit_snapshot ? unfit_snapshot->why : ports.storage.shortage();
}

bool Context::is_other_directory(NodeId peer) const {
  const Member* const member = core.membership().membership->find(peer);
  const std::optional<InstanceId> directory = ports.driver.directory_of(peer);
  return member != nullptr && directory && *directory != member->instance;
}

bool Context::is_proven_member(NodeId peer) const {
  const std::optional<InstanceId> directory = ports.driver.directory_of(peer);
  return ports.transport.is_proven(peer) &&
         (directory ? is_member(core, peer, *directory) : core::knows(core, peer));
}

std::optional<LastHeartbeat> Context::last_heartbeat(NodeId peer) const {
  return is_other_directory(peer) ? std::nullopt : ports.driver.last_heartbeat(peer);
}

std::pair<std::size_t, std::size_t> Context::voters_in_reach() const {
  const Membership& membership = *core.membership().membership;
  if (membership.members.empty()) return {0, 0};
  const auto count = [&](const std::vector<NodeId>& voters) {
    const auto reached = std::count_if(voters.begin(), voters.end(),
                                       [&](NodeId id) { return id == self.id || reaches(id); });
    return std::pair(static_cast<std::size_t>(reached), voters.size() / 2 + 1);
  };
  const auto incoming = count(membership.voters());
  if (!membership.is_joint()) return incoming;
  const auto outgoing = count(membership.outgoing);
  const bool lacks_more = outgoing.first + incoming.second < incoming.first + outgoing.second;
  return lacks_more ? outgoing : incoming;
}

}  // namespace raft::replica
