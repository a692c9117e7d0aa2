if(NOT TARGET kvctl)
  return()
endif()
find_program(python python3 REQUIRED)
raft_register(kvctl.commands COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/commands.py
  $<TARGET_FILE:kvserver> $<TARGET_FILE:kvctl>)
raft_register(kvctl.copying COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/copying.py
  $<TARGET_FILE:kvserver> $<TARGET_FILE:kvctl>)
add_library(tomorrow_shim MODULE EXCLUDE_FROM_ALL tomorrow_shim.cpp)
raft_register(kvctl.locking COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/locking.py
  $<TARGET_FILE:kvserver> $<TARGET_FILE:kvctl> $<TARGET_FILE:tomorrow_shim>)
if("kvserver/system" IN_LIST folders)  # That folder builds the shim.
  raft_register(kvctl.troubles COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/troubles.py
    $<TARGET_FILE:kvserver> $<TARGET_FILE:kvctl> $<TARGET_FILE:slow_sync_shim>)
endif()
