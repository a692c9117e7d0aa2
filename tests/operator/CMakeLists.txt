if(NOT TARGET kvserver)
  return()
endif()
find_program(python python3 REQUIRED)
foreach(subject settings certificates commands request_log starts kubernetes)
  raft_register(operator.${subject}
    COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/${subject}.py $<TARGET_FILE:kvserver>)
endforeach()
