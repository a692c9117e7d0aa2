#include "sim/clients/calls.hpp"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

namespace raft::sim {

Calls::Calls(World& world) : world_(world) {
  world_.life_ended = [this](NodeId node) { life_ended(node); };
}

std::uint64_t Calls::begin(NodeId node, const char* what, std::function<void()> given_up,
                           Instant deadline) {
  world_.meets_phases(node, "call");
  waiting_.emplace(++last_, Call{node, what, std::move(given_up), deadline});
  return last_;
}

bool Calls::answered(std::uint64_t call) {
  if (waiting_.erase(call) > 0) return true;
  world_.checkers().violated("V3", "a caller is answered twice, or after its process has ended");
  return false;
}

// The errors with which a replica that has failed refuses every call count as one.
void Calls::count(std::uint64_t call, std::optional<Errc> error) {
  constexpr std::array of_failures = {Errc::corrupt,        Errc::id_taken,
                                      Errc::removed,        Errc::machine_failed,
                                      Errc::storage_failed, Errc::newer_format};
  const auto found = waiting_.find(call);
  if (found == waiting_.end()) return;
  const char* outcome = "ok";
  if (error) outcome = std::ranges::count(of_failures, *error) > 0 ? "failed" : to_string(*error);
  world_.effects().reach(found->second.what + std::string(": ") + outcome);
}

void Calls::life_ended(NodeId node) {
  std::vector<std::function<void()>> given_up;
  std::erase_if(waiting_, [&](auto& item) {
    if (item.second.node != node) return false;
    given_up.push_back(std::move(item.second.given_up));
    return true;
  });
  for (const auto& call : given_up) {
    if (call) call();
  }
}

// A process runs nothing while the start of a group waits for a stalled disk.
std::string Calls::unanswered() const {
  std::string text;
  for (const auto& [number, call] : waiting_) {
    const Node& node = world_.node(call.node);
    if (std::min(node.starts_until, node.disk_weather->stalled_until) > world_.now()) continue;
    if (!text.empty()) text += "; ";
    text += std::string(call.what) + " of node " + to_string(call.node);
  }
  return text;
}

// Not counted as overdue: calls of a paused process, which has much to do when it continues; of one
// whose clock has jumped, until it has noticed; and reads that the machine is already executing,
// which have no deadline.
std::string Calls::overdue() const {
  constexpr Duration patience = std::chrono::seconds(1);
  std::string text;
  for (const auto& [number, call] : waiting_) {
    const Node& node = world_.node(call.node);
    const Duration stood_still_until = std::max(node.paused_until, node.held_until);
    if (stood_still_until + patience > world_.now() || node.ticks_after_jump > 0) continue;
    if (call.deadline == replica::never) continue;
    if (node.clock.at(world_.now()) - call.deadline < patience) continue;
    if (!text.empty()) text += "; ";
    text += std::string(call.what) + " of node " + to_string(call.node);
  }
  return text;
}

}  // namespace raft::sim
