#include "replica/repair/survivor.hpp"

#include "replica/lifecycle/first_state.hpp"

namespace raft::replica {

Survivor judge_survivor(const Marks& marks, const storage::SnapshotFiles& files) {
  using storage::StateMark;
  Survivor survivor;
  survivor.is_unused = lifecycle::check_not_retired(marks, files);
  const auto out_of_service = [&](const std::string& why) {
    return Error{Errc::corrupt,
                 why + " (" + files.path_of(StateMark::differs) +
                     "): let it heal, or recover from another survivor",
                 Cause::state_differs};
  };
  switch (standing_of(marks)) {
    case StateStanding::confirmed:
    case StateStanding::trusted:
      break;
    case StateStanding::copy:
      survivor.doubt = "its state is a copy of another member's, which no comparison has confirmed";
      break;
    case StateStanding::disputed:
      survivor.doubt = "its state differs from another member's, and it is open which is right";
      break;
    case StateStanding::disputed_copy:
    case StateStanding::replaced:
      survivor.doubt = "the members' states differ, and its own is only a copy of one of them";
      break;
    case StateStanding::withdrawn:
      survivor.is_usable = out_of_service("this replica's state was set aside during a split");
      break;
    case StateStanding::outvoted:
      survivor.is_usable = out_of_service("a comparison has found this replica's state wrong");
      break;
  }
  return survivor;
}

}  // namespace raft::replica
