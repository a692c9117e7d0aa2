cmake_minimum_required(VERSION 3.25)
project(on_disk LANGUAGES CXX)

find_package(libraft REQUIRED)
add_executable(on_disk on_disk.cpp)
target_link_libraries(on_disk PRIVATE libraft::raft)
