# Which versions of RocksDB the build accepts. Run with cmake -DCXX=COMPILER -P.
cmake_minimum_required(VERSION 3.25)
set(libraft ${CMAKE_CURRENT_LIST_DIR}/../../../libraft)

# With a version, this script stands in for a project that has found it.
if(DEFINED RocksDB_VERSION)
  include(${libraft}/cmake/libraft-rocksdb.cmake)
  libraft_check_rocksdb(refusal ${RocksDB_VERSION} "the test")
  if(refusal)
    message(FATAL_ERROR "${refusal}")
  endif()
  return()
endif()

# The preprocessor must refuse the same versions as CMake. It gets none of the system's headers.
function(expect_from_preprocessor wanted version)
  string(REGEX REPLACE "(.*)\\.(.*)\\.(.*)"
    "-DROCKSDB_MAJOR=\\1;-DROCKSDB_MINOR=\\2;-DROCKSDB_PATCH=\\3" macros ${version})
  execute_process(
    COMMAND ${CXX} -std=c++20 -M -MG -nostdinc ${macros} -I${libraft}/src
            ${libraft}/src/storage/rocks/rocks_common.cpp
    OUTPUT_QUIET ERROR_VARIABLE message)
  if(NOT message MATCHES "${wanted}")
    message(SEND_ERROR "RocksDB ${version}: expected \"${wanted}\" of ${CXX}, got \"${message}\"")
  endif()
endfunction()

function(expect wanted)
  foreach(version IN LISTS ARGN)
    execute_process(
      COMMAND ${CMAKE_COMMAND} -DRocksDB_VERSION=${version} -P ${CMAKE_CURRENT_LIST_FILE}
      OUTPUT_QUIET ERROR_VARIABLE message)
    if(NOT message MATCHES "${wanted}")
      message(SEND_ERROR "RocksDB ${version}: expected \"${wanted}\", got \"${message}\"")
    endif()
    expect_from_preprocessor(${wanted} ${version})
  endforeach()
endfunction()

expect("^$" 7.8.3 7.10.2 8.0.0 8.3.3 8.5.1 8.5.4 8.6.3 8.9.1 8.10.0 11.0.4)
expect("7.8 or newer" 7.7.8)
expect("can lose data" 8.1.0 8.1.1 8.2.1 8.3.2 8.4.0 8.5.0 8.6.0 8.6.2)
