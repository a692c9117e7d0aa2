cmake_minimum_required(VERSION 3.25)
project(work_queue LANGUAGES CXX)

if(NOT TARGET libraft::raft)
  find_package(libraft REQUIRED)
endif()

add_executable(work_queue main.cpp)
target_link_libraries(work_queue PRIVATE libraft::raft)

add_executable(work_queue_v2 main.cpp)
target_compile_definitions(work_queue_v2 PRIVATE RELEASE_2)
target_link_libraries(work_queue_v2 PRIVATE libraft::raft)

add_executable(simulate_work_queue simulate.cpp)
target_link_libraries(simulate_work_queue PRIVATE libraft::sim libraft::raft)
