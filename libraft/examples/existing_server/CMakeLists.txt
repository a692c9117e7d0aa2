cmake_minimum_required(VERSION 3.25)
project(counters LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 11)

if(NOT TARGET libraft::raft)
  include(FetchContent)
  FetchContent_Declare(libraft GIT_REPOSITORY ${LIBRAFT_URL} GIT_TAG ${LIBRAFT_COMMIT})
  FetchContent_MakeAvailable(libraft)
endif()

add_library(replication STATIC replication.cpp)
target_link_libraries(replication PRIVATE libraft::raft)
add_executable(counters main.cpp)
target_link_libraries(counters PRIVATE replication)

add_executable(test_counters test.cpp)
target_link_libraries(test_counters PRIVATE libraft::sim)
