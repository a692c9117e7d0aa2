# What earlier releases stored and offered, against today's library and server.
find_program(python python3 REQUIRED)
# The releases that have examples and stored data of the library.
set(releases aa8bf2e c412ef1 b8cf9d4 9ee54bd 8814f5e c03c8b7 8d9fa19 c28e5aa)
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

raft_test(compat_test USES libraft::raft libraft::sim
  SOURCES interface_test.cpp interface_b8cf9d4_test.cpp interface_9ee54bd_test.cpp
          interface_8814f5e_test.cpp interface_c03c8b7_test.cpp interface_8d9fa19_test.cpp
          interface_c28e5aa_test.cpp interface_c80228f_test.cpp interface_42ea69a_test.cpp
          interface_9a52b7e_test.cpp interface_9ecf749_test.cpp interface_78ad507_test.cpp
          examples/c28e5aa/frameworks/with_catch2.cpp)
raft_test(compat_core_test USES libraft::core
  SOURCES core_9ee54bd_test.cpp core_8814f5e_test.cpp core_c03c8b7_test.cpp)

compat_program(library_user library_user.cpp libraft::raft)
compat_program(groups_user groups_user.cpp libraft::raft)
include(${CMAKE_CURRENT_SOURCE_DIR}/examples.cmake)
raft_register(compat.same_code COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/same_code_test.py)
foreach(release ${releases} 42ea69a 9a52b7e 9ecf749 78ad507)
  compat_test(examples.${release} examples examples.py ${CMAKE_CURRENT_BINARY_DIR} ${release})
endforeach()
# A build for another processor runs only its quick tier, and must open these samples too.
if(CMAKE_CROSSCOMPILING)
  set(samples_tier QUICK)
endif()
foreach(release ${releases})
  compat_test(library.${release} library.${ports_${release}}
    opens_library.py $<TARGET_FILE:library_user> ${release} library ${samples_tier})
endforeach()
foreach(release b8cf9d4 9ee54bd 8814f5e c03c8b7 8d9fa19 c28e5aa)
  compat_test(groups.${release} library.${ports_${release}}
    opens_library.py $<TARGET_FILE:groups_user> ${release} groups ${samples_tier})
endforeach()
foreach(release 9ee54bd 8814f5e c03c8b7 8d9fa19 c28e5aa)
  compat_test(marks.${release} library.${ports_${release}}
    opens_library.py $<TARGET_FILE:groups_user> ${release} marks ${samples_tier})
endforeach()

# A sanitizer's runtime does not go with a preloaded library.
if(NOT LIBRAFT_SANITIZE)
  add_library(fault_shim MODULE EXCLUDE_FROM_ALL fault_shim.cpp)
  target_link_libraries(fault_shim PRIVATE ${CMAKE_DL_LIBS})
  add_dependencies(compat_programs fault_shim)
  compat_test(converts.library library.aa8bf2e
    converts.py library $<TARGET_FILE:library_user> $<TARGET_FILE:fault_shim>)
endif()

if(NOT TARGET kvserver)
  return()
endif()
add_dependencies(compat_programs kvserver)
set(server $<TARGET_FILE:kvserver>)

foreach(release ${releases} c80228f 42ea69a 9a52b7e 9ecf749 78ad507)
  compat_test(opens.${release} stored.${ports_${release}} opens.py QUICK ${server} ${release})
endforeach()
# The checks of 78ad507 include all those from c412ef1 on, and one of them starts a stored node.
compat_test(surface.aa8bf2e own surface.py ${server} aa8bf2e)
compat_test(surface.78ad507 stored.b8cf9d4 surface.py ${server} 78ad507)
compat_test(kvctl.78ad507 own kvctl_surface.py ${server} $<TARGET_FILE:kvctl>)

# The program in C++ gets a copy of cache.hpp alone, and no library but those that the manual names.
set(clients ${PROJECT_SOURCE_DIR}/kvserver/clients)
configure_file(${clients}/cache.hpp copied/cache.hpp COPYONLY)
compat_program(9ee54bd_cache_user examples/9ee54bd/clients/cache_user.cpp
  Boost::headers Threads::Threads)
target_include_directories(9ee54bd_cache_user PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/copied)
compat_test(clients.9ee54bd own
  clients.py ${server} ${clients} 9ee54bd $<TARGET_FILE:9ee54bd_cache_user>)

# From 8814f5e on the clients are also packages.
compat_program(8814f5e_cache_user examples/8814f5e/clients/cache_user.cpp kvserver::client_tls)
compat_program(c03c8b7_cache_user examples/c03c8b7/clients/cache_user.cpp kvserver::client_tls)
foreach(release 8814f5e c03c8b7)
  compat_test(clients.${release} own
    packages.py ${server} ${clients} ${release} $<TARGET_FILE:${release}_cache_user>)
endforeach()
compat_test(clients.9ecf749 own packages.py ${server} ${clients} 9ecf749)
foreach(release c03c8b7 8d9fa19)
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

# compat_rolling(RELEASE STORE...) builds the release's server, and upgrades a cluster of each store.
function(compat_rolling release)
  set(folder ${CMAKE_CURRENT_BINARY_DIR}/${release})
  raft_register(compat.build.${release}
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build_release ${release} ${folder}
    PROPERTIES FIXTURES_SETUP ${release} PROCESSORS 2 TIMEOUT 2400)
  foreach(store ${ARGN})
    set(name rolling.${release}.${store})
    compat_test(${name} own rolling.py ${server} ${release} ${folder}/kvserver ${store})
    set_property(TEST ${test_prefix}compat.${name} PROPERTY FIXTURES_REQUIRED ${release})
  endforeach()
endfunction()

# The last release of each cluster version.
compat_rolling(c412ef1 rocksdb)
compat_rolling(b8cf9d4 memory)
compat_rolling(9ee54bd memory rocksdb)
compat_rolling(78ad507 memory rocksdb)
foreach(store memory rocksdb)
  compat_test(mixed.78ad507.${store} own
    mixed.py ${server} 78ad507 ${CMAKE_CURRENT_BINARY_DIR}/78ad507/kvserver ${store})
  set_property(TEST ${test_prefix}compat.mixed.78ad507.${store} PROPERTY FIXTURES_REQUIRED 78ad507)
endforeach()
if(TARGET operated_program)
  compat_test(raftctl.78ad507 own raftctl_surface.py
    $<TARGET_FILE:libraft_raftctl> $<TARGET_FILE:operated_program> ${CMAKE_CURRENT_BINARY_DIR}/78ad507)
  compat_test(deleted_group.78ad507 own deleted_group.py
    $<TARGET_FILE:operated_program> ${CMAKE_CURRENT_BINARY_DIR}/78ad507/operated_program)
  set_property(TEST ${test_prefix}compat.raftctl.78ad507 ${test_prefix}compat.deleted_group.78ad507
    PROPERTY FIXTURES_REQUIRED 78ad507)
  compat_test(unreported.b8cf9d4 own unreported.py
    ${server} ${CMAKE_CURRENT_BINARY_DIR}/b8cf9d4/kvserver
    $<TARGET_FILE:libraft_raftctl> $<TARGET_FILE:operated_program>)
  set_property(TEST ${test_prefix}compat.unreported.b8cf9d4 PROPERTY FIXTURES_REQUIRED b8cf9d4)
endif()
compat_test(converts.previous stored.aa8bf2e
  converts.py previous ${server} ${CMAKE_CURRENT_BINARY_DIR}/c412ef1/kvserver)
set_property(TEST ${test_prefix}compat.converts.previous PROPERTY FIXTURES_REQUIRED c412ef1)
