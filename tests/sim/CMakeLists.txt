include(${PROJECT_SOURCE_DIR}/tests/core/model.cmake)

# The sanitizers see the simulator at work, in whole clusters.
if(NOT LIBRAFT_SANITIZE)
  raft_test(sim_disk_test
    SOURCES disk_test.cpp
    USES raft_sim raft_storage raft_protocol raft_util)
  raft_test(sim_checkers_test APART
    SOURCES checkers_lab.cpp checkers_election_test.cpp checkers_log_test.cpp
      checkers_message_test.cpp checkers_durability_test.cpp
    USES core_model)
  raft_test(sim_liveness_test
    SOURCES liveness_test.cpp
    USES raft_sim raft_replica raft_core raft_storage raft_protocol raft_util)
  raft_test(sim_outstanding_changes_test
    SOURCES outstanding_changes_test.cpp
    USES raft_sim raft_core raft_protocol raft_util)
  raft_test(sim_linearizability_test
    SOURCES linearizability_test.cpp
    USES raft_sim raft_storage raft_protocol raft_util)
  raft_test(sim_network_test APART
    SOURCES network_connections_test.cpp network_packets_test.cpp network_storm_test.cpp
    USES raft_sim raft_wire raft_protocol raft_util)
  raft_test(sim_simulation_test APART
    SOURCES script_test.cpp simulation_test.cpp
    USES raft_sim)
  raft_test(sim_stores_test
    SOURCES sandbox_test.cpp stores_test.cpp
    USES raft_sim)
  raft_test(sim_regressions_test SOURCES regressions_test.cpp USES raft_sim)
  target_compile_definitions(sim_regressions_test PRIVATE
    SEEDS_FOLDER="${CMAKE_CURRENT_SOURCE_DIR}/seeds")
  raft_test(sim_durability_test
    SOURCES scenarios_durability.cpp
    USES raft_sim raft_replica raft_core raft_storage raft_protocol raft_util)
  raft_test(sim_kv_store_test
    SOURCES kv_store_test.cpp
    USES raft_sim kvserver_store raft_rocks)

  add_executable(simulate_an_upgrade EXCLUDE_FROM_ALL
    ${PROJECT_SOURCE_DIR}/libraft/examples/simulate_an_upgrade.cpp)
  target_link_libraries(simulate_an_upgrade PRIVATE raft_sim libraft_flags)
  add_dependencies(raft_tests simulate_an_upgrade)
  raft_register(sim_upgrade_example COMMAND simulate_an_upgrade 1..30)

  raft_test(sim_command_test
    SOURCES command_test.cpp
      ${PROJECT_SOURCE_DIR}/libraft/raft-sim/apart.cpp
      ${PROJECT_SOURCE_DIR}/libraft/raft-sim/attempt.cpp
      ${PROJECT_SOURCE_DIR}/libraft/raft-sim/record.cpp
      ${PROJECT_SOURCE_DIR}/libraft/raft-sim/summary_text.cpp
    USES raft_sim)
  target_include_directories(sim_command_test PRIVATE ${PROJECT_SOURCE_DIR}/libraft)
endif()

# Whole clusters: what failed once, many seeds, and the same seeds again in this build and in those
# others whose traces must be the same.
add_dependencies(raft_tests raft-sim)
file(GLOB seeds CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/seeds/*.txt)
foreach(seed ${seeds})
  cmake_path(GET seed STEM name)
  raft_register(sim_seed_${name} COMMAND raft-sim --replay ${seed})
endforeach()
raft_register(sim_failure_report
  COMMAND ${CMAKE_COMMAND} -DBINARY=$<TARGET_FILE:raft-sim>
          -P ${CMAKE_CURRENT_SOURCE_DIR}/failure_report.cmake)

# same_traces(NAME LAST OTHER [OTHER_TREES]) compares the traces of seeds 1 to LAST.
function(same_traces name last other)
  raft_register(${name} ${ARGN}
    COMMAND ${CMAKE_COMMAND} -DLAST=${last} -DBINARY=$<TARGET_FILE:raft-sim> -DOTHER=${other}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/same_traces.cmake)
endfunction()
if(NOT LIBRAFT_SANITIZE)
  raft_register(sim_campaign COMMAND raft-sim --seeds 1..500 --jobs 2)
  same_traces(sim_same_traces_again 100 $<TARGET_FILE:raft-sim>)
  set(last 100)
  foreach(tree ${LIBRAFT_TEST_SAME_TRACES})
    cmake_path(GET tree FILENAME name)
    same_traces(sim_same_traces_in_${name} ${last} ${tree}/libraft/raft-sim/raft-sim OTHER_TREES)
    set(last 20)
  endforeach()
endif()
