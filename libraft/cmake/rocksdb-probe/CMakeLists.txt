# If ARCHIVE is the static library of the package in RocksDB_DIR, this project writes the libraries
# that it needs into libraries.txt. libraft-rocksdb.cmake configures it.
cmake_minimum_required(VERSION 3.19...3.25)
project(rocksdb_probe LANGUAGES CXX)
include(../libraft-inspect.cmake)

find_package(RocksDB CONFIG REQUIRED)
get_target_property(packaged RocksDB::rocksdb LOCATION)
file(REAL_PATH ${packaged} packaged)
if(NOT packaged STREQUAL ARCHIVE)
  message(FATAL_ERROR "The package is for ${packaged}.")
endif()

libraft_link_closure(items RocksDB::rocksdb)
list(REMOVE_ITEM items RocksDB::rocksdb)
set(libraries "")
foreach(item ${items})
  if(TARGET ${item})
    get_target_property(type ${item} TYPE)
    if(type STREQUAL INTERFACE_LIBRARY)
      continue()
    endif()
    get_target_property(item ${item} LOCATION)
  elseif(item MATCHES "[<>]")  # A generator expression may name targets that exist only here.
    continue()
  endif()
  # The system's libraries are linked by name, which also works with -static.
  if(item MATCHES "^(.*)/lib([^/]+)\\.so[.0-9]*$" AND
     CMAKE_MATCH_1 IN_LIST CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES)
    set(item -l${CMAKE_MATCH_2})
  endif()
  list(APPEND libraries ${item})
endforeach()
file(WRITE ${PROJECT_BINARY_DIR}/libraries.txt "${libraries}")
