#include "sim/report/trace_text.hpp"

#include <algorithm>
#include <array>
#include <iomanip>
#include <ostream>
#include <string_view>

#include "sim/world/world.hpp"

namespace raft::sim {
namespace {

char letter_of(RoleNow role) {
  switch (role) {
    case RoleNow::follower:
      return 'f';
    case RoleNow::pre_candidate:
      return 'p';
    case RoleNow::candidate:
      return 'c';
    default:
      return 'L';
  }
}

/// Whether a trace line is of interest to the author of a state machine: it is about the state
/// machine, a fault, a test, or a node's start or end.
bool is_for_author(std::string_view line) {
  constexpr std::array beginnings = {
      "machine ",     "nemesis ",    "starts ",         "crashes ",  "stops ",
      "cannot start", "is upgraded", "is downgraded",   "is killed", "test ",
      "task ",        "call ",       "takes a snapshot"};
  if (line.starts_with("nemesis ") && line.find(" set-rate ") != std::string_view::npos)
    return false;
  return std::ranges::any_of(beginnings, [&](const char* word) { return line.starts_with(word); });
}

}  // namespace

void print_event(std::ostream& out, const World& world, NodeId node, const std::string& text,
                 bool shows_packets) {
  if (!shows_packets && !is_for_author(text)) return;
  const auto micros = std::chrono::duration_cast<std::chrono::microseconds>(world.now()).count();
  out << std::setw(10) << std::to_string(micros) << " n" << to_string(node) << ' ';
  const replica::Replica* replica = world.replica(node);
  if (replica == nullptr) {
    out << "-    -     -/-    ";
  } else {
    const core::Core& core = replica->core();
    out << letter_of(core.role()) << std::setw(5) << std::to_string(core.term().value)
        << std::setw(6) << std::to_string(core.commit().value) << '/' << std::left << std::setw(6)
        << std::to_string(core.applied_index().value) << std::right;
  }
  out << ' ' << text << '\n';
  // Flush after a state machine event, because the user's code runs next and may crash the process.
  if (text.starts_with("machine ")) out.flush();
}

}  // namespace raft::sim
