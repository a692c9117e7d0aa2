# What earlier releases stored and offered, against today's library and server.
find_program(python python3 REQUIRED)
# The releases that have stored data of the library.
set(releases aa8bf2e c412ef1 b8cf9d4 9ee54bd 8814f5e c03c8b7 8d9fa19 c28e5aa 8b19e20 4bc36b4)
# ports_RELEASE names the first release whose stored clusters have the same ports.
foreach(release ${releases})
  set(ports_${release} ${release})
endforeach()
set(ports_8d9fa19 8814f5e)
set(ports_c28e5aa c03c8b7)
set(ports_c80228f 8814f5e)
set(ports_42ea69a c03c8b7)
set(ports_9a52b7e 8814f5e)
set(ports_9ecf749 c03c8b7)
set(ports_78ad507 8814f5e)
set(ports_19022d5 c03c8b7)
set(ports_8b19e20 8814f5e)
set(ports_5a9398a c03c8b7)
set(ports_4bc36b4 c03c8b7)

# compat_program(NAME SOURCE LIBRARY...) makes a program of a user of the library. Those that include
# <libraft/raft.hpp> share it precompiled; in the others it would hide a missing include.
function(compat_program name source)
  add_executable(${name} EXCLUDE_FROM_ALL ${source})
  target_link_libraries(${name} PRIVATE ${ARGN} libraft_flags)
  target_compile_options(${name} PRIVATE ${test_options})
  add_dependencies(compat_programs ${name})
  file(STRINGS ${source} includes_all REGEX "^#include <libraft/raft.hpp>")
  if(name STREQUAL library_user)
    target_precompile_headers(${name} PRIVATE <libraft/raft.hpp>)
  elseif(includes_all)
    target_precompile_headers(${name} REUSE_FROM library_user)
  endif()
endfunction()

# compat_test(NAME PORTS SCRIPT [QUICK] ARGUMENT...): tests that name the same PORTS do not run
# together. With `own`, a test takes free ports.
function(compat_test name ports script)
  cmake_parse_arguments(TEST "QUICK" "" "" ${ARGN})
  list(FILTER ARGN INCLUDE REGEX "^QUICK$")
  set(lock "")
  if(NOT ports STREQUAL "own")
    set(lock PROPERTIES RESOURCE_LOCK compat.${ports})
  endif()
  raft_register(compat.${name} ${ARGN}
    COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${TEST_UNPARSED_ARGUMENTS}
    ${lock})
endfunction()

add_custom_target(compat_programs)
add_dependencies(raft_tests compat_programs)

raft_test(compat_core_test USES libraft::core SOURCES core_test.cpp)

compat_program(library_user library_user.cpp libraft::raft)
compat_program(groups_user groups_user.cpp libraft::raft)
compat_program(queue_user queue_user.cpp libraft::raft)
target_include_directories(queue_user PRIVATE ${PROJECT_SOURCE_DIR})
# A build for another processor runs only its quick tier, and must open these samples too.
if(CMAKE_CROSSCOMPILING)
  set(samples_tier QUICK)
endif()
foreach(release ${releases})
  compat_test(library.${release} library.${ports_${release}}
    opens_library.py $<TARGET_FILE:library_user> ${release} library ${samples_tier})
endforeach()
foreach(release b8cf9d4 9ee54bd 8814f5e c03c8b7 8d9fa19 c28e5aa 8b19e20 4bc36b4)
  compat_test(groups.${release} library.${ports_${release}}
    opens_library.py $<TARGET_FILE:groups_user> ${release} groups ${samples_tier})
endforeach()
foreach(release 9ee54bd 8814f5e c03c8b7 8d9fa19 c28e5aa 8b19e20 4bc36b4)
  compat_test(marks.${release} library.${ports_${release}}
    opens_library.py $<TARGET_FILE:groups_user> ${release} marks ${samples_tier})
endforeach()
foreach(release 4bc36b4)
  compat_test(copies.${release} library.${ports_${release}}
    opens_library.py $<TARGET_FILE:groups_user> ${release} copies ${samples_tier})
  compat_test(queue.${release} library.${ports_${release}}
    opens_library.py $<TARGET_FILE:queue_user> ${release} queue ${samples_tier})
endforeach()

compat_test(breaks own breaks.py QUICK)
# tests/release/package installs the library.
if("release/package" IN_LIST folders)
  compat_test(programs.library own
    library_programs.py ${CMAKE_CURRENT_BINARY_DIR}/../package/prefix ${CMAKE_CXX_COMPILER})
  set_property(TEST ${test_prefix}compat.programs.library PROPERTY FIXTURES_REQUIRED installed)
endif()

# A sanitizer's runtime does not go with a preloaded library.
if(NOT LIBRAFT_SANITIZE)
  add_library(date_shim MODULE EXCLUDE_FROM_ALL date_shim.cpp)
  target_link_libraries(date_shim PRIVATE ${CMAKE_DL_LIBS})
  add_library(fault_shim MODULE EXCLUDE_FROM_ALL fault_shim.cpp)
  target_link_libraries(fault_shim PRIVATE ${CMAKE_DL_LIBS})
  add_dependencies(compat_programs date_shim fault_shim)
  compat_test(converts.library library.aa8bf2e
    converts.py library $<TARGET_FILE:library_user> $<TARGET_FILE:fault_shim>)
endif()

if(NOT TARGET kvserver)
  return()
endif()
add_dependencies(compat_programs kvserver)
set(server $<TARGET_FILE:kvserver>)

foreach(release ${releases} c80228f 42ea69a 9a52b7e 9ecf749 78ad507 19022d5 5a9398a)
  compat_test(opens.${release} stored.${ports_${release}} opens.py QUICK ${server} ${release})
endforeach()
if(TARGET date_shim)
  compat_test(same_boot.4bc36b4 stored.${ports_4bc36b4}
    same_boot.py ${server} $<TARGET_FILE:date_shim> 4bc36b4)
endif()
compat_test(peer_names.4bc36b4 stored.${ports_4bc36b4} peer_names.py ${server} 4bc36b4)
# One check starts a stored node.
compat_test(surface stored.b8cf9d4 surface.py ${server})
compat_test(kvctl own kvctl_surface.py ${server} $<TARGET_FILE:kvctl>)

set(clients ${PROJECT_SOURCE_DIR}/kvserver/clients)
foreach(release c03c8b7 8d9fa19 4bc36b4)
  compat_test(adapters.${release} own adapters.py ${server} ${clients} ${release})
endforeach()

foreach(part damage offline)
  compat_test(converts.${part} stored.aa8bf2e converts.py ${part} ${server})
endforeach()
if(TARGET fault_shim)
  foreach(part crash full)
    compat_test(converts.${part} stored.aa8bf2e
      converts.py ${part} ${server} $<TARGET_FILE:fault_shim>)
  endforeach()
endif()

# These tests run programs of the last release.
set(last ${CMAKE_CURRENT_BINARY_DIR}/${last_release})
raft_register(compat.build
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build_release ${last_release} ${last}
  PROPERTIES FIXTURES_SETUP last_release PROCESSORS 2 TIMEOUT 2400)
compat_test(programs.clients own
  client_programs.py ${server} $<TARGET_FILE:kvctl> ${CMAKE_CXX_COMPILER})
foreach(script rolling mixed)
  foreach(store memory rocksdb)
    compat_test(${script}.${store} own ${script}.py ${server} ${last}/kvserver ${store})
    set_property(TEST ${test_prefix}compat.${script}.${store} PROPERTY FIXTURES_REQUIRED last_release)
  endforeach()
endforeach()
compat_test(rolling.held own rolling.py ${server} ${last}/kvserver rocksdb 4)
set_property(TEST ${test_prefix}compat.rolling.held PROPERTY FIXTURES_REQUIRED last_release)
compat_test(own_ca own own_ca.py ${server} ${last}/kvserver memory)
set_property(TEST ${test_prefix}compat.own_ca PROPERTY FIXTURES_REQUIRED last_release)
if(TARGET operated_program)
  compat_test(raftctl own raftctl_surface.py
    $<TARGET_FILE:libraft_raftctl> $<TARGET_FILE:operated_program> ${last})
  set_property(TEST ${test_prefix}compat.raftctl PROPERTY FIXTURES_REQUIRED last_release)
endif()
