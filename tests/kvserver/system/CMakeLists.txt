# Tests with real processes: they need the server.
if(NOT TARGET kvserver)
  message(STATUS "no process tests: the key-value server is not built")
  return()
endif()

raft_test_program(system_test
  SOURCES
    beginning_test.cpp
    binaries.cpp
    browser.cpp
    clients_test.cpp
    cluster.cpp
    crash_test.cpp
    dashboard_test.cpp
    demo_test.cpp
    disk_full_test.cpp
    document.cpp
    documents_test.cpp
    former_cluster_test.cpp
    healing_test.cpp
    http_client.cpp
    members_test.cpp
    membership_test.cpp
    moving_test.cpp
    offline_test.cpp
    pipeline_test.cpp
    ports.cpp
    power_cut_test.cpp
    probe_test.cpp
    process.cpp
    raft_port_test.cpp
    repetition_test.cpp
    replace_test.cpp
    retry_test.cpp
    session_test.cpp
    snapshot_crash_test.cpp
    space_test.cpp
    start_test.cpp
    stop_test.cpp
    store_test.cpp
    sync_test.cpp
    three_nodes_test.cpp
    tls_test.cpp
    token_test.cpp
    watch_test.cpp
    write_load.cpp
    ${PROJECT_SOURCE_DIR}/tests/support/certificates.cpp
    ${PROJECT_SOURCE_DIR}/tests/support/tls_peer.cpp
  USES Boost::headers OpenSSL::SSL Threads::Threads raft_util_headers)
add_dependencies(system_test kvserver)
add_dependencies(raft_tests raft-sim kvctl libraft_sim)  # The documents run and pack them.

add_executable(three_nodes EXCLUDE_FROM_ALL three_nodes.cpp)
target_link_libraries(three_nodes PRIVATE libraft::raft libraft_flags)
target_compile_options(three_nodes PRIVATE ${test_options})
add_dependencies(raft_tests three_nodes)

# The client in C++, with the example of docs/server/clients.md as it stands there.
set(document ${PROJECT_SOURCE_DIR}/docs/server/clients.md)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${document})
file(READ ${document} text)
string(REGEX MATCHALL "```cpp\n[^`]*" blocks "${text}")
string(REPLACE "```cpp\n" "" blocks "${blocks}")
file(CONFIGURE OUTPUT clients.hpp CONTENT "${blocks}" @ONLY)
add_executable(clients_client EXCLUDE_FROM_ALL clients/client.cpp)
target_include_directories(clients_client PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(clients_client PRIVATE kvserver::client libraft_flags)
target_compile_options(clients_client PRIVATE ${test_options})
add_dependencies(raft_tests clients_client)

# The shims are loaded into whatever the server is, so they are compiled without sanitizers.
add_library(slow_sync_shim MODULE EXCLUDE_FROM_ALL slow_sync_shim.cpp)
add_library(power_cut_shim MODULE EXCLUDE_FROM_ALL power_cut_shim.cpp)
foreach(shim slow_sync_shim power_cut_shim)
  target_link_libraries(${shim} PRIVATE ${CMAKE_DL_LIBS})
  add_dependencies(system_test ${shim})
endforeach()

set_source_files_properties(binaries.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON COMPILE_DEFINITIONS
  "CLIENT=\"$<TARGET_FILE:clients_client>\";THREE_NODES=\"$<TARGET_FILE:three_nodes>\";SYNC_SHIM_LIBRARY=\"$<TARGET_FILE:slow_sync_shim>:$<TARGET_FILE:power_cut_shim>\";REPOSITORY=\"${PROJECT_SOURCE_DIR}\"")
set_source_files_properties(http_client.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON
  SKIP_UNITY_BUILD_INCLUSION ON)

# Each kind is a test of its own for ctest. They begin before all others, for they take longest, and
# are listed in that order.
function(register_kind prefix kind server patience)
  set(seconds 900)
  if(kind STREQUAL documents)
    set(seconds 1800)
  endif()
  raft_register(${prefix}system.${kind} ${ARGN} COMMAND system_test "[${kind}]"
    PROPERTIES COST 1 TIMEOUT ${seconds})
  set_property(TEST ${test_prefix}${prefix}system.${kind} PROPERTY ENVIRONMENT_MODIFICATION
    SERVER_UNDER_TEST=set:${server} SERVER_PATIENCE=set:${patience} SIMULATOR=set:$<TARGET_FILE:raft-sim>
    BUILD_TREE=set:${PROJECT_BINARY_DIR})
  # By default a small machine has no I/O threads, and ThreadSanitizer would not see them.
  if(prefix MATCHES tsan OR LIBRAFT_SANITIZE MATCHES thread)
    set_property(TEST ${test_prefix}${prefix}system.${kind} APPEND PROPERTY ENVIRONMENT_MODIFICATION
      SERVER_IO_THREADS=set:2)
  endif()
endfunction()

set(kinds crash membership session retry watch stop raft-port tls token)
foreach(tree ${LIBRAFT_TEST_SERVERS})
  cmake_path(GET tree FILENAME name)
  foreach(kind ${kinds})
    register_kind(${name}. ${kind} ${tree}/kvserver/kvserver 40 OTHER_TREES)
    # A sanitizer slows servers down so much that two clusters at a time would fail their elections.
    set_property(TEST ${test_prefix}${name}.system.${kind} PROPERTY RESOURCE_LOCK cluster)
  endforeach()
endforeach()
# A sanitizer's runtime does not go with a preloaded library; and the demo is a script around the
# same server.
if(NOT LIBRAFT_SANITIZE)
  list(PREPEND kinds beginning moving sync documents disk-full space start)
  list(APPEND kinds ui healing clients offline members replace snapshot-crash power-cut demo three-nodes)
  find_program(python python3 REQUIRED)
  raft_register(system.quota COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/quota.py
    $<TARGET_FILE:kvserver> $<TARGET_FILE:slow_sync_shim>)
  raft_register(system.disk-faults COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/disk_faults.py
    $<TARGET_FILE:kvserver> $<TARGET_FILE:slow_sync_shim>)
  raft_register(system.readiness COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/readiness.py
    $<TARGET_FILE:kvserver> $<TARGET_FILE:slow_sync_shim>)
  raft_register(system.replay COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/replay.py
    $<TARGET_FILE:kvserver>)
  raft_register(system.troubled-members
    COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/troubled_members.py
      $<TARGET_FILE:kvserver> $<TARGET_FILE:kvctl> $<TARGET_FILE:slow_sync_shim>)
  raft_register(system.missing-links
    COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/missing_links.py
      $<TARGET_FILE:kvserver> $<TARGET_FILE:kvctl>)
  raft_register(system.slow-load COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/slow_load.py
    $<TARGET_FILE:kvserver> $<TARGET_FILE:slow_sync_shim>)
  raft_register(system.lagging-follower
    COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/lagging_follower.py
      $<TARGET_FILE:kvserver> $<TARGET_FILE:slow_sync_shim>)
endif()
set(quick_kinds crash healing membership power-cut retry session stop token watch)
foreach(kind ${kinds})
  set(tier)
  if(kind IN_LIST quick_kinds)
    set(tier QUICK)
  endif()
  register_kind("" ${kind} $<TARGET_FILE:kvserver> 10 ${tier})
endforeach()
