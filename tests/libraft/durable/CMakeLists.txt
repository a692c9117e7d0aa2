# ThreadSanitizer does not see how RocksDB's own threads synchronise.
if(LIBRAFT_SANITIZE MATCHES thread)
  return()
endif()

raft_test(durable_test
  SOURCES file_snapshot_test.cpp own_disk_test.cpp prior_state_test.cpp
    ${PROJECT_SOURCE_DIR}/tests/kvserver/system/ports.cpp
  USES libraft::raft)
target_include_directories(durable_test PRIVATE ${PROJECT_SOURCE_DIR}/libraft)

if(LIBRAFT_SANITIZE)
  return()
endif()

add_executable(rocksdb_node EXCLUDE_FROM_ALL ${PROJECT_SOURCE_DIR}/libraft/examples/rocksdb_node.cpp)
target_link_libraries(rocksdb_node PRIVATE libraft::raft libraft_flags)
add_executable(simulate_rocksdb EXCLUDE_FROM_ALL
  ${PROJECT_SOURCE_DIR}/libraft/examples/simulate_rocksdb.cpp)
target_link_libraries(simulate_rocksdb PRIVATE libraft::sim libraft::rocksdb libraft_flags)
add_dependencies(raft_tests rocksdb_node simulate_rocksdb)

find_program(python python3 REQUIRED)
raft_register(durable_example
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/rocksdb_example.py $<TARGET_FILE:rocksdb_node>)
raft_register(durable_example_simulated COMMAND simulate_rocksdb 1..12)
