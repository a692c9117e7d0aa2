cmake_minimum_required(VERSION 3.25)
project(libraft VERSION 0.2.0 LANGUAGES CXX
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

list(APPEND CMAKE_MODULE_PATH ${CMAKE_CURRENT_SOURCE_DIR}/libraft/cmake)
include(toolchain)
include(packages)

add_subdirectory(libraft)
if(LIBRAFT_BUILD_KVSERVER)
  add_subdirectory(kvserver)
endif()
if(LIBRAFT_BUILD_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
