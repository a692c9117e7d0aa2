raft_test(control_test
  SOURCES metrics_test.cpp report_test.cpp request_test.cpp restore_test.cpp socket_test.cpp
    stopped_groups_test.cpp
  USES libraft::raft)
target_include_directories(control_test PRIVATE ${PROJECT_SOURCE_DIR}/libraft/src)

if(LIBRAFT_SANITIZE)
  return()
endif()

add_executable(operated_program EXCLUDE_FROM_ALL operated_program.cpp)
target_include_directories(operated_program PRIVATE ${PROJECT_SOURCE_DIR}/libraft ${PROJECT_SOURCE_DIR})
target_link_libraries(operated_program PRIVATE libraft::raft libraft_flags test_flags)

find_program(python python3 REQUIRED)
raft_register(control.recipes
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/recipes.py
    $<TARGET_FILE:libraft_raftctl> $<TARGET_FILE:operated_program>)
raft_register(control.idle-groups
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/idle_groups.py
    $<TARGET_FILE:libraft_raftctl> $<TARGET_FILE:operated_program>)
set(obey ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/obedient_operator.py
  $<TARGET_FILE:libraft_raftctl> $<TARGET_FILE:operated_program>)
raft_register(control.advice COMMAND ${obey})
raft_register(control.advice.all COMMAND ${obey} --all PROPERTIES TIMEOUT 1800)
if(TARGET kvserver)
  raft_register(control.own_disks
    COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/own_disks.py
      $<TARGET_FILE:libraft_raftctl> $<TARGET_FILE:operated_program> $<TARGET_FILE:kvserver>)
endif()
