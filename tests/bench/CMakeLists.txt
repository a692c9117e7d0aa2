# The benchmarks are linked as a user's program is.
set(LIBRAFT_LINKS_PRODUCT_FIRST OFF)

add_executable(cache-bench EXCLUDE_FROM_ALL cache_bench.cpp)
target_link_libraries(cache-bench PRIVATE kvserver_store libraft::rocksdb libraft::raft libraft_flags)

add_executable(raft-bench EXCLUDE_FROM_ALL raft_bench.cpp)
target_link_libraries(raft-bench PRIVATE libraft::raft Boost::program_options libraft_flags)

add_executable(deleted-groups-bench EXCLUDE_FROM_ALL deleted_groups.cpp)
target_link_libraries(deleted-groups-bench PRIVATE libraft::raft libraft_flags)

add_executable(typed-bench EXCLUDE_FROM_ALL typed_bench.cpp)
target_include_directories(typed-bench PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(typed-bench PRIVATE libraft::raft libraft_flags)

add_executable(typed-sizes EXCLUDE_FROM_ALL typed_sizes.cpp)
target_link_libraries(typed-sizes PRIVATE libraft::raft libraft_flags)

add_executable(waiters-bench EXCLUDE_FROM_ALL waiters_bench.cpp)
target_link_libraries(waiters-bench PRIVATE libraft::raft libraft_flags)
