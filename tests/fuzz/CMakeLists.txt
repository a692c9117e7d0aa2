# Each target is one function. ctest replays its corpus; in a tree whose LIBRAFT_SANITIZE contains
# fuzzer-no-link the same function is a libFuzzer program.
if(NOT LIBRAFT_SANITIZE MATCHES fuzzer)
  add_library(fuzz_replay STATIC EXCLUDE_FROM_ALL replay.cpp)
  target_link_libraries(fuzz_replay PRIVATE libraft_flags)
endif()

# fuzz_target(NAME_fuzz.cpp USES...) makes the program fuzz_NAME.
function(fuzz_target source)
  string(REPLACE "_fuzz.cpp" "" name ${source})
  add_executable(fuzz_${name} EXCLUDE_FROM_ALL ${source})
  target_include_directories(fuzz_${name} PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  target_link_libraries(fuzz_${name} PRIVATE ${ARGN} libraft_flags)
  if(LIBRAFT_SANITIZE MATCHES fuzzer)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  else()
    target_link_libraries(fuzz_${name} PRIVATE fuzz_replay)
    raft_register(fuzz.${name} COMMAND fuzz_${name} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
    add_dependencies(raft_tests fuzz_${name})
  endif()
endfunction()

fuzz_target(core_fuzz.cpp raft_core raft_wire raft_protocol raft_util)
fuzz_target(frames_fuzz.cpp raft_wire raft_protocol raft_util)
fuzz_target(handshake_fuzz.cpp raft_wire raft_protocol raft_util)
fuzz_target(identity_fuzz.cpp raft_storage raft_protocol raft_util)
fuzz_target(log_fuzz.cpp raft_core raft_storage raft_protocol raft_util)
fuzz_target(snapshot_fuzz.cpp raft_storage raft_protocol raft_util)
if(TARGET kvserver)
  fuzz_target(batch_fuzz.cpp kvserver_http libraft::raft raft_util)
  target_sources(fuzz_batch PRIVATE ../http/fake_backend.cpp)
  fuzz_target(config_fuzz.cpp kvserver_http libraft::raft raft_util)
  fuzz_target(tokens_fuzz.cpp kvserver_http libraft::raft raft_util)
endif()

add_executable(fuzz_seeds EXCLUDE_FROM_ALL seeds.cpp ../protocol/random_messages.cpp)
target_include_directories(fuzz_seeds PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(fuzz_seeds PRIVATE raft_wire raft_storage raft_protocol raft_util
                      libraft_flags)
