# The simulator as a command, and the scenarios that only it plays.
add_library(raft_scenarios STATIC EXCLUDE_FROM_ALL
  degraded/conditions.cpp degraded/degraded.cpp degraded/load.cpp
  maintenance/changes.cpp maintenance/deletions.cpp maintenance/fleet.cpp
  maintenance/lasting_faults.cpp maintenance/large_states.cpp maintenance/maintenance.cpp
  maintenance/replacements.cpp
  scenarios/absences.cpp scenarios/at_rest.cpp scenarios/contradictions.cpp scenarios/damage.cpp
  scenarios/lasting.cpp scenarios/leaders.cpp scenarios/members.cpp scenarios/mistakes.cpp
  scenarios/outsider.cpp scenarios/replacement.cpp scenarios/requests.cpp
  scenarios/scenarios.cpp scenarios/stage.cpp scenarios/starts.cpp)
set_target_properties(raft_scenarios PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
target_include_directories(raft_scenarios PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(raft_scenarios PUBLIC raft_sim PRIVATE libraft_flags)
libraft_compile_quickly(raft_scenarios)

add_executable(raft-sim
  apart.cpp
  attempt.cpp
  campaign.cpp
  main.cpp
  plan.cpp
  reach.cpp
  record.cpp
  report.cpp
  subject.cpp
  summary_text.cpp)
set_target_properties(raft-sim PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
target_compile_options(raft-sim PRIVATE ${LIBRAFT_LESS_OPTIMISED})
target_compile_definitions(raft-sim PRIVATE RAFT_SIM_VERSION="${PROJECT_VERSION}")
target_link_libraries(raft-sim PRIVATE raft_scenarios libraft_flags Boost::program_options)
