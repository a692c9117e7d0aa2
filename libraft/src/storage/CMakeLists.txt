# Two libraries hold this folder and ../map. The first knows neither RocksDB nor threads, so the
# simulator links it too. The second has the real disk.
raft_layer(storage TOGETHER
  SOURCES
    boot_mark.cpp
    file_snapshot.cpp
    identity.cpp
    keys.cpp
    log_records.cpp
    log_store.cpp
    posix.cpp
    record.cpp
    snapshot_files.cpp
    snapshot_format.cpp
    ../map/map_snapshot.cpp
    ../map/memory_map.cpp
    ../map/btree/builder.cpp
    ../map/btree/page.cpp
    ../map/btree/reading.cpp
    ../map/btree/rebuild.cpp
    ../map/btree/tree.cpp
  USES raft_protocol raft_util)
# Each describes a format of its own, with the same names as the others.
set_source_files_properties(file_snapshot.cpp identity.cpp posix.cpp snapshot_format.cpp
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

raft_layer(rocks TOGETHER
  SOURCES
    disk_space.cpp
    rocks/blob_collector.cpp
    rocks/compaction_pool.cpp
    rocks/damaged_ranges.cpp
    rocks/directory_lock.cpp
    rocks/engine_options.cpp
    rocks/manifest_check.cpp
    rocks/manifest_fields.cpp
    rocks/manifest_summary.cpp
    rocks/open_folder.cpp
    rocks/posix_files.cpp
    rocks/rocks_common.cpp
    rocks/rocks_engine.cpp
    rocks/rocks_iterator.cpp
    rocks/storage_thread.cpp
    rocks/sync_watch.cpp
    rocks/synced_ends.cpp
    rocks/wal_files.cpp
    rocks/wal_framing.cpp
    rocks/wal_tail.cpp
    ../map/rocks/disk_map.cpp
    ../map/rocks/gaps.cpp
    ../map/rocks/map_database.cpp
    ../map/rocks/map_files.cpp
    ../map/rocks/map_folder.cpp
    ../map/rocks/map_options.cpp
    ../map/rocks/map_scan.cpp
    ../map/rocks/rocks_splitter.cpp
    ../map/rocks/rocks_tables.cpp
    ../map/rocks/space_reclaimer.cpp
    ../map/rocks/staged_changes.cpp
  USES raft_storage raft_util libraft::rocksdb Threads::Threads)
# g++ takes a file that is read with others for a header, whose classes must not keep local types.
set_source_files_properties(rocks/manifest_summary.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# Sets `variable` to whether the target, or a library that it links, is an alias or is made by this
# build. try_compile can link neither.
function(libraft_needs_building variable target)
  set(${variable} FALSE PARENT_SCOPE)
  libraft_link_closure(names ${target})
  foreach(name ${names})
    if(TARGET ${name})
      get_property(is_imported TARGET ${name} PROPERTY IMPORTED)
      get_property(aliased TARGET ${name} PROPERTY ALIASED_TARGET)
      if(NOT is_imported OR aliased)
        set(${variable} TRUE PARENT_SCOPE)
      endif()
    endif()
  endforeach()
endfunction()

# RocksDB's own release build has no RTTI, and a class with RTTI cannot derive from one without. A
# RocksDB that is not built yet cannot be tested, and counts as having none.
include(CheckCXXSourceCompiles)
libraft_needs_building(is_unbuilt libraft::rocksdb)
if(NOT is_unbuilt)
  set(CMAKE_REQUIRED_LIBRARIES libraft::rocksdb Threads::Threads)
  set(CMAKE_TRY_COMPILE_TARGET_TYPE EXECUTABLE)
  check_cxx_source_compiles([[
    #include <typeinfo>
    namespace rocksdb { class Logger { public: virtual ~Logger(); }; }
    int main() { return *typeid(rocksdb::Logger).name(); }]] LIBRAFT_ROCKSDB_HAS_RTTI)
endif()
if(NOT LIBRAFT_ROCKSDB_HAS_RTTI)
  get_target_property(sources raft_rocks SOURCES)
  foreach(source ${sources})
    file(STRINGS ${source} derived REGEX "public rocksdb::")
    if(derived)
      set_source_files_properties(${source} PROPERTIES
        COMPILE_OPTIONS -fno-rtti SKIP_PRECOMPILE_HEADERS ON)
    endif()
  endforeach()
endif()
