# Each folder one or two levels below this one has tests of its own, and calls raft_test for them.

set(LIBRAFT_TEST_FOLDERS "" CACHE STRING "Only these folders, such as libraft/core; empty: all")
set(LIBRAFT_TEST_ALSO "" CACHE STRING "Other build trees, whose tests ctest runs together with ours")
set(LIBRAFT_TEST_SERVERS "" CACHE STRING
    "Other build trees, with whose servers the process tests run too")
set(LIBRAFT_TEST_SAME_TRACES "" CACHE STRING
    "Other build trees, whose simulator must do the same as ours")

# The tests of a sanitizer's build say so in their names, so that one run can show all.
if(LIBRAFT_SANITIZE MATCHES address)
  set(test_prefix asan.)
elseif(LIBRAFT_SANITIZE MATCHES thread)
  set(test_prefix tsan.)
endif()

# How the tests themselves are compiled: quickly. What they test is optimised and checked for
# undefined behaviour; to do the same with every assertion of a test takes longer than to run it.
set(test_options -O0 -U_FORTIFY_SOURCE -DCATCH_CONFIG_FAST_COMPILE)
# To be linked after libraft_flags, since the later option counts.
add_library(test_flags INTERFACE)
target_compile_options(test_flags INTERFACE ${test_options} -fno-stack-protector)
if(LIBRAFT_SANITIZE MATCHES undefined)
  target_compile_options(test_flags INTERFACE -fno-sanitize=undefined)
endif()

include(${CMAKE_CURRENT_SOURCE_DIR}/support/link_order.cmake)
include(${CMAKE_CURRENT_SOURCE_DIR}/support/emulation.cmake)

# Catch's main is compiled once, and so is its header, which takes longer to read than most tests.
add_library(catch_main STATIC support/catch_main.cpp support/catch_header.cpp)
target_include_directories(catch_main PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(catch_main PRIVATE libraft_flags test_flags)
if(Catch2_VERSION VERSION_GREATER_EQUAL 3)  # It has its main in a library, and no catch.hpp.
  target_link_libraries(catch_main PUBLIC Catch2::Catch2WithMain)
  target_include_directories(catch_main PUBLIC support/catch3)
else()
  target_link_libraries(catch_main PUBLIC Catch2::Catch2)
endif()
# Executables are compiled with -fPIE, libraries with -fPIC; a precompiled header serves only one.
set_target_properties(catch_main PROPERTIES POSITION_INDEPENDENT_CODE OFF)
target_precompile_headers(catch_main PRIVATE <catch2/catch.hpp>)
set_source_files_properties(support/catch_main.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
if(LIBRAFT_SANITIZE)  # Catch itself is not checked, but would be the slowest file of all.
  set_source_files_properties(support/catch_main.cpp PROPERTIES COMPILE_OPTIONS -fno-sanitize=all)
endif()

# A test is in the quick tier if it says QUICK, and else in the long one: see
# docs/internals/testing.md. These targets build what ctest runs and nothing else: for all tests,
# for those of CI, and for the quick ones.
add_custom_target(raft_release_tests)
add_custom_target(raft_tests)
add_custom_target(raft_quick_tests)
add_dependencies(raft_release_tests raft_tests)
add_dependencies(raft_tests raft_quick_tests)

# raft_test_program(NAME SOURCES ... USES ...) makes a test program, without registering it. The
# compiler reads all its files at once, since their headers take longer than they do.
function(raft_test_program name)
  cmake_parse_arguments(TEST "" "" "SOURCES;USES" ${ARGN})
  add_executable(${name} ${TEST_SOURCES})
  set_target_properties(${name} PROPERTIES
    UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0 POSITION_INDEPENDENT_CODE OFF)
  target_link_libraries(${name} PRIVATE ${TEST_USES} catch_main libraft_flags test_flags)
  target_precompile_headers(${name} REUSE_FROM catch_main)
endfunction()

# CI tests what users get. The tests with these names get the label `release`, and CI leaves them out.
set(release_tests
  # They test the tests.
  "^(mutants_are_noticed|ledger_planted_bugs)$"
  # They repeat a test with more seeds or cases.
  "^(sim_campaign|sim_degraded[.]more|sim_durability_test|ledger_simulation)$"
  "^(clients[.]outages|scarcity[.]all|control[.]advice[.]all|compat[.]converts[.]crash)$"
  # They repeat a test with another tool.
  "^(exhaustive_test|lint[.]analyser)$"
  "_same_traces_in_"
  "^tsan[.]system[.](crash|membership|session|retry|watch|stop|raft-port|token)$"
  "^tsan[.](test_cluster_test|shards_example|storage_memory_map_test[.]one_thread)"
  # They belong to another whole build, or need a registry or a large store.
  "^(package[.](parent|training)|clients[.]npm|promises[.]damage[.]large)$")
# So do these folders under AddressSanitizer. Their code parses no outside bytes and holds no socket.
if(LIBRAFT_SANITIZE MATCHES address)
  set(release_folders core replica sim test_cluster)
endif()

# raft_register(NAME [QUICK] [OTHER_TREES] COMMAND ... [PROPERTIES ...]) tells ctest to run a command
# as a test, and has its tier build the targets that the command names. OTHER_TREES: it uses what
# another tree has built. The tests of the sanitizers' trees get the same label, and are never quick.
function(raft_register name)
  cmake_parse_arguments(TEST "QUICK;OTHER_TREES" "" "COMMAND;PROPERTIES" ${ARGN})
  set(label long)
  set(tier raft_tests)
  set(in_ci ${test_prefix}${name})
  foreach(pattern ${release_tests})  # One by one, since a regex may have only nine groups.
    list(FILTER in_ci EXCLUDE REGEX "${pattern}")
  endforeach()
  cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME folder)
  if(in_ci STREQUAL "" OR folder IN_LIST release_folders)
    set(label release)
    set(tier raft_release_tests)
  elseif(TEST_OTHER_TREES OR LIBRAFT_SANITIZE)
    set(label other-trees)
  elseif(TEST_QUICK)
    set(label quick)
    set(tier raft_quick_tests)
  endif()
  foreach(word ${TEST_COMMAND})
    string(REGEX REPLACE ".*\\$<TARGET_FILE:([^>]+)>.*" "\\1" word "${word}")
    if(TARGET "${word}")
      add_dependencies(${tier} ${word})
    endif()
  endforeach()
  # Only a test that hangs may reach the limit: on a busy machine some take minutes.
  set(seconds 900)
  if(TEST_PROPERTIES MATCHES "TIMEOUT;([0-9]+)")
    set(seconds ${CMAKE_MATCH_1})
  endif()
  list(POP_FRONT TEST_COMMAND program)
  if(TARGET "${program}")
    set(program $<TARGET_FILE:${program}>)
  endif()
  list(PREPEND TEST_COMMAND ${program})
  emulate_programs(TEST_COMMAND)
  if(CMAKE_CROSSCOMPILING_EMULATOR)
    math(EXPR seconds "4 * ${seconds}")
  endif()
  set(support ${PROJECT_SOURCE_DIR}/tests/support)
  add_test(NAME ${test_prefix}${name} COMMAND ${support}/run_test ${seconds} ${TEST_COMMAND})
  # ctest's own limit comes later, because it kills the test without a report.
  math(EXPR seconds "${seconds} + 30")
  # Catch2 ends with 0 when a name or tag matches no test.
  set_tests_properties(${test_prefix}${name} PROPERTIES LABELS ${label}
    SKIP_RETURN_CODE 77 FAIL_REGULAR_EXPRESSION "No tests ran;No test cases matched"
    ENVIRONMENT "UBSAN_OPTIONS=print_stacktrace=1;TSAN_OPTIONS=halt_on_error=1 suppressions='${support}/tsan.supp'"
    ${TEST_PROPERTIES} TIMEOUT ${seconds})
endfunction()

# raft_test(NAME [QUICK] SOURCES ... USES ...) makes a test program and registers it with ctest.
function(raft_test name)
  cmake_parse_arguments(TEST "QUICK" "" "" ${ARGN})
  raft_test_program(${name} ${TEST_UNPARSED_ARGUMENTS})
  list(FILTER ARGN INCLUDE REGEX "^QUICK$")
  raft_register(${name} ${ARGN} COMMAND ${name})
endfunction()

set(last_release 5a9398a)  # LAST of release/compat/releases.py.

set(folders ${LIBRAFT_TEST_FOLDERS})
if(NOT folders)
  file(GLOB folders RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS
    */CMakeLists.txt */*/CMakeLists.txt)
  list(TRANSFORM folders REPLACE "/CMakeLists.txt$" "")
  list(SORT folders)
  list(REMOVE_ITEM folders simulation/raft-sim)  # The top of the project adds it.
endif()
foreach(folder ${folders})
  add_subdirectory(${folder})
endforeach()

# One ctest run, and one summary, over all trees.
foreach(tree ${LIBRAFT_TEST_ALSO})
  string(MAKE_C_IDENTIFIER ${tree} file)
  set(file ${CMAKE_CURRENT_BINARY_DIR}/also_${file}.cmake)
  file(WRITE ${file} "subdirs(\"${tree}\")\n")
  set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${file})
endforeach()
