if(NOT TARGET kvserver)
  return()
endif()
find_program(python python3 REQUIRED)
foreach(subject settings certificates commands request_log starts next_start figures kubernetes
    slow_names messages)
  raft_register(operator.${subject}
    COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/${subject}.py $<TARGET_FILE:kvserver>)
endforeach()
add_dependencies(raft_tests kvctl)
raft_register(operator.chores
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/chores.sh $<TARGET_FILE:kvserver> $<TARGET_FILE:kvctl>
  PROPERTIES TIMEOUT 900)
