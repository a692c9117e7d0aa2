cmake_minimum_required(VERSION 3.25)
project(libraft VERSION 0.15.0 LANGUAGES CXX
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

# project() gives its version to a parent that has none, and CPack would use it.
if(NOT PROJECT_IS_TOP_LEVEL AND NOT ${CMAKE_PROJECT_NAME}_VERSION AND
   CMAKE_PROJECT_VERSION STREQUAL PROJECT_VERSION)
  foreach(part "" _MAJOR _MINOR _PATCH _TWEAK)
    unset(CMAKE_PROJECT_VERSION${part} CACHE)
  endforeach()
endif()

# These are included by their paths, because a parent may have modules of the same names.
include(${PROJECT_SOURCE_DIR}/libraft/cmake/toolchain.cmake)
include(${PROJECT_SOURCE_DIR}/libraft/cmake/packages.cmake)

add_subdirectory(libraft)
if(LIBRAFT_BUILD_RAFT_SIM)  # It needs no other test, and is built beside the library.
  add_subdirectory(tests/simulation/raft-sim libraft/raft-sim)
endif()
if(LIBRAFT_BUILD_KVSERVER)
  add_subdirectory(kvserver)
endif()
if(PROJECT_IS_TOP_LEVEL AND LIBRAFT_INSTALL)
  include(${PROJECT_SOURCE_DIR}/libraft/cmake/debian.cmake)
endif()
if(LIBRAFT_BUILD_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()

# Most targets ask for a unity build, which is quicker as a whole but compiles a layer for each edit.
if(PROJECT_IS_TOP_LEVEL AND DEFINED CMAKE_UNITY_BUILD AND NOT CMAKE_UNITY_BUILD)
  libraft_compile_files_alone(${PROJECT_SOURCE_DIR})
endif()
