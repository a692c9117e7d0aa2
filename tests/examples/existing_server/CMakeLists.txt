if(LIBRAFT_SANITIZE)
  return()
endif()

set(example ${PROJECT_SOURCE_DIR}/libraft/examples/existing_server)
add_subdirectory(${example} example EXCLUDE_FROM_ALL)
foreach(target replication counters test_counters)
  target_link_libraries(${target} PRIVATE libraft_flags test_flags)
endforeach()

find_program(python python3 REQUIRED)
raft_register(existing_server_machine COMMAND test_counters)
raft_register(existing_server_service
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/service.py $<TARGET_FILE:counters>)

add_executable(planted_setting EXCLUDE_FROM_ALL planted_setting.cpp)
target_include_directories(planted_setting PRIVATE ${example})
target_link_libraries(planted_setting PRIVATE libraft::sim libraft_flags test_flags)
raft_register(existing_server_planted_setting COMMAND planted_setting
  PROPERTIES PASS_REGULAR_EXPRESSION "violates D8.*error: too long")

add_executable(expiry_cost EXCLUDE_FROM_ALL expiry.cpp)
target_include_directories(expiry_cost PRIVATE ${example})
target_compile_options(expiry_cost PRIVATE -fsanitize-coverage=trace-pc)
target_link_libraries(expiry_cost PRIVATE libraft_flags)
raft_register(existing_server_expiry COMMAND expiry_cost)
