# The project that hosts.py configures for each habit. The folder HABIT holds the habit's files.
cmake_minimum_required(VERSION 3.16)
project(host LANGUAGES CXX)
if(NOT HABIT)  # CMake only examines the compiler.
  return()
endif()

list(APPEND CMAKE_MODULE_PATH ${HABIT})
include(${HABIT}/before.cmake NO_POLICY_SCOPE)

set(settings CMAKE_BUILD_TYPE CMAKE_CXX_STANDARD CMAKE_CXX_FLAGS CMAKE_POSITION_INDEPENDENT_CODE
             CMAKE_MODULE_PATH CMAKE_PROJECT_VERSION BUILD_SHARED_LIBS BUILD_TESTING)
if(NOT LIBRAFT_INSTALL)
  list(APPEND settings CMAKE_INSTALL_LIBDIR)
endif()
foreach(setting ${settings})
  set(earlier_${setting} "${${setting}}")
endforeach()

if(WAY STREQUAL find_package)
  find_package(libraft REQUIRED)
else()
  add_subdirectory(${SOURCE} libraft)
endif()

foreach(setting ${settings})
  if(KEEPS_SETTINGS AND NOT "${${setting}}" STREQUAL "${earlier_${setting}}")
    message(SEND_ERROR "libraft has changed ${setting} to ${${setting}}")
  endif()
endforeach()

add_executable(program server.cpp counter.cpp)
target_link_libraries(program PRIVATE libraft::raft)

add_executable(compaction EXCLUDE_FROM_ALL compaction.cpp counter.cpp)
add_executable(log_locale EXCLUDE_FROM_ALL log_locale.cpp)
add_executable(node EXCLUDE_FROM_ALL node.cpp counter.cpp)
foreach(target compaction log_locale node)
  target_link_libraries(${target} PRIVATE libraft::raft)
endforeach()
add_executable(sim_locale EXCLUDE_FROM_ALL sim_locale.cpp)
target_link_libraries(sim_locale PRIVATE libraft::sim)

include(${HABIT}/after.cmake)
