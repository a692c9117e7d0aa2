#include "sim/drills/drills.hpp"

namespace raft::sim::drills {

void run_some(Drill& drill) {
  struct Choice {
    const char* name;
    void (*run)(Drill&);
  };
  static constexpr Choice choices[] = {{"writes", writes},
                                       {"streams", streams},
                                       {"reads", reads},
                                       {"a session", repeats},
                                       {"the log is followed", follows_log},
                                       {"a comparison", compares},
                                       {"changes", changes_members},
                                       {"transfers", transfers},
                                       {"the leader stops", stops_leader},
                                       {"the leader is lost", loses_leader},
                                       {"disks fill", fills_disks},
                                       {"a pause", pauses},
                                       {"a group restarts", restarts_group},
                                       {"links break", breaks_links},
                                       {"a priority rises", raises_priority},
                                       {"a node catches up", catches_up},
                                       {"strangers", meets_strangers},
                                       {"mistakes", makes_mistakes}};
  // A split lasts until a person ends it, also after the states have become equal.
  for (const GroupId group : drill.world.groups()) {
    if (drill.its_operator.sees_split(group)) return;
  }
  drill.world.jobs().are_prompt = true;
  rests(drill);
  for (const Choice& choice : choices) {
    if (!drill.chance(30) || !drill.settles()) continue;
    drill.world.happened(drill.leader(), std::string("drill: ") + choice.name);
    choice.run(drill);
  }
  if (drill.settles() && drill.chance(30)) rests(drill);
}

}  // namespace raft::sim::drills
