# The schema knows only KvEngine and FileSystem; file_snapshot serves simulated machines too. What links RocksDB and threads is apart.
raft_layer(storage TOGETHER
  SOURCES
    boot_mark.cpp
    btree/builder.cpp
    btree/page.cpp
    btree/reading.cpp
    btree/rebuild.cpp
    btree/tree.cpp
    file_snapshot.cpp
    identity.cpp
    keys.cpp
    log_records.cpp
    log_store.cpp
    map_snapshot.cpp
    memory_map.cpp
    posix.cpp
    record.cpp
    snapshot_files.cpp
    snapshot_format.cpp
  USES raft_protocol raft_util)
# Each describes a format of its own, with the same names as the others.
set_source_files_properties(file_snapshot.cpp identity.cpp posix.cpp snapshot_format.cpp
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

raft_layer(rocks TOGETHER
  SOURCES
    compaction/pool.cpp
    compaction/rocks_splitter.cpp
    directory_lock.cpp
    disk_map.cpp
    disk_space.cpp
    manifest/summary.cpp
    map_database.cpp
    map_folder.cpp
    posix_files.cpp
    rocks_common.cpp
    rocks_engine.cpp
    rocks_iterator.cpp
    storage_thread.cpp
    synced_ends.cpp
    wal_files.cpp
    wal_tail.cpp
  USES raft_storage raft_util libraft::rocksdb Threads::Threads)
# g++ takes a file that is read with others for a header, whose classes must not keep local types.
set_source_files_properties(manifest/summary.cpp rocks_engine.cpp
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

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
