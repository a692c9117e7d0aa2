# The operator's tool. Its target has a prefix and its file has a folder of its own, because a parent
# project may have a raftctl too.
add_executable(libraft_raftctl
  answer.cpp log_listing.cpp main.cpp running_node.cpp secrets.cpp stopped_node.cpp)
set_target_properties(libraft_raftctl PROPERTIES
  OUTPUT_NAME raftctl RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}
  UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0 INSTALL_RPATH_USE_LINK_PATH ON)
if(NOT PROJECT_IS_TOP_LEVEL)
  set_target_properties(libraft_raftctl PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
target_include_directories(libraft_raftctl BEFORE PRIVATE
  ${PROJECT_SOURCE_DIR}/libraft/include ${PROJECT_SOURCE_DIR}/libraft/src)
target_compile_definitions(libraft_raftctl PRIVATE RAFTCTL_VERSION="${PROJECT_VERSION}")
target_compile_options(libraft_raftctl PRIVATE ${LIBRAFT_LESS_OPTIMISED})
target_link_libraries(libraft_raftctl PRIVATE libraft::raft libraft_flags)
