include(${PROJECT_SOURCE_DIR}/tests/libraft/core/model.cmake)

# The sanitizers see the simulator at work, in whole clusters.
if(NOT LIBRAFT_SANITIZE)
  raft_test(sim_disk_test
    SOURCES disk_test.cpp
    USES raft_sim raft_storage raft_protocol raft_util)
  raft_test(sim_checkers_test
    SOURCES checkers_lab.cpp checkers_election_test.cpp checkers_log_test.cpp
      checkers_message_test.cpp checkers_durability_test.cpp
    USES core_model)
  raft_test(sim_liveness_test
    SOURCES fleet_test.cpp former_leader_test.cpp known_commands_test.cpp liveness_test.cpp
      missing_links_test.cpp
    USES raft_scenarios raft_replica raft_core raft_storage raft_protocol raft_util)
  raft_test(sim_outstanding_changes_test
    SOURCES outstanding_changes_test.cpp
    USES raft_sim raft_core raft_protocol raft_util)
  raft_test(sim_linearizability_test
    SOURCES linearizability_test.cpp
    USES raft_sim raft_storage raft_protocol raft_util)
  raft_test(sim_network_test
    SOURCES network_connections_test.cpp network_packets_test.cpp network_storm_test.cpp
    USES raft_sim raft_wire raft_protocol raft_util)
  raft_test(sim_simulation_test
    SOURCES script_test.cpp simulation_test.cpp swarm_test.cpp
    USES raft_scenarios raft_replica raft_core raft_storage raft_protocol raft_util)
  raft_test(sim_stores_test
    SOURCES sandbox_test.cpp stores_test.cpp
    USES raft_sim)
  raft_test(sim_mistakes_test
    SOURCES mistakes/mistakes_test.cpp mistakes/settings_test.cpp
    USES raft_sim)
  target_compile_definitions(sim_mistakes_test PRIVATE
    SEEDS_FILE="${CMAKE_CURRENT_SOURCE_DIR}/mistakes/seeds.txt")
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
  target_link_libraries(simulate_an_upgrade PRIVATE libraft::sim libraft_flags)
  add_dependencies(raft_tests simulate_an_upgrade)
  raft_register(sim_upgrade_example COMMAND simulate_an_upgrade 1..30)

  raft_test(sim_command_test
    SOURCES command_test.cpp
      ${PROJECT_SOURCE_DIR}/tests/simulation/raft-sim/apart.cpp
      ${PROJECT_SOURCE_DIR}/tests/simulation/raft-sim/attempt.cpp
      ${PROJECT_SOURCE_DIR}/tests/simulation/raft-sim/reach.cpp
      ${PROJECT_SOURCE_DIR}/tests/simulation/raft-sim/record.cpp
      ${PROJECT_SOURCE_DIR}/tests/simulation/raft-sim/subject.cpp
      ${PROJECT_SOURCE_DIR}/tests/simulation/raft-sim/summary_text.cpp
    USES raft_scenarios)
endif()

# Whole clusters: what failed once, many seeds, and some of them again in the builds whose traces must
# be the same.
add_dependencies(raft_tests raft-sim)
file(GLOB seeds CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/seeds/*.txt)
foreach(seed ${seeds})
  cmake_path(GET seed STEM name)
  raft_register(sim_seed_${name} QUICK COMMAND raft-sim --replay ${seed})
endforeach()
raft_register(sim_failure_report
  COMMAND ${CMAKE_COMMAND} -DBINARY=$<TARGET_FILE:raft-sim>
          -P ${CMAKE_CURRENT_SOURCE_DIR}/failure_report.cmake)

if(NOT LIBRAFT_SANITIZE)
  set(traces ${CMAKE_COMMAND} -DBINARY=$<TARGET_FILE:raft-sim>)
  set(script -P ${CMAKE_CURRENT_SOURCE_DIR}/same_traces.cmake)
  raft_register(sim_first_seeds QUICK COMMAND ${traces} ${script})
  raft_register(sim_campaign COMMAND raft-sim --seeds 101..600 --jobs 2 PROPERTIES TIMEOUT 1800)
  raft_register(sim_degraded COMMAND raft-sim --degraded --seeds 1..20 --jobs 2)
  raft_register(sim_degraded.more COMMAND raft-sim --degraded --seeds 21..300 --jobs 2
    PROPERTIES TIMEOUT 1800)
  foreach(tree ${LIBRAFT_TEST_SAME_TRACES})
    cmake_path(GET tree FILENAME name)
    raft_register(sim_same_traces_in_${name} OTHER_TREES
      COMMAND ${traces} -DOTHER=${tree}/libraft/raft-sim/raft-sim ${script}
      PROPERTIES RESOURCE_LOCK traces)
  endforeach()
endif()
