# Added from tests/kvserver/store. ../kv_store_test.cpp runs the same subject in the tests.
add_executable(kv-sim EXCLUDE_FROM_ALL main.cpp)
target_include_directories(kv-sim PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(kv-sim PRIVATE raft_sim kvserver_store raft_rocks libraft_flags)
raft_register(kv_sim_program COMMAND kv-sim --machine-version=2 61..62)
