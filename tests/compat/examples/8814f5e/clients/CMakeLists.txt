# Gets the C++ client of release 8814f5e in either way. Configuring fails if a target is missing.
cmake_minimum_required(VERSION 3.25)
project(cache_user LANGUAGES CXX)

if(CLIENT)
  add_subdirectory(${CLIENT} client)
else()
  find_package(kvserver-client REQUIRED)
endif()
add_executable(cache_user cache_user.cpp)
target_link_libraries(cache_user PRIVATE kvserver::client kvserver::client_tls)
