if(LIBRAFT_SANITIZE)
  return()
endif()

add_subdirectory(${PROJECT_SOURCE_DIR}/libraft/examples/existing_server example EXCLUDE_FROM_ALL)
foreach(target replication counters test_counters)
  target_link_libraries(${target} PRIVATE libraft_flags test_flags)
endforeach()

find_program(python python3 REQUIRED)
raft_register(existing_server_machine COMMAND test_counters)
raft_register(existing_server_service
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/service.py $<TARGET_FILE:counters>)
