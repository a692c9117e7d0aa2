#include "replica/repair/standing.hpp"

namespace raft::replica {

bool is_copy(StateStanding standing) {
  using enum StateStanding;
  return standing == copy || standing == disputed_copy || standing == replaced;
}

bool is_disputed(StateStanding standing) {
  return standing == StateStanding::disputed || standing == StateStanding::disputed_copy;
}

bool is_split(StateStanding standing) {
  using enum StateStanding;
  return is_disputed(standing) || standing == withdrawn || standing == replaced;
}

bool is_out_of_service(StateStanding standing) {
  return standing == StateStanding::withdrawn || standing == StateStanding::outvoted;
}

StateStanding next(StateStanding standing, StandingEvent event) {
  using enum StateStanding;
  // A `withdrawn` or `outvoted` state ignores all events until a peer's snapshot replaces it. Such
  // a state takes no part in comparisons between the replicas.
  if (is_out_of_service(standing) && event != StandingEvent::restored) return standing;
  switch (event) {
    case StandingEvent::transfer_begun:
      if (is_copy(standing)) return standing;
      return is_split(standing) ? disputed_copy : copy;
    case StandingEvent::restored:
      if (is_split(standing)) return replaced;
      return standing == outvoted ? copy : standing;
    case StandingEvent::split:
      if (is_split(standing)) return standing;
      return is_copy(standing) ? disputed_copy : disputed;
    case StandingEvent::settled:
      return is_copy(standing) ? copy : confirmed;
    case StandingEvent::confirmed:
      return confirmed;
    case StandingEvent::trusted:
      return trusted;
    case StandingEvent::taken_out:
      return is_split(standing) ? withdrawn : outvoted;
  }
  return standing;
}

StateStanding standing_of(const Marks& marks) {
  using enum StateStanding;
  using storage::StateMark;
  const bool is_in_split = marks.contains(StateMark::split);
  if (marks.contains(StateMark::differs)) return is_in_split ? withdrawn : outvoted;
  if (is_in_split && marks.contains(StateMark::replaced)) return replaced;
  if (marks.contains(StateMark::copy)) return is_in_split ? disputed_copy : copy;
  return is_in_split ? disputed : confirmed;
}

std::vector<MarkChange> mark_changes(StateStanding from, StateStanding to) {
  using storage::StateMark;
  std::vector<MarkChange> changes;
  if (is_out_of_service(to)) return changes;
  // When the replicas' states begin to disagree, remove any StateMark::replaced file left over from
  // an earlier disagreement. It would wrongly say that a peer's snapshot has already replaced the
  // state that is now disputed.
  if (is_split(to) && !is_split(from)) changes.push_back({StateMark::replaced, false});
  if (is_split(from) != is_split(to)) changes.push_back({StateMark::split, is_split(to)});
  const bool is_replaced = to == StateStanding::replaced;
  if ((from == StateStanding::replaced || is_out_of_service(from)) != is_replaced) {
    changes.push_back({StateMark::replaced, is_replaced});
  }
  if (is_copy(from) && !is_copy(to)) changes.push_back({StateMark::copy, false});
  return changes;
}

}  // namespace raft::replica
