if(LIBRAFT_SANITIZE)
  return()
endif()

find_package(RocksDB REQUIRED)
add_executable(simulate_rocksdb EXCLUDE_FROM_ALL
  ${PROJECT_SOURCE_DIR}/libraft/examples/simulate_rocksdb.cpp)
target_link_libraries(simulate_rocksdb PRIVATE libraft::sim RocksDB::rocksdb-shared libraft_flags)
add_dependencies(raft_tests simulate_rocksdb)
raft_register(durable_example_simulated COMMAND simulate_rocksdb 1..12)
