raft_test(node_test
  SOURCES cancellation_test.cpp durable_test.cpp durable_words.cpp group_life_test.cpp group_nodes.cpp liars_test.cpp log_writer_test.cpp
    node_test.cpp nodes.cpp offline_test.cpp server_test.cpp session_pool_test.cpp
    shutdown_test.cpp stall_test.cpp three_nodes_test.cpp two_groups_test.cpp upgrade_test.cpp words.cpp
  USES libraft::raft)
# The liars speak the protocol of the nodes by hand, whose archive has all that they need.
target_include_directories(node_test PRIVATE ${PROJECT_SOURCE_DIR}/libraft/src)
