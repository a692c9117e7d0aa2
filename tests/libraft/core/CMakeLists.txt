include(${CMAKE_CURRENT_SOURCE_DIR}/model.cmake)

raft_test(core_scenarios_test QUICK SOURCES
  scenarios_clock.cpp
  scenarios_commit.cpp
  scenarios_election.cpp
  scenarios_flow.cpp
  scenarios_pre_vote.cpp
  scenarios_replication.cpp
  scenarios_thrift.cpp
  USES core_model)

raft_test(core_operations_test QUICK SOURCES
  found_by_simulation.cpp
  past_bugs.cpp
  scenarios_copies.cpp
  scenarios_durability.cpp
  scenarios_identity.cpp
  scenarios_learner.cpp
  scenarios_links.cpp
  scenarios_membership.cpp
  scenarios_read.cpp
  scenarios_refused_changes.cpp
  scenarios_snapshot.cpp
  scenarios_transfer.cpp
  scenarios_trust.cpp
  USES core_model)

raft_test(core_functions_test QUICK SOURCES
  log_test.cpp
  membership_change_test.cpp
  policy/availability_test.cpp
  policy/campaign_test.cpp
  policy/change_checks_test.cpp
  policy/contact_test.cpp
  policy/copies_test.cpp
  policy/health_test.cpp
  policy/log_clock_test.cpp
  policy/own_membership_test.cpp
  policy/pace_test.cpp
  policy/promotion_test.cpp
  policy/snapshot_attempts_test.cpp
  policy/spares_test.cpp
  policy/succession_test.cpp
  policy/trust_test.cpp
  quorum_twin.cpp
  USES core_model)

# Conversations in text files, one test each, and one that wants every kind of note reached. They
# are registered here, so that they run wherever the scenarios do.
add_executable(script_runner EXCLUDE_FROM_ALL script.cpp script_commands.cpp script_runner.cpp)
target_link_libraries(script_runner PRIVATE core_model libraft_flags)
target_compile_options(script_runner PRIVATE ${test_options})
set_target_properties(script_runner PROPERTIES UNITY_BUILD ON)
file(GLOB scripts CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/libraft/core/scripts/*.txt)
foreach(script ${scripts})
  get_filename_component(name ${script} NAME_WE)
  raft_register(script.${name} QUICK COMMAND script_runner ${script})
endforeach()
raft_register(script_coverage QUICK COMMAND script_runner --coverage ${scripts})
