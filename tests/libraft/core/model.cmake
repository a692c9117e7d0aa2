# The model of a cluster, shared by the scenarios, the scripts and the explorer.
include_guard(GLOBAL)
add_library(core_model STATIC EXCLUDE_FROM_ALL
  ${PROJECT_SOURCE_DIR}/tests/libraft/core/cluster.cpp
  ${PROJECT_SOURCE_DIR}/tests/libraft/core/stored_entries.cpp)
set_target_properties(core_model PROPERTIES UNITY_BUILD ON)
target_include_directories(core_model PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(core_model PUBLIC raft_checkers raft_core PRIVATE libraft_flags)
link_first(core_model raft_util raft_protocol raft_core core_model)
