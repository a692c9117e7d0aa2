# The promises of docs/server/guarantees.md, checked on real processes.
find_program(python python3 REQUIRED)
set(run ${python} -B ${CMAKE_CURRENT_SOURCE_DIR})

raft_register(promises.self COMMAND ${run}/self_test.py)

# A sanitizer's runtime does not go with a preloaded library.
if(NOT TARGET kvserver OR LIBRAFT_SANITIZE)
  return()
endif()

add_custom_target(promises_programs)
add_dependencies(promises_programs kvserver)
add_dependencies(raft_tests promises_programs)
foreach(source ../system/slow_sync_shim.cpp ../system/power_cut_shim.cpp)
  cmake_path(GET source STEM shim)
  add_library(promises_${shim} MODULE EXCLUDE_FROM_ALL ${source})
  target_link_libraries(promises_${shim} PRIVATE ${CMAKE_DL_LIBS})
  add_dependencies(promises_programs promises_${shim})
  list(APPEND shims --shim=$<TARGET_FILE:promises_${shim}>)
endforeach()

# The checker with all that this tree has built. tests/release/compat builds the last release.
set(previous ${CMAKE_CURRENT_BINARY_DIR}/../../release/compat/${last_release}/kvserver)
set(check ${CMAKE_CURRENT_BINARY_DIR}/check)
set(words ${run}/check.py $<TARGET_FILE:kvserver> ${shims} --previous=${previous})
list(JOIN words "' '" words)
file(GENERATE OUTPUT ${check} CONTENT "#!/bin/sh\nexec '${words}' \"$@\"\n"
  FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)

raft_register(promises.upgrade COMMAND ${check} --store=mixed --seed=1 --only comparison restore
  PROPERTIES FIXTURES_REQUIRED last_release)
raft_register(promises.pins COMMAND ${run}/pins.py $<TARGET_FILE:kvserver> ${previous}
  PROPERTIES FIXTURES_REQUIRED last_release)
foreach(store memory rocksdb)
  raft_register(promises.${store} COMMAND ${check} --store=${store} --seed=1 --previous=
    PROPERTIES COST 1)
  raft_register(promises.damage.${store}
    COMMAND ${run}/damage.py $<TARGET_FILE:kvserver> --store=${store})
  raft_register(promises.repairs.${store}
    COMMAND ${run}/repairs.py $<TARGET_FILE:kvserver> --store=${store})
endforeach()
set(slow_nodes ${run}/slow_nodes.py $<TARGET_FILE:kvserver>
  --shim=$<TARGET_FILE:promises_slow_sync_shim>)
raft_register(promises.slow COMMAND ${slow_nodes})
raft_register(promises.slow.tls COMMAND ${slow_nodes} --tls --store=rocksdb)
raft_register(promises.hidden_key COMMAND ${run}/hidden_key.py $<TARGET_FILE:kvserver>)
raft_register(promises.damage.large
  COMMAND ${run}/damage.py $<TARGET_FILE:kvserver> --large --only=head)
