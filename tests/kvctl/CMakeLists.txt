if(NOT TARGET kvctl)
  return()
endif()
find_program(python python3 REQUIRED)
raft_register(kvctl.commands COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/commands.py
  $<TARGET_FILE:kvserver> $<TARGET_FILE:kvctl>)
