raft_layer(sandbox
  SOURCES coroutine.cpp date.cpp folder.cpp image.cpp probe.cpp space.cpp system_calls.cpp wait.cpp
  USES raft_util)
target_include_directories(raft_sandbox BEFORE PUBLIC ${PROJECT_SOURCE_DIR}/libraft)
