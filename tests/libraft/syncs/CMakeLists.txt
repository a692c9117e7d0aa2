# tests/release/compat builds the shim, which does not go with a sanitizer's runtime.
if(LIBRAFT_SANITIZE OR CMAKE_CROSSCOMPILING OR NOT TARGET kvctl OR
   NOT "release/compat" IN_LIST folders)
  return()
endif()

add_executable(durable_procedure EXCLUDE_FROM_ALL durable_procedure.cpp)
target_link_libraries(durable_procedure PRIVATE
  kvserver_http libraft::raft raft_rocks raft_storage raft_protocol raft_util libraft_flags test_flags)

find_program(python python3 REQUIRED)
raft_register(syncs COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/syncs.py
  $<TARGET_FILE:fault_shim> $<TARGET_FILE:durable_procedure> $<TARGET_FILE:libraft_raftctl>
  $<TARGET_FILE:kvserver> $<TARGET_FILE:kvctl>)
