if(NOT TARGET kvserver)
  return()
endif()
find_program(python python3 REQUIRED)
raft_register(clients.languages
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/languages.py $<TARGET_FILE:kvserver>)
