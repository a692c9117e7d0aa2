cmake_minimum_required(VERSION 3.25)
project(counter LANGUAGES CXX)

find_package(libraft 0.1 REQUIRED COMPONENTS core sim)
if(TARGET RocksDB::rocksdb-shared)
  message(FATAL_ERROR "the simulator alone needs no RocksDB")
endif()
find_package(libraft 0.1 REQUIRED)

add_executable(counter ${EXAMPLES}/counter.cpp)
target_link_libraries(counter PRIVATE libraft::raft)

# The bare algorithm has headers of its own and needs nothing but the standard library.
add_executable(drive_the_core ${EXAMPLES}/drive_the_core.cpp)
target_link_libraries(drive_the_core PRIVATE libraft::core)

add_subdirectory(${EXAMPLES}/ledger ledger)
