// The standing of a state after every sequence of events, and after a crash between any two marks.
#include "replica/repair/standing.hpp"

#include <catch2/catch.hpp>
#include <set>
#include <utility>
#include <vector>

namespace raft::replica::standing_cases {

using storage::StateMark;

constexpr StandingEvent events[] = {StandingEvent::transfer_begun, StandingEvent::restored,
                                    StandingEvent::split,          StandingEvent::settled,
                                    StandingEvent::confirmed,      StandingEvent::trusted,
                                    StandingEvent::taken_out};

/// All that an event writes, also by the transfer and by the steps of healing.
std::vector<MarkChange> writes_of(StateStanding from, StandingEvent event) {
  std::vector<MarkChange> writes;
  if (event == StandingEvent::transfer_begun) writes = {{StateMark::copy, true}};
  if (event == StandingEvent::taken_out) writes = {{StateMark::differs, true}};
  if (event == StandingEvent::restored && is_out_of_service(from)) {
    writes = {{StateMark::replaced, true}, {StateMark::differs, false}};
  }
  for (const MarkChange change : mark_changes(from, next(from, event))) writes.push_back(change);
  return writes;
}

/// A start knows nothing of trust.
StateStanding after_restart(StateStanding standing) {
  return standing == StateStanding::trusted ? StateStanding::confirmed : standing;
}

using Situation = std::pair<StateStanding, Marks>;

/// Checks one event, and adds where it leads, with or without a crash.
void follow(const Situation& situation, StandingEvent event, std::vector<Situation>& open) {
  const StateStanding from = situation.first;
  const StateStanding to = next(from, event);
  Marks marks = situation.second;
  CAPTURE(from, event, marks);
  for (const MarkChange change : writes_of(from, event)) {
    if (change.is_set) {
      marks.insert(change.mark);
    } else {
      marks.erase(change.mark);
    }
    const StateStanding found = standing_of(marks);
    CAPTURE(found);
    for (const auto holds : {is_copy, is_split, is_disputed, is_out_of_service}) {
      CHECK((holds(found) == holds(from) || holds(found) == holds(to)));
    }
    open.emplace_back(found, marks);
  }
  CHECK(standing_of(marks) == after_restart(to));
  open.emplace_back(to, marks);
}

// Catches a copy that counts as a witness, a dispute that is forgotten, a replaced state that is
// kept in place of the disputed one, and a wrong state that serves again.
TEST_CASE("a crash between two marks leaves a standing from before or after", "[standing]") {
  std::set<Situation> seen;
  std::set<StateStanding> reached;
  for (std::vector<Situation> open(1); !open.empty();) {
    const Situation situation = open.back();
    open.pop_back();
    if (!seen.insert(situation).second) continue;
    reached.insert(situation.first);
    for (const StandingEvent event : events) {
      const bool has_file = situation.second.contains(StateMark::copy);
      if (event != StandingEvent::restored || has_file) follow(situation, event, open);
    }
  }
  CHECK(reached.size() == static_cast<std::size_t>(StateStanding::outvoted) + 1);
}

TEST_CASE("only a comparison ends a doubt, and only a restore ends an outage", "[standing]") {
  const auto from = static_cast<StateStanding>(GENERATE(range(0, 8)));
  for (const StandingEvent event : events) {
    CAPTURE(from, event);
    const StateStanding to = next(from, event);
    const bool confirms = event == StandingEvent::confirmed || event == StandingEvent::trusted;
    if (is_out_of_service(from)) CHECK(is_out_of_service(to) == (event != StandingEvent::restored));
    if (is_copy(from) && !is_copy(to)) CHECK((confirms || is_out_of_service(to)));
    if (is_split(from) && !is_split(to)) CHECK((confirms || event == StandingEvent::settled));
    if (event == StandingEvent::restored) CHECK_FALSE(is_disputed(to));
  }
}

}  // namespace raft::replica::standing_cases
