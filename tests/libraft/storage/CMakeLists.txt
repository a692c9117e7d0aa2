# ThreadSanitizer is for our own threads alone: the schema has no threads, and it does not see how
# RocksDB's own threads synchronise, and takes what they hand over for races.
if(NOT LIBRAFT_SANITIZE MATCHES thread)
  # The schema, over the simulated disk only.
  raft_test(storage_schema_test QUICK
    SOURCES
      boot_mark_test.cpp
      format_golden_test.cpp
      identity_test.cpp
      log_crash_test.cpp
      log_model.cpp
      log_rot_test.cpp
      log_store_test.cpp
      snapshot_crash_test.cpp
      snapshot_files_test.cpp
    USES raft_sim raft_storage raft_protocol raft_util)

  # The real disk: RocksDB, POSIX files, locks.
  raft_test(storage_disk_test
    SOURCES
      block_cache_test.cpp
      busy_readers_test.cpp
      compaction_pool_test.cpp
      directory_lock_test.cpp
      disk_journal.cpp
      disk_space_test.cpp
      example_scan_test.cpp
      fault_file_system.cpp
      file_system_test.cpp
      folder_sync_test.cpp
      full_map_test.cpp
      kv_engine_test.cpp
      map_shortage_test.cpp
      open_tables_test.cpp
      ordered_map_test.cpp
      rocks_errors_test.cpp
      rocks_power_cut_test.cpp
    USES raft_rocks raft_sim raft_storage raft_protocol raft_util libraft::rocksdb)
  target_include_directories(storage_disk_test PRIVATE ${PROJECT_SOURCE_DIR}/libraft)
endif()

# Every place at which the disk can fail, one after the other: thousands of databases are opened. A
# sanitizer would see nothing that it does not see in the tests above.
if(NOT LIBRAFT_SANITIZE)
  raft_test_program(storage_crash_test
    SOURCES
      disk_journal.cpp
      fault_file_system.cpp
      log_model.cpp
      map_faults_test.cpp
      rocks_blobs_test.cpp
      rocks_crash_test.cpp
      rocks_damage_test.cpp
      rocks_failures_test.cpp
      rocks_rot_test.cpp
      rocks_workload.cpp
      watched_env.cpp
    USES raft_rocks raft_sim raft_storage raft_protocol raft_util libraft::rocksdb)
  raft_register(storage_crash_test COMMAND storage_crash_test PROPERTIES COST 1 TIMEOUT 1800)
  # Apart, because it defines pread() for the whole program.
  raft_test(storage_damage_test QUICK
    SOURCES
      bad_blocks_test.cpp
      damaged_erasure_test.cpp
      lost_end_test.cpp
      map_folder_test.cpp
      open_folder_test.cpp
    USES raft_rocks raft_replica raft_storage raft_protocol raft_util libraft::rocksdb)
  # Apart, because it defines pread() in another way, and preadv2().
  raft_test(storage_page_cache_test
    SOURCES page_cache_test.cpp
    USES raft_rocks raft_storage raft_protocol raft_util libraft::rocksdb)
  # Apart, because it replaces operator new.
  raft_test(storage_manifest_test
    SOURCES
      counted_heap.cpp
      disk_journal.cpp
      fault_file_system.cpp
      manifest_test.cpp
      torn_manifest_test.cpp
      watched_env.cpp
    USES raft_rocks raft_storage raft_protocol raft_util libraft::rocksdb)
  # Apart, because it defines pthread_create().
  raft_test(storage_thread_limit_test
    SOURCES thread_limit_test.cpp
    USES raft_rocks raft_storage raft_protocol raft_util ${CMAKE_DL_LIBS})
  # Apart, because it defines statvfs() and fallocate().
  raft_test(storage_reclaim_test
    SOURCES space_reclaimer_test.cpp
    USES raft_rocks raft_storage raft_protocol raft_util libraft::rocksdb)
  raft_register(rocksdb_versions
    COMMAND ${CMAKE_COMMAND} -DCXX=${CMAKE_CXX_COMPILER}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/rocksdb_versions.cmake)
endif()

# Apart, so that it can run under ThreadSanitizer without waiting for the others.
raft_test(storage_thread_test QUICK
  SOURCES
    storage_thread_test.cpp
    storage_thread_space_test.cpp
  USES raft_rocks raft_storage raft_protocol raft_util)

# Apart, because it replaces operator new. It runs under both sanitizers.
raft_test_program(storage_memory_map_test
  SOURCES
    counted_heap.cpp
    memory_map_test.cpp
  USES raft_storage raft_protocol raft_util Threads::Threads)
if(LIBRAFT_SANITIZE MATCHES thread)
  set(cases "[threads]")
  raft_register(storage_memory_map_test.one_thread COMMAND storage_memory_map_test "~[threads]")
  # Only as a C compiler does clang leave out the sanitizer's operator new.
  target_link_libraries(storage_memory_map_test PRIVATE
    "$<$<CXX_COMPILER_ID:Clang>:--driver-mode=gcc;stdc++;m>")
endif()
raft_register(storage_memory_map_test QUICK COMMAND storage_memory_map_test ${cases})
