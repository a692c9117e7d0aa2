# libraft with the RocksDB of a package manager, which is static and may lack RTTI. Catches a link
# line that names the shared library, in the build or in the installed package.

include(${FOLDER}/settings.cmake)
set(work ${FOLDER}/static_rocksdb)
file(REMOVE_RECURSE ${work})

function(run)
  execute_process(COMMAND ${ARGN} COMMAND_ECHO STDOUT COMMAND_ERROR_IS_FATAL ANY)
endfunction()

function(output_of variable)
  execute_process(COMMAND ${ARGN} OUTPUT_VARIABLE output OUTPUT_STRIP_TRAILING_WHITESPACE
                  COMMAND_ERROR_IS_FATAL ANY)
  set(${variable} "${output}" PARENT_SCOPE)
endfunction()

# A package with the static target alone.
function(make_package name archive)
  file(WRITE ${work}/${name}/RocksDBConfig.cmake "
    add_library(RocksDB::rocksdb STATIC IMPORTED)
    set_target_properties(RocksDB::rocksdb PROPERTIES IMPORTED_LOCATION ${archive}
                          INTERFACE_LINK_LIBRARIES \"gflags;snappy;z;bz2;lz4;zstd\")")
endfunction()

# The user's program runs, and has RocksDB within it.
function(expect_static_program name)
  run(${CMAKE_COMMAND} -G Ninja -S ${SOURCE}/tests/release/package/static_rocksdb -B ${work}/${name}
      -DCMAKE_CXX_COMPILER=${CXX} -DCMAKE_PREFIX_PATH=${FOLDER}/prefix ${ARGN})
  run(${CMAKE_COMMAND} --build ${work}/${name})
  run(${work}/${name}/on_disk ${work}/${name}/map)
  output_of(libraries readelf --dynamic ${work}/${name}/on_disk)
  if(libraries MATCHES librocksdb OR NOT EXISTS ${work}/${name}/map/CURRENT)
    message(FATAL_ERROR "${name}: the program has not used a static RocksDB:\n${libraries}")
  endif()
endfunction()

# libraft configures with a package, and would compile exactly these files without RTTI.
function(expect_without_rtti package)
  run(${CMAKE_COMMAND} -G Ninja -S ${SOURCE} -B ${work}/${package}/build -DLIBRAFT_ONLY=ON
      -DCMAKE_CXX_COMPILER=${CXX} -DRocksDB_DIR=${work}/${package})
  output_of(commands ninja -C ${work}/${package}/build -t commands libraft_raft)
  string(REGEX MATCHALL "-fno-rtti[^\n]*" files "${commands}")
  list(TRANSFORM files REPLACE ".*/" "")
  list(SORT files)
  if(NOT "${files}" STREQUAL "${ARGN}")
    message(FATAL_ERROR "${package}: without RTTI are '${files}', and not '${ARGN}'")
  endif()
endfunction()

output_of(archive ${CXX} -print-file-name=librocksdb.a)
make_package(static ${archive})
expect_static_program(only_static -DRocksDB_DIR=${work}/static)
expect_without_rtti(static)

# Under another name, the type information of a class is as good as absent.
make_package(no_rtti ${work}/no_rtti/librocksdb.a)
run(objcopy --redefine-sym _ZTIN7rocksdb6LoggerE=hidden ${archive} ${work}/no_rtti/librocksdb.a)
expect_without_rtti(no_rtti
  gaps.cpp manifest_summary.cpp map_database.cpp map_files.cpp rocks_common.cpp
  rocks_iterator.cpp rocks_splitter.cpp rocks_tables.cpp sync_watch.cpp wal_files.cpp)
file(REMOVE_RECURSE ${work})
