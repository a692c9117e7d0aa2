# A project with many habits at once, which builds libraft from its sources.
cmake_minimum_required(VERSION 3.25)
project(parent LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 17)
set(CMAKE_UNITY_BUILD ON)
set(BUILD_SHARED_LIBS ON)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
add_compile_options(-Wall -Wextra -Werror -fno-rtti)
add_compile_definitions(BOOST_ASIO_NO_DEPRECATED)

# It has a module and a header with the names of libraft's, and its own find module.
set(own ${PROJECT_BINARY_DIR}/own)
file(WRITE ${own}/toolchain.cmake [[message(FATAL_ERROR "libraft has read the parent's module")]])
file(WRITE ${own}/util/log.hpp "#error libraft has read a header of the parent\n")
file(WRITE ${own}/FindRocksDB.cmake [[
  find_path(ROCKSDB_INCLUDE_DIR rocksdb/db.h REQUIRED)
  find_library(ROCKSDB_LIBRARY rocksdb REQUIRED)]])
list(APPEND CMAKE_MODULE_PATH ${own})
include_directories(${own})
find_package(RocksDB)

# A user writes GIT_REPOSITORY and GIT_TAG here; the test points it to this very source tree.
include(FetchContent)
FetchContent_Declare(libraft URL unused)
FetchContent_MakeAvailable(libraft)

add_executable(counter ${libraft_SOURCE_DIR}/libraft/examples/counter.cpp)
target_link_libraries(counter PRIVATE libraft::raft)
add_executable(simulate ${libraft_SOURCE_DIR}/libraft/examples/tutorial/simulate.cpp)
target_link_libraries(simulate PRIVATE libraft::sim)
install(TARGETS counter)

# This program, with its main(), lives in a shared library.
add_library(service ../host/server.cpp ../host/counter.cpp)
target_link_libraries(service PRIVATE libraft::raft)
set_source_files_properties(../host/server.cpp PROPERTIES COMPILE_OPTIONS -fvisibility=default)
file(TOUCH ${own}/empty.cc)
add_executable(launcher ${own}/empty.cc)
target_link_libraries(launcher PRIVATE service)

enable_testing()
add_test(NAME service COMMAND launcher)
add_test(NAME simulation COMMAND simulate 1..2)
