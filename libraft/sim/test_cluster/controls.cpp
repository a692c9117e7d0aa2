#include "sim/test_cluster/controls.hpp"

#include <algorithm>

#include "server/port.hpp"

namespace raft::sim {
namespace {

bool separates(const Controls::Cut& cut, NodeId from, NodeId to) {
  if (cut.healed.contains({from, to})) return false;
  const auto leads_out = [&cut](NodeId inside, NodeId outside) {
    return cut.side.contains(inside) && (cut.other_side.empty() ? !cut.side.contains(outside)
                                                                : cut.other_side.contains(outside));
  };
  return leads_out(from, to) || (!cut.is_one_way && leads_out(to, from));
}

std::string sides_of(const Controls::Cut& cut) {
  return names_of(cut.side) + (cut.is_one_way ? " to " : " from ") +
         (cut.other_side.empty() ? "the rest" : names_of(cut.other_side));
}

}  // namespace

std::string names_of(const std::set<NodeId>& nodes) {
  std::string names;
  for (const NodeId id : nodes) names += (names.empty() ? "" : " ") + to_string(id);
  return names;
}

void Controls::tell(NodeId id, Cause cause, const std::string& what) {
  world_.trace().event(id, cause == by_test ? "test" : "nemesis", {cause}, [&] { return what; });
  world_.mark(id, what.c_str());
  story_.fault(id, what + (cause == by_test ? ", by the test" : ""));
}

// --- nodes ---

void Controls::start_new(NodeId id, Founding founding) {
  nodes_[id].founding = std::move(founding);
  update_links();
  revive(id);
}

void Controls::enter(NodeId id, State state, Cause cause) {
  nodes_.at(id).state = state;
  nodes_.at(id).cause = cause;
  if (state == State::down) tasks_.end_on(id);
}

void Controls::kill(NodeId id, Cause cause) {
  tell(id, cause, "kill");
  enter(id, State::down, cause);
  if (world_.is_up(id)) world_.kill(id);
}

void Controls::cut_power(NodeId id, Cause cause) {
  tell(id, cause, "power cut");
  enter(id, State::down, cause);
  world_.network().cut_power(id);
  world_.crash(id);
}

void Controls::pause(NodeId id, Cause cause) {
  tell(id, cause, "pause");
  enter(id, State::paused, cause);
  world_.pause_until_resumed(id);
}

void Controls::shut_down(NodeId id) {
  tell(id, by_test, "stop");
  enter(id, State::down, by_test);
  world_.wind_down(id, detail::stop_grace);
}

void Controls::stop(NodeId id) {
  Control& control = nodes_.at(id);
  if (control.state == State::down) return;
  revive(id);
  tell(id, by_test, "stop");
  control.state = State::down;
  control.cause = by_test;
  world_.wind_down(id, detail::stop_grace);
}

void Controls::revive(NodeId id) {
  Control& control = nodes_.at(id);
  const State before = std::exchange(control.state, State::running);
  if (before == State::paused) {
    tell(id, control.cause, "resume");
    world_.resume(id);
  }
  if (before != State::down) return;
  world_.network().restore_power(id);
  if (world_.node(id).lives > 0) story_.fault(id, "start");
  world_.start(id, control.founding);
  world_.is_up(id) ? started_(id) : enter(id, State::down, by_test);
}

void Controls::take_snapshot(NodeId id, std::function<void(const Result<void>&)> done) {
  world_.trace().event(id, "takes a snapshot");
  world_.on_node(id, Duration{0},
                 [this, id, done = std::move(done)] { world_.replica(id)->take_snapshot(done); });
}

// --- links ---

void Controls::cut(Cut cut, Cause cause) {
  const NodeId only = cut.side.size() == 1 ? *cut.side.begin() : NodeId{};
  tell(only, cause, (cut.is_one_way ? "one-way cut from " : "partition ") + sides_of(cut));
  cuts_.emplace(cause, std::move(cut));
  update_links();
}

void Controls::heal(Cause cause) {
  for (const auto& [of, cut] : cuts_) {
    if (of == cause) tell({}, cause, "heal " + sides_of(cut));
  }
  while (cause == by_test && !delays_.empty()) {
    const auto [from, to] = delays_.begin()->first;
    delay(from, to, {});
  }
  cuts_.erase(cause);
  update_links();
}

void Controls::heal_link(NodeId one, NodeId other) {
  tell({}, by_test, "heal the link between " + names_of({one, other}));
  for (const Link& link : {Link{one, other}, Link{other, one}}) {
    for (auto& [of, cut] : cuts_) {
      if (of == by_test) cut.healed.insert(link);
    }
    if (delays_.contains(link)) delay(link.first, link.second, {});
  }
  update_links();
}

void Controls::delay(NodeId from, NodeId to, Duration by) {
  tell(from, by_test, "delay to " + to_string(to) + " by " + seconds_of(by));
  delays_[{from, to}] = by;
  if (by == Duration{0}) delays_.erase({from, to});
  world_.network().delay(from, to, by);
}

void Controls::update_links() {
  for (const NodeId from : world_.ids()) {
    for (const NodeId to : world_.ids()) {
      const bool is_wanted = std::ranges::any_of(
          cuts_, [&](const auto& item) { return separates(item.second, from, to); });
      if (is_wanted && blocked_.emplace(from, to).second) world_.network().block(from, to);
      if (!is_wanted && blocked_.erase({from, to}) > 0) world_.network().unblock(from, to);
    }
  }
}

void Controls::undo(Cause cause) {
  heal(cause);
  for (const auto& [id, control] : nodes_) {
    if (control.cause == cause) revive(id);
  }
}

}  // namespace raft::sim
