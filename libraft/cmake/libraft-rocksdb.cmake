# Makes libraft::rocksdb, the RocksDB that libraft links: the shared library, or the static one if
# there is no other or LIBRAFT_STATIC_ROCKSDB is set. The build and the installed package both read
# this file after they have found RocksDB, and the archives work with either choice.

# libraft_choose_rocksdb([GLOBAL])
function(libraft_choose_rocksdb)
  if(TARGET libraft::rocksdb)
    return()
  elseif(TARGET RocksDB::rocksdb-shared AND NOT LIBRAFT_STATIC_ROCKSDB)
    set(chosen RocksDB::rocksdb-shared)
  elseif(TARGET RocksDB::rocksdb)
    set(chosen RocksDB::rocksdb)
  else()
    message(FATAL_ERROR "libraft needs the target RocksDB::rocksdb, or RocksDB::rocksdb-shared "
                        "without LIBRAFT_STATIC_ROCKSDB. The package in ${RocksDB_DIR} lacks it.")
  endif()
  add_library(libraft::rocksdb INTERFACE IMPORTED ${ARGN})
  set_target_properties(libraft::rocksdb PROPERTIES INTERFACE_LINK_LIBRARIES ${chosen})
endfunction()
