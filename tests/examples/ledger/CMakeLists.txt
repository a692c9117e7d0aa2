if(LIBRAFT_SANITIZE)
  return()
endif()

# package.find_package builds the example by its own CMakeLists.txt. Here it gets our warnings.
set(example ${PROJECT_SOURCE_DIR}/libraft/examples/ledger)
find_program(python python3 REQUIRED)

add_library(ledger_json STATIC EXCLUDE_FROM_ALL
  ${PROJECT_SOURCE_DIR}/libraft/examples/ledger/json.cpp)
target_link_libraries(ledger_json PUBLIC Boost::headers)
target_compile_options(ledger_json PRIVATE -O1)

add_executable(ledger EXCLUDE_FROM_ALL ${PROJECT_SOURCE_DIR}/libraft/examples/ledger/main.cpp)
target_link_libraries(ledger PRIVATE ledger_json libraft::raft libraft_flags test_flags)
raft_register(ledger_service
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/service.py $<TARGET_FILE:ledger>)

add_executable(simulate_ledger EXCLUDE_FROM_ALL
  ${PROJECT_SOURCE_DIR}/libraft/examples/ledger/simulate.cpp)
raft_register(ledger_simulation COMMAND simulate_ledger 1..200)

add_executable(test_ledger EXCLUDE_FROM_ALL ${example}/test.cpp)
target_link_libraries(test_ledger PRIVATE ledger_json libraft::sim libraft_flags test_flags)
raft_register(ledger_under_faults COMMAND test_ledger)

# One copy of the example has all bugs, and LEDGER_BUG chooses one at run time.
add_custom_command(OUTPUT planted.cc
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/planted_bugs.py plant planted.cc
  DEPENDS planted_bugs.py ${example}/ledger.hpp ${example}/simulate.cpp)
add_executable(planted_ledger EXCLUDE_FROM_ALL planted.cc)
target_include_directories(planted_ledger PRIVATE ${example})
target_compile_options(planted_ledger PRIVATE -Wno-misleading-indentation)
raft_register(ledger_planted_bugs
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/planted_bugs.py find $<TARGET_FILE:planted_ledger>)

foreach(program simulate_ledger planted_ledger)
  target_link_libraries(${program} PRIVATE ledger_json libraft::sim libraft_flags)
  target_compile_options(${program} PRIVATE -O1)
endforeach()

raft_register(ledger_samples QUICK COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/samples.py)
