// The sentences that operators read for the core's reasons.
#include <algorithm>
#include <string>

#include "core/describe.hpp"
#include "protocol/phrases.hpp"

namespace raft::core {
namespace {

const char* words_for(Obstacle obstacle) {
  switch (obstacle) {
    case Obstacle::no_member:
      return "is no member yet";
    case Obstacle::down:
      return "is down";
    case Obstacle::catching_up:
      return "is catching up";
    case Obstacle::unacknowledged:
      return "has acknowledged no entry yet";
    case Obstacle::healing:
      return "is healing";
    case Obstacle::needs_snapshot:
      return "needs a snapshot";
    case Obstacle::restoring:
      return phrase::is_restoring;
    case Obstacle::stalled:
      return "has not acknowledged an append for an election timeout";
    case Obstacle::short_of_space:
      return "is short of disk space";
    case Obstacle::declines:
      return "is stopping or reaches no majority of the present voters";
    case Obstacle::links_unknown:
      break;
  }
  return "has not reported its links yet";
}

template <class Items, class TextOf>
std::string joined(const Items& items, const char* separator, TextOf text_of) {
  std::string text;
  for (const auto& item : items) text += (text.empty() ? "" : separator) + text_of(item);
  return text;
}

}  // namespace

std::string describe(const ChangeWait& wait) {
  if (wait.leader) {
    return "node " + to_string(wait.leader) + " keeps its vote until one of the new voters (" +
           joined(wait.successors, ", ", [](NodeId id) { return to_string(id); }) +
           ") reaches a majority of both the old and the new voters";
  }
  return joined(wait.learners, "; ", [](NodeId id) {
    return "node " + to_string(id) + " stays a learner until it reaches a majority of the voters";
  });
}

Error change_under_way(const ChangeWait& wait) {
  return {Errc::conflict,
          "another membership change is under way" + (wait.leader ? ": " + describe(wait) : "")};
}

Error refusal_for(const Objection& objection) {
  using Kind = Objection::Kind;
  const Objection::Nodes& nodes = objection.nodes;
  const std::string ids = joined(nodes, ", ", [](const auto& one) { return to_string(one.first); });
  const std::string obstacles = joined(nodes, ", ", [](const auto& one) {
    return "node " + to_string(one.first) + " " + words_for(one.second);
  });
  const auto restores = [](const auto& one) { return one.second == Obstacle::restoring; };
  const Cause cause = std::ranges::any_of(nodes, restores) ? Cause::member_restoring : Cause::none;
  const std::string target = "node " + to_string(objection.target);
  switch (objection.kind) {
    case Kind::too_early:
      return {Errc::busy, "the new leader has not heard from node " + ids + " yet"};
    case Kind::catching_up:
      return {Errc::conflict, "still catching up: node " + ids + "; try again in a moment"};
    case Kind::no_majority:
      return {Errc::invalid_argument,
              "no majority of the new voters is up" +
                  (nodes.empty() ? "; add them as learners first" : ": " + obstacles)};
    case Kind::no_writing_majority:
      return {Errc::conflict, "no majority of the new voters could write: " + obstacles};
    case Kind::no_sound_member:
      return {Errc::conflict, "no member with a sound state would remain: " + obstacles, cause};
    case Kind::no_sound_voter:
      return {Errc::conflict, "no voter with a sound state would remain: " + obstacles, cause};
    case Kind::no_successor:
      return {Errc::conflict, phrase::no_successor + (": " + obstacles), Cause::no_successor};
    case Kind::target_silent:
      return {Errc::timed_out, target + " does not answer"};
    case Kind::target_stateless:
      return {Errc::conflict, target + " cannot serve until its state is restored"};
    case Kind::target_declines:
      return {Errc::conflict, target + " is stopping, or reaches no majority"};
    case Kind::target_slow:
      break;
  }
  return {Errc::conflict, target + " is much slower than the leader"};
}

}  // namespace raft::core
