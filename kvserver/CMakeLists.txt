# The store: commands and the replicated map over its engines. Knows no HTTP.
find_package(OpenSSL REQUIRED)
add_library(kvserver_store OBJECT
  store/command.cpp store/eviction_order.cpp store/fill_claims.cpp store/ghosts.cpp store/heap.cpp
  store/history.cpp store/keys.cpp store/lifetime.cpp store/machine.cpp store/published_state.cpp
  store/records.cpp store/room.cpp store/segments.cpp store/store.cpp store/store_choice.cpp
  store/old/early_room.cpp store/old/ghost_buckets.cpp store/old/rules.cpp store/old/upgrade.cpp)
target_include_directories(kvserver_store PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(kvserver_store PUBLIC raft_util_headers ${CMAKE_DL_LIBS} PRIVATE libraft_flags)

# The server: the cache and HTTP over the store and over libraft's public headers.
add_library(kvserver_http STATIC EXCLUDE_FROM_ALL
  api/backup.cpp api/batch.cpp api/browser_policy.cpp api/call.cpp api/cluster.cpp api/documents.cpp
  api/events.cpp api/help.cpp api/json.cpp api/json_text.cpp api/keys.cpp api/lists.cpp
  api/metrics.cpp api/openapi.cpp api/process_usage.cpp api/refusals.cpp api/request_log.cpp
  api/routes.cpp api/service.cpp api/target.cpp api/tokens.cpp api/ui/dashboard.cpp api/watch.cpp
  cache/admission.cpp cache/backups.cpp cache/cache.cpp cache/claims.cpp cache/dead_space.cpp
  cache/group_backend.cpp cache/housekeeper.cpp cache/job.cpp cache/listing.cpp cache/marking.cpp
  cache/proposals.cpp cache/read_marks.cpp cache/reads.cpp cache/scheduler.cpp
  cache/spare_memory.cpp cache/wait_queues.cpp cache/watchers.cpp cache/watching.cpp
  cache/writes.cpp
  diagnosis/diagnosis.cpp
  http/client.cpp http/client_socket.cpp http/http_server.cpp http/io_loop.cpp http/pipeline.cpp
  http/problem.cpp http/request_reader.cpp http/response.cpp http/session.cpp http/silence.cpp
  http/tls.cpp http/tls_filter.cpp
  input/base64.cpp input/characters.cpp input/lines.cpp input/paths.cpp input/values.cpp
  legacy/converter.cpp
  config/exit_code.cpp config/option_checks.cpp config/option_warnings.cpp config/options.cpp
  config/settings.cpp config/usage.cpp
  daemon/advice.cpp daemon/app.cpp daemon/caretaker.cpp daemon/cores.cpp daemon/data_folder.cpp
  daemon/file_watch.cpp daemon/find_cluster.cpp daemon/host_names.cpp daemon/joining.cpp
  daemon/next_start.cpp daemon/raft_options.cpp daemon/replacing.cpp daemon/secret_reloader.cpp
  daemon/secrets.cpp daemon/shutdown.cpp daemon/system.cpp
  commands/authority.cpp commands/bench.cpp commands/certificates.cpp commands/offline.cpp)
target_compile_definitions(kvserver_http PRIVATE KVSERVER_VERSION="${PROJECT_VERSION}")
target_link_libraries(kvserver_http
  PUBLIC kvserver_store Boost::headers Boost::program_options OpenSSL::SSL
  PRIVATE libraft_flags)

include(${CMAKE_CURRENT_SOURCE_DIR}/api/ui/embed.cmake)

libraft_precompile(kvserver_store)
libraft_compile_quickly(kvserver_http)

# Unity builds: parsing the headers takes longer than compiling the sources themselves.
foreach(target kvserver_store kvserver_http)
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  get_target_property(sources ${target} SOURCES)
  list(REMOVE_ITEM sources api/json.cpp)
  foreach(source ${sources})
    set(group daemon)
    if(source MATCHES "^(api|cache|input)/")
      set(group api)
    elseif(source MATCHES "^(store|http)/")
      set(group ${CMAKE_MATCH_1})
    endif()
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
  endforeach()
endforeach()

# g++ 12 gives two false warnings for coroutines. It treats the files of a unity build as headers,
# where a coroutine frame must not hold local types. And it sees that Asio allocates a frame without
# `new`, but not that Asio frees it with the matching function.
target_compile_options(kvserver_http PRIVATE
  "$<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage;-Wno-mismatched-new-delete>")

add_executable(kvserver main.cpp)
include(${CMAKE_CURRENT_SOURCE_DIR}/jemalloc.cmake)
include(${CMAKE_CURRENT_SOURCE_DIR}/rocksdb_crc.cmake)
target_link_libraries(kvserver PRIVATE kvserver_http libraft::raft libraft_flags)
if(CMAKE_INTERPROCEDURAL_OPTIMIZATION AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND
   CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
  # With a profile, g++ 12 unrolls the move of a small_vector<T, 1> at link time, and warns about a
  # second element in the inline buffer. That code never runs: two elements are always on the heap.
  target_link_options(kvserver PRIVATE -Wno-stringop-overflow -Wno-stringop-overread)
endif()

add_subdirectory(clients)

# kvctl is one unit, so that the client's headers are read once. It mostly waits, and -O1 is enough.
add_executable(kvctl
  diagnosis/diagnosis.cpp
  input/base64.cpp input/characters.cpp input/lines.cpp input/values.cpp
  kvctl/arguments.cpp kvctl/backup.cpp kvctl/cluster.cpp kvctl/connection.cpp kvctl/guard.cpp
  kvctl/import.cpp kvctl/keys.cpp kvctl/listed_key.cpp kvctl/lock.cpp kvctl/main.cpp
  kvctl/object_reader.cpp kvctl/output.cpp kvctl/process_tree.cpp
  kvctl/replacement.cpp kvctl/requests.cpp kvctl/status.cpp)
set_target_properties(kvctl PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
target_include_directories(kvctl PRIVATE ${PROJECT_SOURCE_DIR})
target_compile_definitions(kvctl PRIVATE KVSERVER_VERSION="${PROJECT_VERSION}")
target_compile_options(kvctl PRIVATE -O1)
target_link_libraries(kvctl PRIVATE
  kvserver::client_tls libraft::raft libraft_flags)
