# Builds the frozen examples. One that equals an example of today is a copy of that one's program.

# libraries_of(RESULT LIBRARY...): the sorted libraries without aliases and without our flags.
function(libraries_of result)
  list(FILTER ARGN EXCLUDE REGEX "^(libraft_flags|test_flags|::@.*)$")
  set(libraries "")
  foreach(library ${ARGN})
    get_target_property(aliased ${library} ALIASED_TARGET)
    if(aliased)
      set(library ${aliased})
    endif()
    list(APPEND libraries ${library})
  endforeach()
  list(SORT libraries)
  set(${result} "${libraries}" PARENT_SCOPE)
endfunction()

# equals_target(RESULT TARGET SOURCE HEADERS USES): whether TARGET has that source's code and links
# the same libraries. An edit of the compared files makes CMake decide again.
function(equals_target result target source headers uses)
  set(${result} FALSE PARENT_SCOPE)
  if(NOT TARGET "${target}")
    return()
  endif()
  get_target_property(folder ${target} SOURCE_DIR)
  get_target_property(sources ${target} SOURCES)
  get_target_property(its_libraries ${target} LINK_LIBRARIES)
  libraries_of(its_libraries ${its_libraries})
  libraries_of(libraries ${uses})
  list(LENGTH sources count)
  if(NOT count EQUAL 1 OR NOT libraries STREQUAL its_libraries)
    return()
  endif()
  cmake_path(ABSOLUTE_PATH sources BASE_DIRECTORY ${folder})
  execute_process(COMMAND ${python} -B same_code.py ${source} ${sources} ${headers}
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR} RESULT_VARIABLE code
    OUTPUT_VARIABLE files OUTPUT_STRIP_TRAILING_WHITESPACE)
  string(REPLACE "\n" ";" files "${files}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS same_code.py ${files})
  if(code EQUAL 0)
    set(${result} TRUE PARENT_SCOPE)
  endif()
endfunction()

# frozen_example(NAME SOURCE [LIBRARY] [TODAY TARGET] [HEADERS FOLDER...] USES LIBRARY...) makes the
# program NAME in this folder, or a library. TARGET builds today's version of SOURCE.
function(frozen_example name source)
  cmake_parse_arguments(ARG "LIBRARY" "TODAY" "HEADERS;USES" ${ARGN})
  equals_target(is_equal "${ARG_TODAY}" ${source} "${ARG_HEADERS}" "${ARG_USES}")
  if(is_equal AND ARG_LIBRARY)
    add_library(${name} ALIAS ${ARG_TODAY})
  elseif(is_equal)
    add_custom_command(OUTPUT ${name} DEPENDS ${ARG_TODAY}
      COMMAND ${CMAKE_COMMAND} -E copy $<TARGET_FILE:${ARG_TODAY}> ${name} VERBATIM)
    add_custom_target(copy_of_${name} DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/${name})
    add_dependencies(compat_programs copy_of_${name})
  elseif(ARG_LIBRARY)
    add_library(${name} STATIC EXCLUDE_FROM_ALL ${source})
    target_link_libraries(${name} PRIVATE ${ARG_USES} libraft_flags test_flags)
    target_include_directories(${name} PRIVATE ${ARG_HEADERS})
  else()
    compat_program(${name} ${source} ${ARG_USES})
    target_include_directories(${name} PRIVATE ${ARG_HEADERS})
  endif()
endfunction()

frozen_example(aa8bf2e_counter examples/aa8bf2e/counter.cpp USES libraft::raft)
frozen_example(aa8bf2e_readme examples/aa8bf2e/readme.cpp USES libraft::raft)
frozen_example(aa8bf2e_simulate_my_machine examples/aa8bf2e/simulate_my_machine.cpp
  USES libraft::sim)

frozen_example(c412ef1_counter examples/c412ef1/counter.cpp USES libraft::raft)
frozen_example(c412ef1_readme examples/c412ef1/readme.cpp USES libraft::raft)
frozen_example(c412ef1_simulate_my_machine examples/c412ef1/simulate_my_machine.cpp
  USES libraft::sim)
frozen_example(c412ef1_three_nodes examples/c412ef1/three_nodes.cpp
  TODAY three_nodes USES libraft::raft)

frozen_example(b8cf9d4_readme examples/b8cf9d4/readme.cpp USES libraft::raft)
frozen_example(b8cf9d4_rocksdb_node examples/b8cf9d4/rocksdb_node.cpp USES libraft::raft)
frozen_example(b8cf9d4_shards examples/b8cf9d4/shards.cpp TODAY shards USES libraft::raft)
frozen_example(b8cf9d4_simulate_an_upgrade examples/b8cf9d4/simulate_an_upgrade.cpp
  TODAY simulate_an_upgrade USES libraft::sim)
frozen_example(b8cf9d4_simulate_rocksdb examples/b8cf9d4/simulate_rocksdb.cpp
  USES libraft::sim libraft::rocksdb)

frozen_example(9ee54bd_change_feed examples/9ee54bd/change_feed.cpp USES libraft::raft)
frozen_example(9ee54bd_simulate_rocksdb examples/9ee54bd/simulate_rocksdb.cpp
  USES libraft::sim libraft::rocksdb)

frozen_example(8814f5e_change_feed examples/8814f5e/change_feed.cpp
  TODAY change_feed USES libraft::raft)
frozen_example(8814f5e_drive_the_core examples/8814f5e/drive_the_core.cpp USES libraft::core)
frozen_example(8814f5e_tutorial_main examples/8814f5e/tutorial/main.cpp USES libraft::raft)
frozen_example(8814f5e_tutorial_simulate examples/8814f5e/tutorial/simulate.cpp USES libraft::sim)

frozen_example(c03c8b7_json examples/c03c8b7/ledger/json.cpp
  LIBRARY TODAY ledger_json USES Boost::headers)
frozen_example(c03c8b7_ledger examples/c03c8b7/ledger/main.cpp USES c03c8b7_json libraft::raft)
# Only a release builds today's program, with an optimisation that CI would pay for.
frozen_example(c03c8b7_simulate_ledger examples/c03c8b7/ledger/simulate.cpp
  USES c03c8b7_json libraft::sim)

frozen_example(8d9fa19_drive_the_core examples/8d9fa19/drive_the_core.cpp
  TODAY drive_the_core USES libraft::core)
frozen_example(8d9fa19_readme examples/8d9fa19/readme.cpp USES libraft::sim)
frozen_example(8d9fa19_partition examples/8d9fa19/tutorial/partition.cpp
  HEADERS examples/8814f5e/tutorial USES libraft::sim)
frozen_example(8d9fa19_test_ledger examples/8d9fa19/ledger/test.cpp
  HEADERS examples/c03c8b7/ledger USES c03c8b7_json libraft::sim)

frozen_example(c28e5aa_readme examples/c28e5aa/readme.cpp USES libraft::sim)
frozen_example(c28e5aa_partition examples/c28e5aa/tutorial/partition.cpp USES libraft::sim)
frozen_example(c28e5aa_test_ledger examples/c28e5aa/ledger/test.cpp TODAY test_ledger
  HEADERS examples/8d9fa19/ledger examples/c03c8b7/ledger USES c03c8b7_json libraft::sim)
find_package(GTest CONFIG QUIET)
if(GTest_FOUND)  # Otherwise tests/test_cluster reports a skipped test.
  frozen_example(c28e5aa_with_googletest examples/c28e5aa/frameworks/with_googletest.cpp
    TODAY with_googletest USES libraft::sim GTest::gtest_main)
  raft_register(compat.googletest.c28e5aa
    COMMAND ${CMAKE_CURRENT_BINARY_DIR}/c28e5aa_with_googletest)
endif()

frozen_example(42ea69a_ledger examples/42ea69a/ledger/main.cpp TODAY ledger
  HEADERS examples/8d9fa19/ledger examples/c03c8b7/ledger USES c03c8b7_json libraft::raft)
frozen_example(42ea69a_replication examples/42ea69a/existing_server/replication.cpp LIBRARY
  TODAY replication USES libraft::raft)
frozen_example(42ea69a_counters examples/42ea69a/existing_server/main.cpp
  TODAY counters USES 42ea69a_replication)
frozen_example(42ea69a_test_counters examples/42ea69a/existing_server/test.cpp
  TODAY test_counters USES libraft::sim)

frozen_example(9a52b7e_change_feed examples/9a52b7e/change_feed.cpp
  TODAY change_feed USES libraft::raft)
frozen_example(9a52b7e_rocksdb_node examples/9a52b7e/rocksdb_node.cpp
  TODAY rocksdb_node USES libraft::raft)
frozen_example(9a52b7e_shards examples/9a52b7e/shards.cpp
  TODAY shards USES libraft::raft)
frozen_example(9a52b7e_tutorial_main examples/9a52b7e/tutorial/main.cpp
  HEADERS examples/c28e5aa/tutorial USES libraft::raft)
frozen_example(9a52b7e_ledger examples/9a52b7e/ledger/main.cpp
  HEADERS examples/42ea69a/ledger examples/8d9fa19/ledger examples/c03c8b7/ledger
  USES c03c8b7_json libraft::raft)
frozen_example(9a52b7e_replication examples/9a52b7e/existing_server/replication.cpp LIBRARY
  TODAY replication USES libraft::raft)
frozen_example(9a52b7e_counters examples/9a52b7e/existing_server/main.cpp
  TODAY counters USES 9a52b7e_replication)
frozen_example(9a52b7e_test_counters examples/9a52b7e/existing_server/test.cpp
  TODAY test_counters USES libraft::sim)

frozen_example(9ecf749_ledger examples/9ecf749/ledger/main.cpp TODAY ledger
  HEADERS examples/42ea69a/ledger examples/8d9fa19/ledger examples/c03c8b7/ledger
  USES c03c8b7_json libraft::raft)
frozen_example(9ecf749_map_node examples/9ecf749/map_node.cpp TODAY map_node USES libraft::raft)
frozen_example(9ecf749_simulate_map examples/9ecf749/simulate_map.cpp
  TODAY simulate_map USES libraft::sim libraft::raft)

frozen_example(78ad507_shards examples/78ad507/shards.cpp TODAY shards USES libraft::raft)
