# The tests that only the build for arm64 has. tests/run --arm64 runs them.
set(LIBRAFT_TEST_NATIVE "" CACHE PATH "The native build tree, with which an emulated one is compared")
if(NOT LIBRAFT_TEST_NATIVE)
  return()
endif()
find_program(python python3 REQUIRED)

foreach(store memory rocksdb)
  raft_register(arm64.mixed.${store} QUICK
    COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/mixed.py
      ${LIBRAFT_TEST_NATIVE}/kvserver/kvserver $<TARGET_FILE:kvserver> ${store})
endforeach()

# The quick tier's process tests that preload no shim.
foreach(kind crash healing membership retry session stop token watch)
  raft_register(arm64.system.${kind} QUICK
    COMMAND env SERVER_UNDER_TEST=$<TARGET_FILE:kvserver> SERVER_PATIENCE=40
      ${LIBRAFT_TEST_NATIVE}/tests/kvserver/system/system_test "[${kind}]")
endforeach()

raft_register(arm64.same_traces QUICK
  COMMAND ${CMAKE_COMMAND} -DBINARY=${LIBRAFT_TEST_NATIVE}/libraft/raft-sim/raft-sim
    -DOTHER=$<TARGET_FILE:raft-sim> -DCOMPARED=20 -P ${PROJECT_SOURCE_DIR}/tests/simulation/sim/same_traces.cmake)

# The README's second program uses the state machine of its first.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/README.md)
file(READ ${PROJECT_SOURCE_DIR}/README.md readme)
string(REGEX MATCH "```cpp\n([^`]*)(int main[^`]*)```.*```cpp\n([^`]*)```" blocks "${readme}")
set(partition "${CMAKE_MATCH_1}${CMAKE_MATCH_3}")
string(REPLACE ":7101" ":0" counter "${CMAKE_MATCH_1}${CMAKE_MATCH_2}")  # A free port.
foreach(name counter partition)
  file(CONFIGURE OUTPUT ${name}.cxx CONTENT "@${name}@" @ONLY)
  add_executable(readme_${name} EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/${name}.cxx)
  target_compile_options(readme_${name} PRIVATE -O0)
endforeach()
target_link_libraries(readme_counter PRIVATE libraft::raft)
target_link_libraries(readme_partition PRIVATE libraft::sim libraft::raft)
raft_register(arm64.readme.counter QUICK
  COMMAND sh -c [[rm -rf node-1 && test "$("$0") $("$0")" = "1 2"]] $<TARGET_FILE:readme_counter>)
raft_register(arm64.readme.partition QUICK COMMAND readme_partition)
