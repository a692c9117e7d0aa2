# A sanitizer gets the cases that parse bytes. The others take too long to compile once more.
if(LIBRAFT_SANITIZE)
  raft_test(typed_test SOURCES codec_test.cpp format_test.cpp USES libraft::raft)
  target_include_directories(typed_test PRIVATE ${PROJECT_SOURCE_DIR}/libraft/src)
  return()
endif()

raft_test(typed_test
  SOURCES codec_test.cpp format_test.cpp releases_test.cpp service_test.cpp tables_test.cpp
  USES libraft::sim libraft::raft)
target_include_directories(typed_test PRIVATE ${PROJECT_SOURCE_DIR}/libraft/src)

find_program(python python3 REQUIRED)
raft_register(typed_mistakes COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/mistakes.py
  ${CMAKE_CXX_COMPILER} -I${PROJECT_SOURCE_DIR}/libraft/include
  "-I$<JOIN:$<TARGET_PROPERTY:typed_test,INCLUDE_DIRECTORIES>,;-I>")
