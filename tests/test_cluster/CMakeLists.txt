raft_test(test_cluster_test QUICK
  SOURCES actions_test.cpp applications_test.cpp failures_test.cpp tasks_test.cpp
  USES libraft::sim)

if(NOT LIBRAFT_SANITIZE)
  raft_test(test_cluster_real_test SOURCES real_test.cpp USES libraft::sim libraft::raft)
  foreach(tree ${LIBRAFT_TEST_SAME_TRACES})
    cmake_path(GET tree FILENAME name)
    raft_register(test_cluster_same_traces_in_${name} OTHER_TREES
      COMMAND ${CMAKE_COMMAND} -DBINARY=$<TARGET_FILE:test_cluster_test>
        -DOTHER=${tree}/tests/test_cluster/test_cluster_test
        -P ${CMAKE_CURRENT_SOURCE_DIR}/same_traces.cmake)
  endforeach()
endif()
