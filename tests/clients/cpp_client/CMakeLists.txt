if(NOT TARGET clients_driver)
  return()
endif()
find_program(python python3 REQUIRED)
raft_register(cpp_client.concurrency COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/concurrency.py
  $<TARGET_FILE:kvserver> $<TARGET_FILE:clients_driver>)
raft_register(cpp_client.install
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/install.sh ${CMAKE_COMMAND} ${CMAKE_CXX_COMPILER})
