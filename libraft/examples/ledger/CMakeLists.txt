cmake_minimum_required(VERSION 3.25)
project(ledger LANGUAGES CXX)

if(NOT TARGET libraft::raft)
  find_package(libraft REQUIRED)
endif()
find_package(Boost 1.81 REQUIRED)

add_library(ledger_json STATIC json.cpp)
target_link_libraries(ledger_json PUBLIC Boost::headers)
target_compile_features(ledger_json PUBLIC cxx_std_20)

add_executable(ledger main.cpp)
target_link_libraries(ledger PRIVATE ledger_json libraft::raft)

add_executable(simulate_ledger simulate.cpp)
target_link_libraries(simulate_ledger PRIVATE ledger_json libraft::sim)

add_executable(test_ledger test.cpp)
target_link_libraries(test_ledger PRIVATE ledger_json libraft::sim)

enable_testing()
add_test(NAME faults COMMAND test_ledger)
add_test(NAME simulation COMMAND simulate_ledger 1..200)
