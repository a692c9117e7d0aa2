# A state machine, a history to cut logs and snapshots from, and replicas over ports worked by hand.
add_library(replica_by_hand STATIC EXCLUDE_FROM_ALL hand_group.cpp register_machine.cpp)
target_include_directories(replica_by_hand PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(replica_by_hand PUBLIC raft_replica raft_sim PRIVATE libraft_flags test_flags catch_main)
set_target_properties(replica_by_hand PROPERTIES UNITY_BUILD ON POSITION_INDEPENDENT_CODE OFF)
target_precompile_headers(replica_by_hand REUSE_FROM catch_main)

raft_test(replica_parts_test QUICK SOURCES
  backlog_test.cpp
  callers_test.cpp
  deadlines_test.cpp
  digest_test.cpp
  disk_share_test.cpp
  ending_test.cpp
  erasure_test.cpp
  found_by_simulation_test.cpp
  forwarding_test.cpp
  founding_test.cpp
  gatekeeper_test.cpp
  healing_test.cpp
  leadership_test.cpp
  limits_test.cpp
  log_sizes_test.cpp
  log_reading_test.cpp
  machine_state_test.cpp
  machine_test.cpp
  membership_lines_test.cpp
  order_test.cpp
  open_test.cpp
  options_check_test.cpp
  other_directory_test.cpp
  overload_test.cpp
  past_bugs_test.cpp
  promises_test.cpp
  quiet_group_test.cpp
  requests_test.cpp
  restoring_voter_test.cpp
  serial_queue_test.cpp
  sessions_test.cpp
  slow_nodes_test.cpp
  snapshot_cadence_test.cpp
  snapshot_flow_test.cpp
  snapshot_transfer_test.cpp
  snapshot_window_test.cpp
  standing_test.cpp
  start_progress_test.cpp
  status_test.cpp
  stop_preparation_test.cpp
  trust_test.cpp
  versions_test.cpp
  without_leader_test.cpp
  witness_test.cpp
  USES replica_by_hand)
