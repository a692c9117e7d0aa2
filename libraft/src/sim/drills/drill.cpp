#include "sim/drills/drill.hpp"

#include <algorithm>
#include <chrono>
#include <memory>

namespace raft::sim {
namespace {

Inquiries::Answer fill(const std::shared_ptr<Drill::Outcome>& outcome, const World& world) {
  return [outcome, &world, begun = world.now()](const Result<Applied>& result) {
    *outcome = {result, world.now() - begun, true};
  };
}

}  // namespace

Drill::Drill(World& of, Operator& by, Inquiries& through)
    : world(of),
      its_operator(by),
      inquiries(through),
      random(of.profile().seed * 16 + 13),
      options(of.profile().group),
      timing(options.timing) {}

Duration Drill::patience() const { return 4 * timing.election_timeout + std::chrono::seconds(3); }

// --- calls ---

Drill::Pending Drill::begin(NodeId node, const Call& call) {
  auto outcome = std::make_shared<Outcome>();
  if (!world.works(node)) return outcome;
  const Inquiries::Answer answer = fill(outcome, world);
  world.on_node(node, Duration{0},
                [&of = world, node, call, answer] { call(*of.replica(node), answer); });
  return outcome;
}

Drill::Outcome Drill::await(const Pending& pending, Duration at_most) {
  world.run_until([&] { return pending->is_answered; }, at_most);
  return *pending;
}

Drill::Pending Drill::begin_write(NodeId node, const replica::Proposal& proposal) {
  auto outcome = std::make_shared<Outcome>();
  inquiries.propose(node, proposal, fill(outcome, world));
  return outcome;
}

Drill::Outcome Drill::write(NodeId node) {
  Outcome outcome = write(node, inquiries.fresh_command());
  succeeds(outcome, "a write on " + node_name(node));
  return outcome;
}

Drill::Outcome Drill::change(NodeId node, const MembershipChange& change) {
  Outcome outcome =
      call(node, [change](replica::Replica& replica, const Inquiries::Answer& answer) {
        replica.change_membership(change, without_reply(answer));
      });
  require(outcome.result || !outcome.result.error().detail.empty(), "V22",
          "a change is refused without a reason");
  return outcome;
}

Drill::Outcome Drill::transfer(NodeId node, NodeId target) {
  return call(node, [target](replica::Replica& replica, const Inquiries::Answer& answer) {
    replica.transfer_leadership(target, without_reply(answer));
  });
}

// A user's store may take 30 s for a flush (S3).
Drill::Outcome Drill::take_snapshot(NodeId node) {
  const Pending pending =
      begin(node, [](replica::Replica& replica, const Inquiries::Answer& answer) {
        replica.take_snapshot(without_reply(answer));
      });
  return await(pending, world.subject().durable_machine ? std::chrono::seconds(35) : patience());
}

// --- checks ---

bool Drill::require(bool is_so, const char* invariant, const std::string& what) {
  if (!is_so) world.violated({}, invariant, what);
  return !has_failed();
}

bool Drill::expect(const Outcome& outcome, std::optional<Errc> error, const std::string& what) {
  const Result<Applied>& result = outcome.result;
  const bool is_so = outcome.is_answered && (result ? !error : error == result.code());
  const std::string got =
      result ? "succeeds"
             : "ends with " + (to_string(result.code()) + (", " + result.error().detail));
  return require(is_so, "V22", "without any fault, " + what + " " + got);
}

bool Drill::eventually(const char* invariant, Duration at_most,
                       const std::function<std::string()>& wrong) {
  const Duration end = world.now() + at_most;
  while (!has_failed()) {
    const std::string what = wrong();
    if (what.empty()) return true;
    if (world.now() >= end) return require(false, invariant, what);
    world.run_for(timing.heartbeat);
  }
  return false;
}

bool Drill::settles() {
  return eventually("V5", 100 * timing.election_timeout + std::chrono::seconds(30), [&] {
    const auto has_converged = [&](GroupId group) {
      const core::Core& leading = world.replica(world.leader(group), group)->core();
      return std::ranges::all_of(world.ids(), [&](NodeId id) {
        const core::Core& core = world.replica(id, group)->core();
        return core.leader_at_hand() == leading.id() && world.node(id).held_until <= world.now() &&
               core.applied_index() == leading.log().last_index();
      });
    };
    const bool is_so = its_operator.is_done() && std::ranges::all_of(world.groups(), has_converged);
    return is_so ? "" : "a node does not catch up after a drill";
  });
}

// --- the cluster ---

NodeId Drill::anyone() {
  const std::vector<NodeId> ids = world.ids();
  return ids[random.between(0, ids.size())];
}

NodeId Drill::follower() {
  std::vector<NodeId> ids = members().voters();
  std::erase(ids, leader());
  return ids.empty() ? NodeId{} : ids[random.between(0, ids.size())];
}

NodeId Drill::spare() {
  const auto has_majority = [&](GroupId group) {
    return world.checkers(group).membership().membership->voters().size() >= 3;
  };
  const bool is_so =
      !world.profile().has(Fault::priorities) && std::ranges::all_of(world.groups(), has_majority);
  return is_so ? follower() : NodeId{};
}

}  // namespace raft::sim
