if(NOT LIBRAFT_SANITIZE MATCHES thread)
  raft_test(kv_test QUICK SOURCES change_history_test.cpp data_bound_test.cpp eviction_test.cpp fill_claims_test.cpp integrity_test.cpp kv_command_test.cpp kv_machine_test.cpp kv_snapshot_test.cpp
    pins_test.cpp released_rules_test.cpp rocks_store_test.cpp segments_test.cpp tombstones_test.cpp USES kvserver_store raft_rocks raft_util libraft::rocksdb)
  set_property(TEST ${test_prefix}kv_test PROPERTY COST 1)  # It takes long, so it begins early.
  # Apart, since it replaces operator new.
  raft_test(kv_restore_memory_test QUICK SOURCES restore_memory_test.cpp ../../libraft/storage/counted_heap.cpp
    USES kvserver_store raft_rocks raft_util)
  set_source_files_properties(../../libraft/storage/counted_heap.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endif()

# Apart, since it measures the memory of its process, which a sanitizer would multiply.
if(NOT LIBRAFT_SANITIZE)
  raft_test(kv_memory_test SOURCES spare_memory_test.cpp USES kvserver_http libraft::raft)
  if(kvserver_jemalloc)
    # Free pages return at once, so that the cases need not wait for jemalloc's thread. Huge pages
    # would be too coarse for so little data.
    raft_register(kv_memory_test.jemalloc
      COMMAND env LD_PRELOAD=${kvserver_jemalloc} MALLOC_CONF=narenas:1,dirty_decay_ms:0,thp:never
              $<TARGET_FILE:kv_memory_test> "[memory]~[glibc],[jemalloc]")
  endif()
  add_subdirectory(../../simulation/sim/kv sim)
endif()

if(kvserver_replaces_crc AND NOT LIBRAFT_SANITIZE)
  raft_test(kv_crc_test QUICK SOURCES rocksdb_crc_test.cpp ${PROJECT_SOURCE_DIR}/kvserver/rocksdb_crc.cpp
    USES libraft::raft ${CMAKE_DL_LIBS})
  # The test itself calls nothing of RocksDB, which must be loaded all the same.
  target_link_options(kv_crc_test PRIVATE LINKER:--no-as-needed)
endif()

# Apart, so that it can run under the thread sanitizer without RocksDB's uninstrumented threads.
raft_test(kv_threads_test QUICK SOURCES memory_store_threads_test.cpp watch_threads_test.cpp
  USES kvserver_http libraft::raft)
