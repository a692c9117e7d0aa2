# Installs the library into a temporary folder and builds an example against it in the three ways
# that users have; each way runs what it built.

find_program(clang NAMES clang++-14 clang++)
if(NOT clang)
  set(clang ${CMAKE_CXX_COMPILER})
endif()

file(CONFIGURE OUTPUT settings.cmake CONTENT [[
set(SOURCE "@PROJECT_SOURCE_DIR@")
set(BUILD "@PROJECT_BINARY_DIR@")
set(CXX "@CMAKE_CXX_COMPILER@")
set(CLANG "@clang@")
set(ENV{CMAKE_CXX_COMPILER_LAUNCHER} "@CMAKE_CXX_COMPILER_LAUNCHER@")
]] @ONLY)

add_dependencies(raft_tests libraft_core libraft_raft libraft_raftctl libraft_sim)
foreach(way install abi find_package hosts parent pkg_config readme tutorial)
  raft_register(package.${way}
    COMMAND ${CMAKE_COMMAND} -DWAY=${way} -DFOLDER=${CMAKE_CURRENT_BINARY_DIR}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/run.cmake
    PROPERTIES TIMEOUT 1200)
endforeach()
set_tests_properties(${test_prefix}package.install PROPERTIES FIXTURES_SETUP installed)
set_tests_properties(${test_prefix}package.find_package ${test_prefix}package.pkg_config
                     ${test_prefix}package.readme ${test_prefix}package.abi ${test_prefix}package.tutorial
                     ${test_prefix}package.hosts PROPERTIES FIXTURES_REQUIRED installed)

# For our warnings and linters; package.find_package runs it.
add_executable(drive_the_core EXCLUDE_FROM_ALL
  ${PROJECT_SOURCE_DIR}/libraft/examples/drive_the_core.cpp)
target_link_libraries(drive_the_core PRIVATE libraft::core libraft_flags test_flags)
add_dependencies(raft_tests drive_the_core)

raft_register(package.static_rocksdb
  COMMAND ${CMAKE_COMMAND} -DFOLDER=${CMAKE_CURRENT_BINARY_DIR}
          -P ${CMAKE_CURRENT_SOURCE_DIR}/static_rocksdb.cmake
  PROPERTIES FIXTURES_REQUIRED installed)

if(TARGET kvserver)
  add_dependencies(raft_tests kvserver kvctl)
  raft_register(package.debs
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/debs.sh ${PROJECT_BINARY_DIR} ${PROJECT_VERSION})
  raft_register(package.image COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/image.sh)
  raft_register(package.training
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/training.sh $<TARGET_FILE:kvserver>)
endif()

# package.tutorial builds these files as the tutorial does. This target gives editors their flags.
add_library(tutorial_sources OBJECT EXCLUDE_FROM_ALL
  ${PROJECT_SOURCE_DIR}/libraft/examples/tutorial/main.cpp
  ${PROJECT_SOURCE_DIR}/libraft/examples/tutorial/partition.cpp)
target_link_libraries(tutorial_sources PRIVATE raft_util_headers libraft_flags)
