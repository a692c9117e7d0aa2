# The core and the disk of the explored nodes are the real one and that of tests/libraft/core.
include(${PROJECT_SOURCE_DIR}/tests/libraft/core/model.cmake)
add_library(raft_exhaustive STATIC EXCLUDE_FROM_ALL
  catalog.cpp
  cluster_checks.cpp
  command_line.cpp
  explorer.cpp
  fingerprint_set.cpp
  model_cache.cpp
  moves.cpp
  node_checks.cpp
  node_digest.cpp
  node_model.cpp
  reduction.cpp
  spill.cpp)
set_target_properties(raft_exhaustive PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 12)
set_source_files_properties(reduction.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_link_libraries(raft_exhaustive PUBLIC core_model Boost::headers PRIVATE raft_wire libraft_flags)
link_first(raft_exhaustive raft_exhaustive)

add_executable(raft-explore EXCLUDE_FROM_ALL explore.cpp)
target_link_libraries(raft-explore PRIVATE raft_exhaustive libraft_flags)
add_dependencies(raft_release_tests raft-explore)

raft_test(exhaustive_test SOURCES explorer_test.cpp USES raft_exhaustive)
