if(NOT TARGET kvserver)
  return()
endif()
find_program(python python3 REQUIRED)
foreach(subject settings certificates commands request_log starts next_start figures kubernetes
    slow_names strangers leaks container openapi messages late_disk pauses revocation stops
    copies fstab)
  raft_register(operator.${subject}
    COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/${subject}.py $<TARGET_FILE:kvserver>)
endforeach()
if(kvserver_jemalloc)
  raft_register(operator.allocator
    COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/allocator.py $<TARGET_FILE:kvserver>)
endif()
foreach(tree ${LIBRAFT_TEST_SERVERS})
  cmake_path(GET tree FILENAME name)
  raft_register(${name}.operator.token_reload OTHER_TREES
    COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/strangers.py ${tree}/kvserver/kvserver
            test_tokens_may_be_reloaded_during_an_upload)
endforeach()
add_dependencies(raft_tests kvctl)
raft_register(operator.prometheus COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/prometheus.py)
raft_register(operator.nginx COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/nginx.py
  $<TARGET_FILE:kvserver> $<TARGET_FILE:kvctl>)
raft_register(operator.failed_steps
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/failed_steps.py)
raft_register(operator.chores
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/chores.sh $<TARGET_FILE:kvserver> $<TARGET_FILE:kvctl>
  PROPERTIES TIMEOUT 900)
