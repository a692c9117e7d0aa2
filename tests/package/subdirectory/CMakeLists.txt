cmake_minimum_required(VERSION 3.25)
project(counter LANGUAGES CXX)

# A user writes GIT_REPOSITORY and GIT_TAG here; the test points it to this very source tree.
include(FetchContent)
FetchContent_Declare(libraft URL unused)
FetchContent_MakeAvailable(libraft)

add_executable(counter ${libraft_SOURCE_DIR}/libraft/examples/counter.cpp)
target_link_libraries(counter PRIVATE libraft::raft)
add_executable(tutorial ${libraft_SOURCE_DIR}/libraft/examples/tutorial/main.cpp)
target_link_libraries(tutorial PRIVATE libraft::raft)
add_executable(simulate ${libraft_SOURCE_DIR}/libraft/examples/tutorial/simulate.cpp)
target_link_libraries(simulate PRIVATE libraft::sim)
add_executable(partition ${libraft_SOURCE_DIR}/libraft/examples/tutorial/partition.cpp)
target_link_libraries(partition PRIVATE libraft::sim)

# Whoever contains libraft decides on the build by themselves.
foreach(setting CMAKE_BUILD_TYPE CMAKE_CXX_STANDARD CMAKE_POSITION_INDEPENDENT_CODE BUILD_TESTING)
  if(${setting})
    message(FATAL_ERROR "libraft set ${setting} in the project that contains it")
  endif()
endforeach()
if(TARGET kvserver OR TARGET raft_tests)
  message(FATAL_ERROR "libraft brought its server or its tests into the project that contains it")
endif()
