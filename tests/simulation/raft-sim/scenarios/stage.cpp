#include "scenarios/stage.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>

namespace raft::sim {
namespace {

Inquiries::Answer fill(const std::shared_ptr<Stage::Outcome>& outcome, const World& world) {
  return [outcome, &world, begun = world.now()](const Result<Applied>& result) {
    *outcome = {result, world.now() - begun, true};
  };
}

}  // namespace

Stage::Stage(Cluster& cluster)
    : world(cluster.world),
      its_operator(cluster.its_operator),
      inquiries(cluster.clients.front().inquiries()),
      random(world.profile().seed * 16 + 13),
      options(world.profile().group),
      timing(options.timing),
      timeout(timing.election_timeout) {}

Duration Stage::patience() const { return 4 * timing.election_timeout + std::chrono::seconds(3); }

// --- calls ---

Stage::Pending Stage::begin(NodeId node, const Call& call) {
  auto outcome = std::make_shared<Outcome>();
  if (!world.works(node)) return outcome;
  const Inquiries::Answer answer = fill(outcome, world);
  world.on_node(node, Duration{0},
                [&of = world, node, call, answer] { call(*of.replica(node), answer); });
  return outcome;
}

Stage::Outcome Stage::await(const Pending& pending, Duration at_most) {
  world.run_until([&] { return pending->is_answered; }, at_most);
  return *pending;
}

Stage::Pending Stage::begin_write(NodeId node, const replica::Proposal& proposal) {
  auto outcome = std::make_shared<Outcome>();
  inquiries.propose(node, proposal, fill(outcome, world));
  return outcome;
}

Stage::Outcome Stage::write(NodeId node) {
  Outcome outcome = write(node, inquiries.fresh_command());
  succeeds(outcome, "a write on " + node_name(node));
  return outcome;
}

Stage::Outcome Stage::change(NodeId node, const MembershipChange& change) {
  Outcome outcome =
      call(node, [change](replica::Replica& replica, const Inquiries::Answer& answer) {
        replica.change_membership(change, without_reply(answer));
      });
  require(outcome.result || !outcome.result.error().detail.empty(), "V22",
          "a change is refused without a reason");
  return outcome;
}

Stage::Outcome Stage::transfer(NodeId node, NodeId target) {
  return call(node, [target](replica::Replica& replica, const Inquiries::Answer& answer) {
    replica.transfer_leadership(target, without_reply(answer));
  });
}

Stage::Outcome Stage::take_snapshot(NodeId node) {
  return call(node, [](replica::Replica& replica, const Inquiries::Answer& answer) {
    replica.take_snapshot(without_reply(answer));
  });
}

void Stage::restart(NodeId node) {
  if (world.is_up(node)) world.stop(node);
  its_operator.start(node);
}

void Stage::may_stay_quiet() {
  static constexpr std::array reads = {&Inquiries::read_stale, &Inquiries::back_up,
                                       &Inquiries::read_log};
  // A separate generator keeps the scenario's own draws the same with and without the phase.
  core::Random quiet(~world.profile().seed * 16 + 2);
  if (quiet.between(0, 2) == 0) return;
  world.happened({}, "a fault begins in a quiet group");
  for (std::uint64_t rounds = quiet.between(1, 4); rounds > 0 && !has_failed(); --rounds) {
    for (const NodeId id : world.up()) {
      const std::uint64_t call = quiet.between(0, 2 * reads.size());
      if (call < reads.size()) (inquiries.*reads.at(call))(id);
      if (call == reads.size()) its_operator.take_snapshot(id);
    }
    // The pause may outlast a call's deadline, and the time that a group needs to fall asleep.
    world.run_for(draw_between(quiet, Duration{0}, 2 * inquiry_patience + 4 * timeout));
  }
}

// --- checks ---

bool Stage::require(bool is_so, const char* invariant, const std::string& what) {
  is_staged();
  if (!is_so) world.violated({}, invariant, what);
  return !has_failed();
}

bool Stage::expect(const Outcome& outcome, std::optional<Errc> error, const std::string& what) {
  const Result<Applied>& result = outcome.result;
  const bool is_so = outcome.is_answered && (result ? !error : error == result.code());
  const std::string got =
      result ? "succeeds"
             : "ends with " + (to_string(result.code()) + (", " + result.error().detail));
  return require(is_so, "V22", "without any fault, " + what + " " + got);
}

bool Stage::eventually(const char* invariant, Duration at_most,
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

bool Stage::settles() {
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
    return is_so ? "" : "a node does not catch up after a scenario";
  });
}

bool Stage::serves(NodeId through, bool frees_space) {
  constexpr int wanted = 3;
  const Duration end = world.now() + 20 * timeout + std::chrono::seconds(10);
  int in_a_row = 0;
  while (in_a_row < wanted && world.now() < end && !world.checkers().violation()) {
    const auto is_done = std::make_shared<bool>(false);
    replica::Proposal proposal{inquiries.fresh_command()};
    proposal.frees_space = frees_space;
    inquiries.propose(through, proposal,
                      [is_done](const Result<Applied>& result) { *is_done = result.has_value(); });
    in_a_row =
        world.run_until([&] { return *is_done; }, std::chrono::seconds(1)) ? in_a_row + 1 : 0;
  }
  return in_a_row == wanted;
}

// --- the cluster ---

NodeId Stage::anyone() {
  const std::vector<NodeId> ids = world.ids();
  return ids[random.between(0, ids.size())];
}

std::vector<NodeId> Stage::followers() {
  std::vector<NodeId> ids = members().voters();
  std::erase(ids, world.leader());
  for (std::size_t left = ids.size(); left > 1; --left) {
    std::swap(ids[left - 1], ids[random.between(0, left)]);
  }
  return ids;
}

NodeId Stage::follower() {
  const std::vector<NodeId> ids = followers();
  return ids.empty() ? NodeId{} : ids.front();
}

NodeId Stage::spare() {
  const auto has_majority = [&](GroupId group) {
    return world.checkers(group).membership().membership->voters().size() >= 3;
  };
  const bool is_so =
      !world.profile().has(Fault::priorities) && std::ranges::all_of(world.groups(), has_majority);
  return is_so ? follower() : NodeId{};
}

}  // namespace raft::sim
