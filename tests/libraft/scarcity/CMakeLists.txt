# A sanitizer's runtime does not go with a preloaded library.
if(LIBRAFT_SANITIZE OR NOT TARGET kvserver)
  return()
endif()

add_executable(scarcity_shards EXCLUDE_FROM_ALL shards.cpp)
target_link_libraries(scarcity_shards PRIVATE libraft::raft libraft_flags)
target_compile_options(scarcity_shards PRIVATE ${test_options})
add_library(scarcity_shim MODULE EXCLUDE_FROM_ALL ../../kvserver/system/scarcity_shim.cpp)
target_link_libraries(scarcity_shim PRIVATE ${CMAKE_DL_LIBS})

find_program(python python3 REQUIRED)
set(table ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/table.py
  $<TARGET_FILE:kvserver> $<TARGET_FILE:scarcity_shards> $<TARGET_FILE:scarcity_shim>)
raft_register(scarcity COMMAND ${table} busy margin-passing margin-overwrite groups-slow)
raft_register(scarcity.all COMMAND ${table} PROPERTIES TIMEOUT 1200)
raft_register(scarcity.threads COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/threads.py
  $<TARGET_FILE:kvserver> $<TARGET_FILE:scarcity_shards> $<TARGET_FILE:scarcity_shim>)
