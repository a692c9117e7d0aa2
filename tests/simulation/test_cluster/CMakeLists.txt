set(cases actions_test.cpp applications_test.cpp command_check_test.cpp deadlines_test.cpp
  failures_test.cpp faults_test.cpp reports_test.cpp tasks_test.cpp waiting_test.cpp)
raft_test_program(test_cluster_test SOURCES ${cases} USES libraft::sim)

if(LIBRAFT_SANITIZE)
  raft_register(test_cluster_test COMMAND test_cluster_test "~[applications]~[.]")
  raft_register(test_cluster_test.applications COMMAND test_cluster_test "[applications]")
else()
  raft_register(test_cluster_test QUICK COMMAND test_cluster_test)

  # As in a user's tests, ThreadSanitizer sees the tasks, and the simulator is built without it. The
  # exception is the file that passes control between the tasks' threads.
  set(coroutine ${PROJECT_SOURCE_DIR}/libraft/sim/sandbox/coroutine.cpp)
  add_executable(test_cluster_threads_test EXCLUDE_FROM_ALL ${cases} ${coroutine})
  set_source_files_properties(${coroutine} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  set_target_properties(test_cluster_threads_test PROPERTIES UNITY_BUILD ON LINKS_PRODUCT_FIRST OFF)
  target_include_directories(test_cluster_threads_test PRIVATE
    ${PROJECT_SOURCE_DIR}/libraft ${PROJECT_SOURCE_DIR}/libraft/src)
  target_compile_options(test_cluster_threads_test PRIVATE -fsanitize=thread -g1)
  target_link_options(test_cluster_threads_test PRIVATE -fsanitize=thread)
  target_link_libraries(test_cluster_threads_test PRIVATE
    libraft::sim catch_main libraft_flags test_flags)
  raft_register(tsan.test_cluster_test COMMAND test_cluster_threads_test "~[applications]~[.]")
  raft_register(tsan.test_cluster_test.applications
    COMMAND test_cluster_threads_test "[applications]")

  # A sanitizer's own clock_gettime would hide the simulator's.
  raft_test(test_cluster_dates_test SOURCES dates_test.cpp USES libraft::sim)

  raft_test(test_cluster_real_test SOURCES real_test.cpp twins_test.cpp
    USES libraft::sim libraft::raft)

  # The test runs without arguments, and the bench with the argument "bench".
  add_executable(two_worlds EXCLUDE_FROM_ALL ../../kvserver/system/two_worlds.cpp)
  target_include_directories(two_worlds PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(two_worlds PRIVATE libraft::sim libraft::raft libraft_flags test_flags)
  raft_register(test_cluster_two_worlds COMMAND two_worlds)

  add_executable(with_catch2 EXCLUDE_FROM_ALL
    ${PROJECT_SOURCE_DIR}/libraft/examples/frameworks/with_catch2.cpp)
  target_link_libraries(with_catch2 PRIVATE libraft::sim catch_main libraft_flags)
  target_compile_options(with_catch2 PRIVATE -O0 -U_FORTIFY_SOURCE)
  raft_register(test_cluster_with_catch2 COMMAND with_catch2)
  find_package(GTest CONFIG QUIET)
  if(GTest_FOUND)
    add_executable(with_googletest EXCLUDE_FROM_ALL
      ${PROJECT_SOURCE_DIR}/libraft/examples/frameworks/with_googletest.cpp)
    target_link_libraries(with_googletest PRIVATE
      libraft::sim GTest::gtest_main libraft_flags test_flags)
    raft_register(test_cluster_with_googletest COMMAND with_googletest)
  else()
    raft_register(test_cluster_with_googletest
      COMMAND sh -c "echo 'skipped: GoogleTest is not installed' && exit 77")
  endif()

  foreach(tree ${LIBRAFT_TEST_SAME_TRACES})
    cmake_path(GET tree FILENAME name)
    raft_register(test_cluster_same_traces_in_${name} OTHER_TREES
      COMMAND ${CMAKE_COMMAND} -DBINARY=$<TARGET_FILE:test_cluster_test>
        -DOTHER=${tree}/tests/simulation/test_cluster/test_cluster_test
        -P ${CMAKE_CURRENT_SOURCE_DIR}/same_traces.cmake)
  endforeach()
endif()
