if(LIBRAFT_SANITIZE)
  return()
endif()

add_subdirectory(${PROJECT_SOURCE_DIR}/libraft/examples/work_queue example EXCLUDE_FROM_ALL)
foreach(program work_queue work_queue_v2 simulate_work_queue)
  target_link_libraries(${program} PRIVATE libraft_flags test_flags)
endforeach()

find_program(python python3 REQUIRED)
raft_register(work_queue_service COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/service.py
  $<TARGET_FILE:work_queue> $<TARGET_FILE:work_queue_v2>)
raft_register(work_queue_simulation COMMAND simulate_work_queue 1..6)
