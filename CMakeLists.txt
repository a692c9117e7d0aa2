cmake_minimum_required(VERSION 3.25)
project(libraft VERSION 0.7.0 LANGUAGES CXX
        DESCRIPTION "Raft consensus in C++20, and a key-value server on it")

# Nothing here may change how a parent project is built: what is global is set at the top only.
option(LIBRAFT_ONLY "Build the library alone, unless an option below says otherwise" OFF)
set(all_by_default ${PROJECT_IS_TOP_LEVEL})
if(LIBRAFT_ONLY)
  set(all_by_default OFF)
endif()
option(LIBRAFT_BUILD_KVSERVER "Build the key-value server" ${all_by_default})
option(LIBRAFT_BUILD_RAFT_SIM "Build the simulator's command" ${all_by_default})
option(LIBRAFT_BUILD_TESTS "Build the tests" ${all_by_default})
option(LIBRAFT_INSTALL "Make the install rules" ${PROJECT_IS_TOP_LEVEL})
option(LIBRAFT_STATIC_ROCKSDB "Link the static RocksDB even if there is a shared one" OFF)

list(APPEND CMAKE_MODULE_PATH ${CMAKE_CURRENT_SOURCE_DIR}/libraft/cmake)
include(toolchain)
include(packages)
include(libraft-rocksdb)
libraft_choose_rocksdb(GLOBAL)

add_subdirectory(libraft)
if(LIBRAFT_BUILD_KVSERVER)
  add_subdirectory(kvserver)
endif()
if(PROJECT_IS_TOP_LEVEL AND LIBRAFT_INSTALL)
  include(debian)
endif()
if(LIBRAFT_BUILD_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()

# Most targets ask for a unity build, which is quicker as a whole but compiles a layer for each edit.
if(PROJECT_IS_TOP_LEVEL AND DEFINED CMAKE_UNITY_BUILD AND NOT CMAKE_UNITY_BUILD)
  libraft_compile_files_alone(${PROJECT_SOURCE_DIR})
endif()
