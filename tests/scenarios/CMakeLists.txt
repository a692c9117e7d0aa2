# Which test shows which scenario. scenario_table --write brings scenarios.md up to date.
raft_test(scenario_table_test SOURCES demands.cpp table.cpp table_test.cpp test_cases.cpp)
target_include_directories(scenario_table_test PRIVATE ${PROJECT_SOURCE_DIR}/tests)

add_executable(scenario_table EXCLUDE_FROM_ALL demands.cpp main.cpp table.cpp test_cases.cpp)
target_include_directories(scenario_table PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(scenario_table PRIVATE libraft_flags)
set_target_properties(scenario_table PROPERTIES UNITY_BUILD ON)
target_compile_options(scenario_table PRIVATE ${test_options})
raft_register(scenario_table COMMAND scenario_table --check ${PROJECT_SOURCE_DIR})
