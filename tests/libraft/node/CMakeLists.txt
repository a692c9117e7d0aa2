raft_test(node_test QUICK
  SOURCES cancellation_test.cpp durable_test.cpp durable_words.cpp first_snapshot_test.cpp group_life_test.cpp group_nodes.cpp liars_test.cpp log_writer_test.cpp
    node_test.cpp nodes.cpp offline_test.cpp server_test.cpp session_pool_test.cpp
    shutdown_test.cpp stall_test.cpp three_nodes_test.cpp two_groups_test.cpp upgrade_test.cpp words.cpp workers_test.cpp
    leaders_test.cpp recovery_test.cpp call_order_test.cpp failed_leader_test.cpp replacement_test.cpp
    clock_test.cpp server_deadline_test.cpp group_deletion_test.cpp starts_test.cpp waiting_test.cpp
    quick_hash_test.cpp
  USES libraft::raft)
# The liars speak the protocol of the nodes by hand, whose archive has all that they need.
target_include_directories(node_test PRIVATE ${PROJECT_SOURCE_DIR}/libraft/src)

raft_test(node_service_test
  SOURCES embedding_test.cpp executor_test.cpp nodes.cpp reach_test.cpp resources_test.cpp
    service_test.cpp words.cpp ../../support/certificates.cpp
  USES libraft::raft libraft::rocksdb OpenSSL::SSL)

# Apart, because it changes its directory, and has the shim's functions in place of the C library's.
if(NOT LIBRAFT_SANITIZE)
  raft_test(node_surroundings_test
    SOURCES late_disk_test.cpp surroundings_test.cpp ../../support/certificates.cpp ../../kvserver/system/slow_sync_shim.cpp
    USES libraft::raft OpenSSL::SSL ${CMAKE_DL_LIBS})
  set_source_files_properties(../../kvserver/system/slow_sync_shim.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  set_property(TEST ${test_prefix}node_surroundings_test PROPERTY ENVIRONMENT_MODIFICATION
    SYNC_SHIM_FOLDER=set:switches-1)
endif()

add_executable(shards EXCLUDE_FROM_ALL ${PROJECT_SOURCE_DIR}/libraft/examples/shards.cpp)
target_link_libraries(shards PRIVATE libraft::raft libraft_flags)
target_compile_options(shards PRIVATE ${test_options})
find_program(python python3 REQUIRED)
raft_register(shards_example
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/shards_example.py $<TARGET_FILE:shards>
    $<TARGET_FILE:libraft_raftctl>)

add_executable(change_feed EXCLUDE_FROM_ALL ${PROJECT_SOURCE_DIR}/libraft/examples/change_feed.cpp)
target_link_libraries(change_feed PRIVATE libraft::raft libraft_flags)
target_compile_options(change_feed PRIVATE ${test_options})
add_dependencies(raft_tests change_feed)
raft_register(change_feed_example
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/change_feed_example.py $<TARGET_FILE:change_feed>)

if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION MATCHES "^12")
  get_filename_component(refused_program awaited_lambda.cpp ABSOLUTE)
  raft_register(awaited_lambda COMMAND sh -c
    "test $($* 2>&1 | grep -c 'error:.*destroy this lambda twice') = 2" sh
    ${CMAKE_CXX_COMPILER} -std=c++20 -fsyntax-only ${refused_program}
    "-I$<JOIN:$<TARGET_PROPERTY:libraft::raft,INTERFACE_INCLUDE_DIRECTORIES>, -I>")
endif()

# It mostly waits, so it begins early.
set_property(TEST ${test_prefix}node_test PROPERTY COST 2)
